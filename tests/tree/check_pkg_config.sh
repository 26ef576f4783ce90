#!/bin/bash
# SPDX-License-Identifier: MIT
#
# Builds a program with the installed library as users do: with make, autotools, CMake and meson, which
# get everything from `pkg-config redmutex`. Then runs it. Build tools that are not installed are skipped.
#
# Run it in a build directory, whose library is installed in a temporary directory. With --installed it
# runs anywhere, and uses the library of the system.
set -euo pipefail
export LC_ALL=C
unset MAKEFLAGS MFLAGS MAKELEVEL CFLAGS CPPFLAGS LDFLAGS

srcdir=$(cd "${srcdir:-$(dirname "$0")/../..}" && pwd)
directory=$(mktemp -d)
trap 'rm -rf "$directory"' EXIT

fail()
{
	cat "$directory/log"
	echo "FAILED: $*"
	exit 1
}

# What redmutex.pc says with --prefix=$directory/prefix, without another run of configure.
install_aside()
{
	local pc

	make -s install-libLTLIBRARIES install-includeHEADERS install-pkgconfigDATA \
		DESTDIR="$directory/prefix" >"$directory/log" 2>&1 || fail "make install"
	pc=$(find "$directory/prefix" -name redmutex.pc)
	sed -i "s|^prefix=|&$directory/prefix|" "$pc"
	export PKG_CONFIG_PATH=${pc%/*}
	LD_LIBRARY_PATH=$(pkg-config --variable=libdir redmutex)
	export LD_LIBRARY_PATH
}

build_make()
{
	cat >Makefile <<-'END'
	CFLAGS = $(shell pkg-config --cflags redmutex)
	LDLIBS = $(shell pkg-config --libs redmutex)
	order: order.c
	END
	make
}

build_autotools()
{
	cat >configure.ac <<-'END'
	AC_INIT([order], [1])
	AM_INIT_AUTOMAKE([foreign])
	AC_PROG_CC
	PKG_CHECK_MODULES([REDMUTEX], [redmutex >= 0.1])
	AC_CONFIG_FILES([Makefile])
	AC_OUTPUT
	END
	cat >Makefile.am <<-'END'
	bin_PROGRAMS = order
	order_CFLAGS = $(REDMUTEX_CFLAGS)
	order_LDADD = $(REDMUTEX_LIBS)
	END
	autoreconf -i && ./configure && make
}

build_cmake()
{
	cat >CMakeLists.txt <<-'END'
	cmake_minimum_required(VERSION 3.13)
	project(order C)
	find_package(PkgConfig REQUIRED)
	pkg_check_modules(REDMUTEX REQUIRED IMPORTED_TARGET redmutex>=0.1)
	add_executable(order order.c)
	target_link_libraries(order PkgConfig::REDMUTEX)
	END
	cmake . && make
}

build_meson()
{
	cat >meson.build <<-'END'
	project('order', 'c')
	executable('order', 'order.c', dependencies: dependency('redmutex', version: '>=0.1'))
	END
	meson setup build && ninja -C build && mv build/order .
}

if [ "${1:-}" != --installed ]; then
	[ -e client/.libs/libredmutex.so ] || { echo "there is no shared library here"; exit 77; }
	install_aside
fi
n_built=0
for kind in make:make autotools:autoreconf cmake:cmake meson:meson; do
	command -v "${kind#*:}" >/dev/null || { echo "SKIP: ${kind#*:} is not installed"; continue; }
	kind=${kind%:*}
	mkdir "$directory/$kind"
	cp "$srcdir/examples/order.c" "$directory/$kind"
	(cd "$directory/$kind" && "build_$kind") >"$directory/log" 2>&1 || fail "a project with $kind"
	# No daemon listens there: that the library says so shows that it was found.
	status=0
	REDMUTEX_SOCKET=$directory/none "$directory/$kind/order" >"$directory/log" 2>&1 || status=$?
	if [ "$status" != 69 ] || ! grep -qF "$directory/none" "$directory/log"; then
		fail "a program built with $kind ended with $status"
	fi
	n_built=$((n_built + 1))
done
[ "$n_built" -gt 0 ]
echo "built and run in $n_built ways"
