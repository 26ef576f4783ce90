# SPDX-License-Identifier: MIT
# `make install` never overwrites a configuration, and `make uninstall` keeps one that was edited.
# The samples are also installed in examples/, where administrators expect them.
examplesdir = $(docdir)/examples
dist_examples_DATA = \
	etc/redmutexd-alerts.yml \
	etc/redmutexd-dashboard.json \
	etc/redmutexd.ini

install-data-hook: install-manuals install-pythonpackage tell-pythonpath
	$(MKDIR_P) $(DESTDIR)$(sysconfdir)
	test -e $(DESTDIR)$(sysconfdir)/redmutexd.ini || \
		$(INSTALL_DATA) $(srcdir)/etc/redmutexd.ini $(DESTDIR)$(sysconfdir)/redmutexd.ini
	@test -n "$(DESTDIR)" || test ! -e /etc/redmutexd.ini || test "$(sysconfdir)" = /etc || \
		echo "warning: this redmutexd reads $(sysconfdir)/redmutexd.ini, not /etc/redmutexd.ini" >&2

uninstall-hook: uninstall-manuals remove-pythonpackagedir remove-docdirs
	! cmp -s $(srcdir)/etc/redmutexd.ini $(DESTDIR)$(sysconfdir)/redmutexd.ini || \
		rm -f $(DESTDIR)$(sysconfdir)/redmutexd.ini
