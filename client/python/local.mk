# SPDX-License-Identifier: MIT
# The client for Python: nothing is compiled.
python_package = \
	client/python/redmutex/__init__.py \
	client/python/redmutex/_acquire.py \
	client/python/redmutex/_address.py \
	client/python/redmutex/_backlog.py \
	client/python/redmutex/_base_client.py \
	client/python/redmutex/_blocking.py \
	client/python/redmutex/_busy.py \
	client/python/redmutex/_callers.py \
	client/python/redmutex/_channel.py \
	client/python/redmutex/_client.py \
	client/python/redmutex/_clock.py \
	client/python/redmutex/_connect.py \
	client/python/redmutex/_connection.py \
	client/python/redmutex/_deadlock.py \
	client/python/redmutex/_errors.py \
	client/python/redmutex/_events.py \
	client/python/redmutex/_fields.py \
	client/python/redmutex/_goodbye.py \
	client/python/redmutex/_guard.py \
	client/python/redmutex/_held.py \
	client/python/redmutex/_info.py \
	client/python/redmutex/_job.py \
	client/python/redmutex/_lock_state.py \
	client/python/redmutex/_locks.py \
	client/python/redmutex/_log.py \
	client/python/redmutex/_loop.py \
	client/python/redmutex/_memory.py \
	client/python/redmutex/_memory_broker.py \
	client/python/redmutex/_memory_peer.py \
	client/python/redmutex/_memory_settings.py \
	client/python/redmutex/_nesting.py \
	client/python/redmutex/_options.py \
	client/python/redmutex/_program.py \
	client/python/redmutex/_realm.py \
	client/python/redmutex/_session.py \
	client/python/redmutex/_sockets.py \
	client/python/redmutex/_threads.py \
	client/python/redmutex/_transport.py \
	client/python/redmutex/_user.py \
	client/python/redmutex/_verbs.py \
	client/python/redmutex/_version.py \
	client/python/redmutex/_waits.py \
	client/python/redmutex/_wire.py \
	client/python/redmutex/aio.py \
	client/python/redmutex/testing.py \
	client/python/redmutex/py.typed
EXTRA_DIST += $(python_package) client/python/build_backend.py client/python/pyproject.toml
# Empty where there is no Python: then nothing is installed.
pythonpackagedir = $(pythondir:%=%/redmutex)
pythonpackage_DATA = $(python_package)
EXTRA_DIST += pyproject.toml client/python/source_backend.py
EXTRA_DIST += client/python/_pyinstaller/__init__.py client/python/_pyinstaller/hook-redmutex.py
EXTRA_DIST += client/python/README.md client/python/pythondir.sh

# Packages are installed into DESTDIR, and their makers know where the module goes.
tell-pythonpath:
	@test -z "$(pythondir)" || test -n "$(DESTDIR)" || \
		$(PYTHON) -c 'import sys; sys.exit("$(pythondir)" not in sys.path)' || \
		echo "To import redmutex in $(PYTHON), run: export PYTHONPATH=$(pythondir)"

# An empty directory could still be imported.
remove-pythonpackagedir:
	test -z "$(pythonpackagedir)" || rm -rf "$(DESTDIR)$(pythonpackagedir)"
.PHONY: tell-pythonpath remove-pythonpackagedir
