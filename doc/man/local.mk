# SPDX-License-Identifier: MIT
# The man pages are generated as they are installed, so that building needs no go-md2man.

manuals = \
	doc/man/libredmutex.3.md \
	doc/man/redmutex-protocol.7.md \
	doc/man/redmutex.1.md \
	doc/man/redmutexd.8.md \
	doc/man/redmutexd.ini.5.md

# Each function gets a link, because man(1) finds the other names of a page only after mandb(8) has run.
list_functions = sed -n 's/^[[:space:]]*\(redmutex_[a-z_]*\);$$/\1/p' $(srcdir)/client/lib/libredmutex.sym

install-manuals:
	@command -v go-md2man >/dev/null || { \
		echo "warning: the man pages are not installed, because go-md2man is missing" >&2; \
		echo "hint: install go-md2man, and run 'make install' again" >&2; \
		exit 0; \
	}; \
	set -e; umask 022; \
	for manual in $(manuals); do \
		page=`basename $$manual .md`; directory="$(DESTDIR)$(mandir)/man$${page##*.}"; \
		$(MKDIR_P) "$$directory"; \
		$(srcdir)/scripts/md2man $(srcdir)/$$manual >"$$directory/$$page"; \
	done; \
	for function in `$(list_functions)`; do \
		ln -sf libredmutex.3 "$(DESTDIR)$(mandir)/man3/$$function.3"; \
	done

uninstall-manuals:
	@for manual in $(manuals); do \
		page=`basename $$manual .md`; \
		rm -f "$(DESTDIR)$(mandir)/man$${page##*.}/$$page"; \
	done; \
	for function in `$(list_functions)`; do \
		rm -f "$(DESTDIR)$(mandir)/man3/$$function.3"; \
	done
.PHONY: install-manuals uninstall-manuals
