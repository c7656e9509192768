#!/bin/bash
# Runs the short matrix, a switchover, a failover and two rejoins on one major version of PostgreSQL,
# which it takes from conda-forge, or from Debian before its release.
#   test/versions/run.sh VERSION OPERATOR_TESTS REJOIN_TESTS
set -euo pipefail
newest_release=18
if (($1 <= newest_release)) && ! command -v micromamba >/dev/null; then
  echo "skipped: this needs micromamba, which Debian does not package"
  exit 77
fi
# The servers may run as another user, who cannot enter the build tree.
folder=$(mktemp -d "/var/tmp/pgweir-$1.XXXXXX")
trap 'rm -rf "$folder"' EXIT
chmod 755 "$folder"
if (($1 <= newest_release)); then
  micromamba create --yes --prefix "$folder/server" --override-channels --channel conda-forge "postgresql=$1" >/dev/null
else
  "$(dirname "$0")/install_prerelease.sh" "$1" "$folder/server"
fi

export PGWEIR_TEST_PG_BIN=$folder/server/bin PGWEIR_TEST_DIR=$folder/clusters
export PGWEIR_TEST_CLUSTER=$folder/template-path # the shared template has Debian's version
"$PGWEIR_TEST_PG_BIN/postgres" --version
"$2" --gtest_filter='Operator.a_switchover_*:Operator.a_failover_*'
"$3" --gtest_filter='RejoinTest.rewinds_*:RejoinTest.before_start_rewinds_*'
"$(dirname "$0")/../matrix/matrix.py" --short
