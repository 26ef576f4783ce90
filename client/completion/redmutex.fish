# SPDX-License-Identifier: MIT
# Completion of redmutex(1) for fish. The commands, their options and all descriptions come from --help,
# which each shell reads once.

function __redmutex_locks
    argparse -s s/socket= url= user -- (commandline -opc)[2..] 2>/dev/null
    set -l daemon --socket=$_flag_socket --url=$_flag_url $_flag_user
    set -l lister list --all
    contains -- "$argv[1]" forget jobs
    and set lister jobs
    # Global options may also follow the subcommand, where -s can mean --shared.
    argparse -i socket= url= user -- (string match -rv '^-[^-]' -- $argv) 2>/dev/null
    redmutex $daemon --socket=$_flag_socket --url=$_flag_url $_flag_user $lister --names 2>/dev/null
end

# Prints the words of COMMAND in `redmutex run NAME -- COMMAND`. Fails while NAME is not complete.
function __redmutex_inner
    argparse -s s/socket= url= user -- (commandline -opc)[2..] 2>/dev/null
    and test "$argv[1]" = run
    or return
    set -l valued --timeout --socket --url (redmutex run --help |
        string replace -rf '^  (-.)?,? +(--[a-z-]+) [A-Z]+ .*' '$1 $2' | string split -n ' ')
    set -e argv[1] # run
    while string match -q -- '-*' $argv[1]
        contains -- $argv[1] $valued
        and set -e argv[1]
        set -e argv[1]
    end
    set -q argv[1]
    or return
    set -e argv[1] # the lock's name
    test "$argv[1]" = --
    and set -e argv[1]
    printf '%s ' (string escape -- $argv)
end

# Succeeds if the cursor is after this subcommand, and not yet in COMMAND.
function __redmutex_is -a command
    argparse -s s/socket= url= user -- (commandline -opc)[2..] 2>/dev/null
    and test "$argv[1]" = $command
    and not __redmutex_inner >/dev/null
end

function __redmutex_add_command -a command
    set -l is "__redmutex_is $command"
    set -l help (redmutex $command --help)
    complete -c redmutex -n $is -l help -d 'Show help'
    string match -rq 'NAME|PATTERN' $help[1]
    and complete -c redmutex -n $is -a '(__redmutex_locks)'
    for row in $help
        string match -rq '^  (-(?<letter>.))?,? +--(?<name>[a-z-]+)(?<value> [A-Z]+)?  +(?<text>.*)' -- $row
        or continue
        set -l takes
        test -n "$value"
        and set takes -x
        switch $name
            case on-lost
                set -a takes -a 'kill ignore'
            case pid
                set -a takes -a '(__fish_complete_pids)'
        end
        # If the option has no letter, -s$letter expands to nothing.
        complete -c redmutex -n $is -s$letter -l $name $takes -d $text
    end
end

set -l commands (redmutex --help | string replace -rf '^  ([a-z]+)  .*' '$1')
set -l none "not __fish_seen_subcommand_from $commands"

complete -c redmutex -f
complete -c redmutex -n $none -s s -l socket -r -F -d 'Use the daemon at this path'
complete -c redmutex -n $none -l url -x -d 'Use the Redis server at this URL'
complete -c redmutex -n $none -l user -d 'Use the user daemon'
complete -c redmutex -n $none -l version -d 'Show the version'
complete -c redmutex -n $none -l help -d 'Show help'
complete -c redmutex -n $none -a "(redmutex --help | string replace -rf '^  ([a-z]+)  +' '\$1\t')"
for command in $commands
    __redmutex_add_command $command
end
complete -c redmutex -n __redmutex_inner -a '(complete -C (__redmutex_inner)(commandline -ct))'
