# SPDX-License-Identifier: MIT
# The units need fully expanded installation paths, which configure does not provide.
systemd_units = \
	systemd/redmutex-drain.service \
	systemd/redmutexd.service \
	systemd/redmutexd.socket
systemd_snippets = \
	systemd/mount.conf \
	systemd/redmutexd.preset \
	systemd/redmutexd.sysusers \
	systemd/redmutexd.tmpfiles \
	systemd/wg-quick.conf

EXTRA_DIST += \
	systemd/redmutex-drain.service.in \
	systemd/redmutex-jobs.target \
	systemd/redmutexd-tunnel@.target \
	systemd/redmutexd.service.in \
	systemd/redmutexd.socket.in \
	systemd/service-hook \
	$(systemd_snippets)
CLEANFILES += $(systemd_units)

$(systemd_units): Makefile
	$(AM_V_GEN)$(MKDIR_P) systemd && \
	sed -e 's|[@]bindir[@]|$(bindir)|g' -e 's|[@]sbindir[@]|$(sbindir)|g' \
		-e 's|[@]sysconfdir[@]|$(sysconfdir)|g' -e 's|[@]pkglibexecdir[@]|$(pkglibexecdir)|g' \
		$(srcdir)/$@.in > $@.tmp && mv $@.tmp $@
systemd/redmutex-drain.service: $(srcdir)/systemd/redmutex-drain.service.in
systemd/redmutexd.service: $(srcdir)/systemd/redmutexd.service.in
systemd/redmutexd.socket: $(srcdir)/systemd/redmutexd.socket.in

if INSTALL_UNITS
pkglibexec_SCRIPTS = systemd/service-hook
systemdsystemunit_DATA = $(systemd_units) systemd/redmutex-jobs.target systemd/redmutexd-tunnel@.target
mount_dir = $(systemdsystemunitdir)/mount.d
preset_dir = $(systemdsystemunitdir)-preset
wg_quick_dir = $(systemdsystemunitdir)/wg-quick@.service.d

# The snippets are installed under the names that their directories expect.
install-data-local:
	$(MKDIR_P) $(DESTDIR)$(prefix)/lib/sysusers.d $(DESTDIR)$(prefix)/lib/tmpfiles.d $(DESTDIR)$(wg_quick_dir) \
		$(DESTDIR)$(preset_dir) $(DESTDIR)$(mount_dir)
	$(INSTALL_DATA) $(srcdir)/systemd/mount.conf $(DESTDIR)$(mount_dir)/redmutexd.conf
	$(INSTALL_DATA) $(srcdir)/systemd/redmutexd.preset $(DESTDIR)$(preset_dir)/80-redmutexd.preset
	$(INSTALL_DATA) $(srcdir)/systemd/redmutexd.sysusers \
		$(DESTDIR)$(prefix)/lib/sysusers.d/redmutexd.conf
	$(INSTALL_DATA) $(srcdir)/systemd/redmutexd.tmpfiles \
		$(DESTDIR)$(prefix)/lib/tmpfiles.d/redmutexd.conf
	$(INSTALL_DATA) $(srcdir)/systemd/wg-quick.conf $(DESTDIR)$(wg_quick_dir)/redmutexd.conf

# A unit with Wants=redmutexd.socket can start the socket again for as long as systemd knows it. So stop the units
# once more after their files are gone. That fails if neither is running.
remove_units = \
	{ systemctl disable --now redmutex-drain.service 2>/dev/null || true; } && \
	systemctl disable --now redmutexd.socket redmutexd.service && \
	rm -f "$(systemdsystemunitdir)/redmutexd.socket" "$(systemdsystemunitdir)/redmutexd.service" && \
	systemctl daemon-reload && \
	{ systemctl stop redmutexd.socket redmutexd.service 2>/dev/null || true; }

# Stop the service before its program is removed, unless it belongs to a Debian package.
uninstall-local:
	rm -f $(DESTDIR)$(mount_dir)/redmutexd.conf
	rm -f $(DESTDIR)$(wg_quick_dir)/redmutexd.conf $(DESTDIR)$(preset_dir)/80-redmutexd.preset
	@test -n "$(DESTDIR)" || test "$(systemdsystemunitdir)/redmutexd.service" != \
		"`systemctl show --property=FragmentPath --value redmutexd.service 2>/dev/null`" || \
		{ $(remove_units); }
	rm -f $(DESTDIR)$(prefix)/lib/sysusers.d/redmutexd.conf
	rm -f $(DESTDIR)$(prefix)/lib/tmpfiles.d/redmutexd.conf
endif
