#!/bin/bash
# Runs upgrade.py from PostgreSQL 15 to 18. Both come from conda-forge, because Debian 13 has neither.
#   test/major_upgrade/run.sh in_place|cutover single|independent|pair [--keep-logs FOLDER]
set -euo pipefail
if ! command -v micromamba >/dev/null; then
  echo "skipped: this needs micromamba, which Debian does not package"
  exit 77
fi
# The servers may run as another user, who cannot enter the build tree.
folder=$(mktemp -d /var/tmp/pgweir-upgrade.XXXXXX)
trap 'rm -rf "$folder"' EXIT
chmod 755 "$folder"
for version in 15 18; do
  micromamba create --yes --prefix "$folder/$version" --override-channels --channel conda-forge "postgresql=$version" >/dev/null
done
here=$(dirname "$0")
PYTHONPATH=$here/../matrix "$here/upgrade.py" --old "$folder/15/bin" --new "$folder/18/bin" "$@"
