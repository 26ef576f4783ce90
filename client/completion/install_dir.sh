#!/bin/sh
# SPDX-License-Identifier: MIT
#
# install_dir.sh zsh|fish DATADIR: prints the directory in which that shell looks for completions.

case $1:$2 in
zsh:/usr/share)
	# On Debian, zsh reads site-functions only below /usr/local.
	if [ -e /etc/debian_version ]; then
		echo "$2/zsh/vendor-completions"
	else
		echo "$2/zsh/site-functions"
	fi
	;;
zsh:*)
	echo "$2/zsh/site-functions"
	;;
fish:/usr/local/share)
	# A distribution's fish reads /usr/local only if XDG_DATA_DIRS is set, so ask it.
	pkg-config --variable=completionsdir fish 2>/dev/null | grep . || echo "$2/fish/vendor_completions.d"
	;;
fish:*)
	echo "$2/fish/vendor_completions.d"
	;;
*)
	echo "usage: $0 zsh|fish DATADIR" >&2
	exit 64
	;;
esac
