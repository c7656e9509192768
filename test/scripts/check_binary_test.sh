#!/bin/bash
# packaging/check_binary.py accepts the release build's hardening, and names each fault of a bad program.
#   test/scripts/check_binary_test.sh RELEASE_PROGRAM
set -euo pipefail
check=$(dirname "$0")/../../packaging/check_binary.py
# ./check --asan has no release build.
[ ! -e "$1" ] || "$check" "$1"
# Only ./package links a portable program, but every build calls the same functions of libpq.
if [ -e "$1" ] && grep 'of a libpq after' <<<"$("$check" --portable "$1" 2>&1)"; then exit 1; fi

folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
g++ -x c++ - -o "$folder/pgweir" -I"$(pg_config --includedir)" -O0 -U_FORTIFY_SOURCE -no-pie -fno-stack-protector \
  -Wl,-z,lazy,-z,norelro,-z,execstack,-z,max-page-size=4096,-rpath,/opt -lpq -lidn <<'PROGRAM'
#include <libpq-fe.h>
#include <stdlib.h>
#include <stringprep.h>
int main() { return arc4random() + PQenterPipelineMode(nullptr) + *stringprep_check_version(nullptr); }
PROGRAM
if problems=$("$check" --portable "$folder/pgweir" 2>&1); then echo "a bad program was accepted" >&2; exit 1; fi
for expected in 'position-independent' 'immediate binding' 'read-only relocations' 'not executable' 'stack protector' \
  _FORTIFY_SOURCE 'the library libidn' 'arc4random of GLIBC_2.36' PQenterPipelineMode 'search path' '64 kB'; do
  grep -qF "$expected" <<<"$problems" || { printf 'not reported: %s\n%s\n' "$expected" "$problems" >&2; exit 1; }
done
