# SPDX-License-Identifier: MIT
# The client for Python: nothing is compiled.
python_sources = $(srcdir)/client/python/redmutex
python_package = $(python_sources)/*.py $(python_sources)/*/*.py $(python_sources)/py.typed
EXTRA_DIST += $(python_package) client/python/build_backend.py client/python/pyproject.toml
EXTRA_DIST += pyproject.toml client/python/source_backend.py
EXTRA_DIST += client/python/_pyinstaller/__init__.py client/python/_pyinstaller/hook-redmutex.py
EXTRA_DIST += client/python/README.md client/python/pythondir.sh

# Empty where there is no Python: then nothing is installed.
pythonpackagedir = $(pythondir:%=%/redmutex)

install-pythonpackage:
	test -z "$(pythonpackagedir)" || for file in $(python_package); do \
		target="$(DESTDIR)$(pythonpackagedir)/$${file#$(python_sources)/}"; \
		$(MKDIR_P) "$${target%/*}" && $(INSTALL_DATA) "$$file" "$$target" || exit; \
	done

# Packages are installed into DESTDIR, and their makers know where the module goes.
tell-pythonpath:
	@test -z "$(pythondir)" || test -n "$(DESTDIR)" || \
		$(PYTHON) -c 'import sys; sys.exit("$(pythondir)" not in sys.path)' || \
		echo "To import redmutex in $(PYTHON), run: export PYTHONPATH=$(pythondir)" >&2

# An empty directory could still be imported.
remove-pythonpackagedir:
	test -z "$(pythonpackagedir)" || rm -rf "$(DESTDIR)$(pythonpackagedir)"
.PHONY: install-pythonpackage tell-pythonpath remove-pythonpackagedir
