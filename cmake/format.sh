#!/bin/sh
# Lays out every C++ file as .clang-format says.
#   cmake/format.sh            changes the files
#   cmake/format.sh --check    changes nothing, and fails if it would
# Versions of clang-format disagree, so only 14 (Debian 12's) counts. Without it the status is 77.
set -eu
cd "$(dirname "$0")/.."

if ! command -v clang-format-14 >/dev/null; then
  echo "clang-format-14 is not installed: the layout was not checked" >&2
  exit 77
fi

format() {
  find . -path './build*' -prune -o \( -name '*.cc' -o -name '*.h' \) -print0 |
    xargs -0 clang-format-14 "$@"
}

if [ "${1:-}" != --check ]; then
  format -i
elif ! format --dry-run -Werror; then
  echo "Run cmake/format.sh to fix this." >&2
  exit 1
fi
