# SPDX-License-Identifier: MIT
# Units for `systemctl --user`, which start the user daemon on demand.
user_units = \
	systemd/user/redmutexd.service \
	systemd/user/redmutexd.socket
EXTRA_DIST += \
	systemd/user/redmutexd.service.in \
	systemd/user/redmutexd.socket.in
CLEANFILES += $(user_units)

$(user_units): Makefile
	$(AM_V_GEN)$(MKDIR_P) systemd/user && \
	sed -e 's|[@]sbindir[@]|$(sbindir)|g' $(srcdir)/$@.in > $@.tmp && mv $@.tmp $@
systemd/user/redmutexd.service: $(srcdir)/systemd/user/redmutexd.service.in
systemd/user/redmutexd.socket: $(srcdir)/systemd/user/redmutexd.socket.in

if INSTALL_UNITS
systemduserunitdir = $(prefix)/lib/systemd/user
systemduserunit_DATA = $(user_units)
endif
