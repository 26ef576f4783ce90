# SPDX-License-Identifier: MIT
# Completion of redmutex(1) for bash.

# Other users choose these names, and compgen expands its words: only harmless names are offered.
_redmutex_mutexes()
{
	"${1:-redmutex}" "${@:2}" list 2>/dev/null | awk 'NR > 1 && $1 ~ /^[A-Za-z0-9._:\/@+-]+$/ { print $1 }'
}

# Readline takes words apart at "=" and ":", and puts in place what is behind the last of them.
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
		if [[ $cur == *$word* && $COMP_WORDBREAKS == *$word* ]]; then
			begun=${cur%"${cur##*"$word"}"}
			COMPREPLY=("${COMPREPLY[@]#"$begun"}")
		fi
	done
}

# Offers what cur, the last of words, may become; at: where each begins in COMP_WORDS.
_redmutex_words()
{
	local i command= first=0 socket=() commands help options valued
	local cword=$((${#words[@]} - 1))
	local prev=${words[cword - 1]}

	for ((i = 1; i < cword; i++)); do
		case ${words[i]} in
		-s | --socket)
			socket=(-s "${words[i + 1]}")
			((i++))
			;;
		--socket=*) socket=(-s "${words[i]#*=}") ;;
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
		*)
			commands=$("${words[0]}" --help 2>/dev/null | sed -nE 's/^  ([a-z]+)  .*/\1/p')
			COMPREPLY=($(compgen -W "$commands --user -s --socket --help --version" -- "$cur"))
			;;
		esac
		return
	fi

	# The help tells all options, and which of them take a value.
	help=$("${words[0]}" "$command" --help 2>/dev/null)
	options=$(sed -nE 's/^  (-.)?,? +(--[a-z-]+).*/\1 \2/p' <<<"$help")
	valued=" --timeout $(sed -nE 's/^  (-.)?,? +(--[a-z-]+) [A-Z]+ .*/\1 \2/p' <<<"$help" | tr '\n' ' ')"

	# Behind the name of the mutex comes the command of `run`.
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
	if [[ ${help%%$'\n'*} == *@(NAME|PATTERN)* ]]; then
		COMPREPLY=($(compgen -W "$(_redmutex_mutexes "${words[0]}" "${socket[@]}")" -- "$cur"))
	fi
}

complete -F _redmutex redmutex
