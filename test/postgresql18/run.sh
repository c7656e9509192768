#!/bin/bash
# Runs a short set of the integration tests on PostgreSQL 18, which it takes from conda-forge.
#   test/postgresql18/run.sh INTEGRATION_PROGRAM
set -euo pipefail
if ! command -v micromamba >/dev/null; then
  echo "skipped: this needs micromamba, which Debian does not package"
  exit 77
fi
# The servers may run as another user, who cannot enter the build tree.
folder=$(mktemp -d /var/tmp/pgweir-18.XXXXXX)
trap 'rm -rf "$folder"' EXIT
chmod 755 "$folder"
micromamba create --yes --prefix "$folder/server" --override-channels --channel conda-forge postgresql=18 >/dev/null

tests=(
  'NewerSyntaxTest.*' 'WaitForLsnTest.*' 'StartupTest.protocol_*' '*.features_of_postgresql_17/*' '*.psql_bind*'
  'OutageReadsTest.a_synchronous_standby_serves_*' 'AuthenticationTest.auth_query_*' 'SetupTest.*' 'RejoinTest.*'
  'SynchronousTest.a_failover_takes_*' 'ReplicationSettingsTest.failover_slots*'
  'AutoRejoinTest.*' 'ServerProgressTest.*stalled*' 'ServerProgressTest.an_invalidated_*'
)
export PGWEIR_TEST_PG_BIN=$folder/server/bin PGWEIR_TEST_DIR=$folder/clusters
export PGWEIR_TEST_CLUSTER=$folder/template-path # the tests beside this one keep their own template
# Without the template that this creates, each test would run initdb and make its own base backups.
cluster=${1%/*}/test_cluster
trap '"$cluster" stop; rm -rf "$folder"' EXIT
"$cluster" start
"$1" --gtest_filter="$(IFS=:; echo "${tests[*]}")"
