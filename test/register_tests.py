"""Writes the ctest definitions of a folder of real-server tests.

Unlike gtest_discover_tests, this sets properties by source file. Each test
has its file's name as a label, so `ctest -L pooling_test` runs one file.
"""
import argparse
import json
import subprocess
import tempfile
from pathlib import Path

# In a sanitized build tree, these files run against the pgweir of that tree,
# whatever PGWEIR_TEST_BINARY says.
SANITIZED_FILES = {
    "access_test", "authentication_test", "bad_login_test", "hostile_test",
    "interleaving_test", "lending_test", "libpq_test", "login_test",
    "protocol_test", "read_pipelining_stress_test", "startup_test",
    "streams_test", "struggling_server_test",
}

# This takes up to two minutes when instrumented. The unit tests Deep.* parse
# such statements under the sanitizers.
UNSANITIZED_TESTS = {"HostileTest.deep_statements"}

# These files run a second time, as "host.integration.*", with a host= entry
# in place of the backend nodes.
BOTH_GROUPS_FILES = {
    "access_test", "cache_reads_test", "cache_writes_test", "lending_test",
    "listening_test", "pins_test", "pooling_test", "reload_effects_test",
    "session_state_test", "struggling_server_test",
}

# Their tests that need a standby or the check user.
NODE_TESTS = (
    "standby", "ListeningRestartTest", "and_the_nodes", "HostOutageTest",
    "a_node_is_connected", "a_full_pool_at_the_connection_limit",
    "a_result_outlives_the_limit", "can_be_set_for_a_database",
)

# These files run a second time, as "pgpool.integration.*", with the defaults
# of a pgpool.conf in place of init's file.
PGPOOL_DEFAULTS_FILES = {
    "adaptive_test", "kinds_test", "protocol_test", "routing_test",
    "transaction_test",
}

# These files keep the CPU busy. Their tests take several of
# ctest's job slots; ./check has three slots for each core.
BUSY_FILES = {
    "clients_test": 2, "drill_test": 3, "failover_soak_test": 2,
    "interleaving_test": 2, "large_test": 2, "limits_test": 2,
    "pgbench_test": 2, "runtime_limits_test": 2, "session_state_test": 2,
    "client_limits_test": 2, "budget_test": 2, "frameworks_test": 2,
    "read_pipelining_stress_test": 3, "production_faults_test": 2,
    "streams_test": 2, "many_schemas_test": 2, "many_proxies_test": 3,
}

# These start machines in network namespaces, and wait for their elections.
MACHINE_FILES = {
    "pair_progress_test", "pair_setup_test", "random_faults_test",
    "upgrade_test", "vip_clients_test", "vip_holder_test",
}

# These tests have a deadline of about a second, or need servers that answer
# within the 0.5 ms that pipelining requires, so they run alone.
SERIAL_TESTS = (
    "FollowTest.a_promotion_by_others_is_followed_within_a_second",
    "InterleavingTest.pipelined_reads",
    "LentLimitsTest.zero_blocks_at_once",
    "LoginPoolTest.siblings_that_do_not_answer",
    "PairTest.ADeadMemberIsReplaced", "RandomFaults.",
    "cancel.those_who_have_gone_and_who_do_nothing",
)


def list_tests(program):
    """Yields the name and the source file's stem of each test."""
    with tempfile.NamedTemporaryFile(suffix=".json") as listing:
        subprocess.run([program, "--gtest_list_tests",
                        f"--gtest_output=json:{listing.name}"],
                       stdout=subprocess.DEVNULL, check=True)
        suites = json.load(listing)["testsuites"]
    for suite in suites:
        for test in suite["testsuite"]:
            yield f"{suite['name']}.{test['name']}", Path(test["file"]).stem


def properties_of(test, file):
    is_very_slow = file in ("failover_soak_test", "many_statements_test",
                            "production_faults_test", "streams_test")
    has_machines = file in MACHINE_FILES
    return {
        "LABELS": file,
        "FIXTURES_REQUIRED": "integration.cluster",
        "SKIP_REGULAR_EXPRESSION": r"\[  SKIPPED \]",
        "PROCESSORS": BUSY_FILES.get(file, 1),
        "COST": 1000 * BUSY_FILES.get(file, int(has_machines)),
        "RUN_SERIAL": any(name in test for name in SERIAL_TESTS),
        "TIMEOUT": 1800 if is_very_slow or has_machines else 300,
    }


def definition(program, prefix, test, properties):
    name = f"{prefix}{Path(program).name}.{test}"
    pairs = " ".join(f"{k} [=[{v}]=]" for k, v in properties.items())
    return (f'add_test({name} "{program}" --gtest_filter={test})\n'
            f"set_tests_properties({name} PROPERTIES {pairs})\n")


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("program")
    parser.add_argument("output", type=Path)
    parser.add_argument("--sanitizer-prefix", dest="prefix", default="")
    args = parser.parse_args()
    text = ""
    for test, file in list_tests(args.program):
        properties = properties_of(test, file)
        if (file in BOTH_GROUPS_FILES
                and not any(name in test for name in NODE_TESTS)):
            text += definition(args.program, "host.", test, {
                **properties, "ENVIRONMENT": "PGWEIR_TEST_HOST_ENTRY=1"})
        if file in PGPOOL_DEFAULTS_FILES:
            text += definition(args.program, "pgpool.", test, {
                **properties, "ENVIRONMENT": "PGWEIR_TEST_PGPOOL_DEFAULTS=1"})
        if (args.prefix and file in SANITIZED_FILES
                and test not in UNSANITIZED_TESTS):
            text += definition(args.program, args.prefix, test, {
                **properties,
                "ENVIRONMENT_MODIFICATION": "PGWEIR_TEST_BINARY=unset:"})
        else:
            text += definition(args.program, "", test, properties)
    args.output.write_text(text)


if __name__ == "__main__":
    main()
