#!/bin/bash
# SPDX-License-Identifier: MIT
#
# Installs the pure Python package into a new venv, without downloads: from git, from a directory, from a wheel and from
# a source distribution. tests/packages/check_packages.py tests the wheels with the program.
set -euo pipefail
src=$(cd "${srcdir:-.}" && pwd)
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$work"

[ "${TEST_ALL:-}" = 1 ] || { echo "runs only with TEST_ALL=1"; exit 77; }
python=$(command -v python3) || { echo "python3 is not installed"; exit 77; }
"$python" -c 'import ensurepip' 2>/dev/null || { echo "python3-venv is not installed"; exit 77; }
command -v git >/dev/null || { echo "git is not installed"; exit 77; }
version=$(sed -n 's/^__version__ = "\(.*\)"$/\1/p' "$src/client/python/redmutex/_version.py")
export PIP_NO_INDEX=1 PIP_DISABLE_PIP_VERSION_CHECK=1 PIP_CONFIG_FILE=/dev/null
unset PYTHONPATH

# installs ARGUMENT...: installs the package with these arguments of pip, checks it, and uninstalls it
installs()
{
	venv/bin/pip install --quiet "$@"
	[ "$(venv/bin/python -c 'import redmutex.aio; print(redmutex.__version__)')" = "$version" ]
	[[ $(venv/bin/pip show redmutex) == *"Version: $version"$'\n'* ]]
	venv/bin/pip check
	venv/bin/pip uninstall --quiet --yes redmutex
	! venv/bin/python -c 'import redmutex' 2>/dev/null
}

"$python" -m venv venv
mkdir -p repository/client
cp -R "$src/client/python" repository/client/
cp "$src/LICENSE" repository/
chmod -R u+w repository
git -C repository init --quiet
git -C repository add .
git -C repository -c user.name=test -c user.email=test@example.org commit --quiet -m test
installs "git+file://$work/repository#subdirectory=client/python"
installs -e repository/client/python

venv/bin/pip wheel --quiet --wheel-dir dist repository/client/python
[ "$(ls dist)" = "redmutex-$version-py3-none-any.whl" ]
[[ $(venv/bin/python -m zipfile -l dist/*.whl) == *dist-info/LICENSE* ]]
installs dist/*.whl

(cd repository/client/python && "$work/venv/bin/python" -c 'import build_backend; build_backend.build_sdist("../../../dist")')
installs "dist/redmutex-$version.tar.gz"

# The backend reads [project] without a TOML library. Compare the installed metadata with a real parser's result.
venv/bin/pip install --quiet dist/*.whl
venv/bin/python - "$src/client/python/pyproject.toml" <<-'END'
	import importlib.metadata, sys

	try:
	    import tomllib
	except ImportError:
	    from pip._vendor import tomli as tomllib

	with open(sys.argv[1], "rb") as file:
	    project = tomllib.load(file)["project"]
	metadata = importlib.metadata.metadata("redmutex")
	assert metadata["Summary"] == project["description"]
	assert metadata["License"] == project["license"]["text"]
	assert metadata["Requires-Python"] == project["requires-python"]
	assert metadata.get_all("Classifier") == project["classifiers"]
END
