# SPDX-License-Identifier: MIT
# Completion of redmutex(1) for bash.

# Offers the lock names that start with cur. The arguments are the command that lists them.
# Other users choose these names, so they are quoted, and never pass through compgen, which expands words.
_redmutex_locks()
{
	local name quote= typed=$cur

	if [[ $cur == [\'\"]* ]]; then
		quote=${cur:0:1} typed=${cur:1}
	fi
	while IFS= read -r name; do
		if [[ -z $quote ]]; then
			printf -v name %q "$name"
		elif [[ $name == *[\'\"\$\`\\!]* ]]; then
			continue # it would need other quotes
		fi
		[[ $name == "$typed"* ]] && COMPREPLY+=("$name")
	done < <("$@" --names 2>/dev/null)
}

# Readline splits words at "=" and ":", and replaces only the part after the last of them.
_redmutex()
{
	local cur word begun
	local words=() at=()
	local -i i

	for ((i = 0; i <= COMP_CWORD; i++)); do
		word=${COMP_WORDS[i]}
		if ((i > 0)) && [[ $word == [=:]* || ${words[-1]} == *[=:] ]]; then
			words[-1]+=$word
		else
			words+=("$word") at+=("$i")
		fi
	done
	cur=${words[-1]}
	COMPREPLY=()
	_redmutex_words
	for word in = :; do
		if [[ $cur != [\'\"]* && $cur == *$word* && $COMP_WORDBREAKS == *$word* ]]; then
			begun=${cur%"${cur##*"$word"}"}
			COMPREPLY=("${COMPREPLY[@]#"$begun"}")
		fi
	done
}

# Completes cur, the last of words. at has the index of each word in COMP_WORDS.
_redmutex_words()
{
	local i command= first=0 socket=() commands help options valued
	local cword=$((${#words[@]} - 1))
	local prev=${words[cword - 1]}

	for ((i = 1; i < cword; i++)); do
		case ${words[i]} in
		-s | --socket | --url) # a socket may be a URL
			socket=(-s "${words[i + 1]}")
			((i++))
			;;
		--socket=* | --url=*) socket=(-s "${words[i]#*=}") ;;
		--user) socket=(--user) ;;
		-*) ;;
		*)
			command=${words[i]} first=$((i + 1))
			break
			;;
		esac
	done
	if [ -z "$command" ]; then
		case $prev in
		-s | --socket) COMPREPLY=($(compgen -f -- "$cur")) ;;
		--url) ;;
		*)
			commands=$("${words[0]}" --help 2>/dev/null | sed -nE 's/^  ([a-z]+)  .*/\1/p')
			COMPREPLY=($(compgen -W "$commands --user --url -s --socket --help --version" -- "$cur"))
			;;
		esac
		return
	fi

	# Global options may also follow the subcommand, where -s can mean --shared.
	for ((i = first; i < cword; i++)); do
		case ${words[i]} in
		--socket | --url) socket=(-s "${words[i + 1]}") ;;
		--socket=* | --url=*) socket=(-s "${words[i]#*=}") ;;
		--user) socket=(--user) ;;
		esac
	done

	# The help lists the options, and shows which of them take a value.
	help=$("${words[0]}" "$command" --help 2>/dev/null)
	options=$(sed -nE 's/^  (-.)?,? +(--[a-z-]+).*/\1 \2/p' <<<"$help")
	valued=" --timeout --socket --url $(sed -nE 's/^  (-.)?,? +(--[a-z-]+) [A-Z]+ .*/\1 \2/p' <<<"$help" | tr '\n' ' ')"

	# The command of `run` follows the lock's name.
	if [ "$command" = run ]; then
		for ((i = first; i < cword; i++)); do
			case ${words[i]} in
			--*) [[ $valued == *" ${words[i]} "* ]] && ((i++)) ;;
			-*) [[ $valued == *" -${words[i]: -1} "* ]] && ((i++)) ;;
			*)
				[ "${words[i + 1]}" = -- ] && ((i++))
				if ((cword > i)); then
					if declare -F _command_offset >/dev/null; then
						_command_offset "${at[i + 1]}"
					elif ((cword == i + 1)); then
						COMPREPLY=($(compgen -c -- "$cur"))
					else
						COMPREPLY=($(compgen -f -- "$cur"))
					fi
					return
				fi
				;;
			esac
		done
	fi

	case $prev in
	--on-lost)
		COMPREPLY=($(compgen -W 'kill ignore' -- "$cur"))
		return
		;;
	--pid)
		COMPREPLY=($(compgen -W '$$' -- "$cur"))
		return
		;;
	esac
	if [[ $prev == -* && $valued == *" $prev "* ]]; then
		return
	fi
	if [[ $cur == -* ]]; then
		[[ $command == run && $cur == --on-lost=* ]] && options='--on-lost=kill --on-lost=ignore'
		COMPREPLY=($(compgen -W "$options --help" -- "$cur"))
		return
	fi
	if [[ $command == @(forget|jobs) ]]; then
		_redmutex_locks "${words[0]}" "${socket[@]}" jobs
	elif [[ ${help%%$'\n'*} == *@(NAME|PATTERN)* ]]; then
		_redmutex_locks "${words[0]}" "${socket[@]}" list --all
	fi
}

complete -F _redmutex redmutex
