#!/usr/bin/python3 -B
"""Settings that must change no result: generous limits, and optional features.

Each parameter that has an effect needs a value here, or a reason why it has
none. Run this file to list those that have neither.
"""
import re
import sys
from collections import Counter, namedtuple
from pathlib import Path

TABLE = Path(__file__).resolve().parents[2] / "common/config/parameters.def"
ROW = re.compile(r'^PARAM\(\w+,\s*(\w+),.*?'
                 r'\b(?:Startup|Reload|Session),\s*(\w+),\s*"(.*?)"',
                 re.MULTILINE | re.DOTALL)
Parameter = namedtuple("Parameter", "name effect section")

# No wait in an event is this long. It is still shorter than the machine's
# uptime, so a timeout fires if it is measured from the clock's zero.
LONG_WAIT = "4min"
LONGER_THAN_A_RUN = "2h"

VALUES = {
    **dict.fromkeys("""
        authentication_timeout cancel_wait_timeout causal_reads_outage_timeout
        client_idle_limit connect_timeout connection_life_time
        delay_threshold_by_time failover_command_timeout
        health_check_startup_timeout idle_transaction_timeout
        internal_query_timeout log_min_duration_statement overload_wait_timeout
        pool_idle_timeout promote_stall_timeout promote_timeout query_timeout
        query_wait_timeout search_primary_node_timeout server_login_wait
        switchover_timeout tcp_keepidle tcp_keepintvl tcp_user_timeout
        transaction_outage_timeout transaction_timeout
        """.split(), LONG_WAIT),
    **dict.fromkeys("""
        autodb_idle_timeout child_life_time connection_max_age
        login_cache_grace memqcache_expire relcache_expire
        upgrade_relay_timeout
        """.split(), LONGER_THAN_A_RUN),
    **dict.fromkeys("""
        listen_backlog max_client_conn max_db_client_connections
        max_db_connections max_pending_logins max_pool max_prepared_statements
        max_user_client_connections max_user_connections
        track_statements_max track_table_mutation_table_size
        """.split(), "2000"),
    **dict.fromkeys("""
        delay_threshold inactive_slot_warning_size max_client_state_size
        max_packet_size max_total_client_state_size memqcache_maxcache
        memqcache_total_size promote_max_lag shared_listen_buffer
        """.split(), "1GB"),
    **dict.fromkeys("""
        auto_failback detach_false_primary fair_pool_sharing
        http_statement_text isolate_custom_settings
        load_balance_repeatable_read log_stats memory_cache_enabled
        prefer_lower_delay_standby read_pipelining
        readiness_requires_login reload_security_files resolve_commit
        server_round_robin shared_listen tcp_defer_accept track_statements
        """.split(), "on"),
    # The judge finds the reads of these tables in the servers' logs.
    "cache_unsafe_memqcache_table_list": "item,day_total",
    "child_max_connections": "1000000",
    "connection_budget": "180",  # of the servers' 200
    "max_service_connections": "8",
    "memqcache_max_num_cache": "2000000",
    "min_pool_size": "1",
    # This only sends a notice, but each child then checks all its clients'
    # timeouts once a second.
    "query_wait_notify": "1",
    "reserve_pool_size": "5",
    "reserved_connections": "5",
    # With a lag threshold, a standby gets no reads until its lag is measured.
    "sr_check_period": "1",
    "statement_limits": "0123456789abcdef:1000",
    "tcp_keepcnt": "20",
    "tcp_socket_buffer": "1MB",
}

SECTION_REASONS = {
    "HTTP": "Clients do not use this port.",
    "PCP": "Clients do not use this port.",
    "TLS": "The matrix runs without TLS.",
    "Online recovery": "The events use pgweir rejoin instead.",
    "Watchdog": "These need several machines, which test/network has.",
}

REASONS = {
    "The file or the run sets it.": """
        allow_clear_text_frontend_auth auth_dbname auth_query auth_type
        auth_user auto_promote backend_clustering_mode causal_reads
        default_pool_size enable_pool_hba health_check_database
        health_check_password health_check_user listen_addresses
        load_balance_mode logfile num_init_children pid_file_name pool_mode
        pool_passwd port primary_weight route
        sr_check_database sr_check_password sr_check_user synchronous_mode
        unix_socket_directories work_dir""",
    "It allows only one node.": "connect_on_demand",
    "It sets when pgweir notices or acts, and the events wait for that.": """
        address_check_period auto_failback_interval catalog_check_period
        causal_reads_timeout failover_on_backend_shutdown
        health_check_max_retries health_check_period health_check_retry_delay
        health_check_rise health_check_timeout login_cache_ttl
        memqcache_max_staleness promote_delay promote_startup_delay
        reserve_pool_timeout server_check_delay
        server_login_retry standby_wait_timeout stats_period
        uncertain_pin_timeout""",
    "The default already turns the feature on, or allows the most.": """
        allow_sql_comments avoid_blocked_standbys connection_cache
        failover_on_backend_error
        fair_pool_reserve ignore_leading_white_space log_pooler_errors
        memqcache_auto_cache_invalidation
        pin_computed_settings reset_query_list
        server_check_query accept_loss site tcp_keepalive use_io_uring""",
    "It replaces the routing that the judge expects. Try it with --set.": """
        app_name_redirect_preference_list cache_safe_memqcache_table_list
        database_redirect_preference_list disable_load_balance_on_write
        dml_adaptive_object_relationship_list load_balance_algorithm
        primary_routing_query_pattern_list read_only_function_list
        routing_dry_run session_safe_function_list standby_fallback
        statement_level_load_balance track_table_mutation_cold_start_duration
        track_table_mutation_max_staleness track_table_mutation_ttl_factor
        transaction_routing user_redirect_preference_list
        write_function_list""",
    "Its purpose is to refuse clients, or to discard their state.": """
        disable_pqexec ignore_startup_parameters server_fast_close
        server_reset_query_always track_extra_parameters""",
    "It changes the names, columns or errors that the judge reads.": """
        application_name_add_host error_compatibility exact_show_columns
        show_login_counts show_reserve_pool_as""",
    "It moves, reformats or floods the log that a failure prints.": """
        client_min_messages log_backend_messages log_client_messages
        log_connections log_destination log_directory log_disconnections
        log_error_verbosity log_file_mode log_filename log_format
        log_line_prefix log_min_messages log_pcp_processes
        log_per_node_statement log_rotation_age log_rotation_size
        log_standby_delay log_statement log_truncate_on_rotation
        logging_collector login_notify_message notice_per_node_statement syslog
        syslog_facility syslog_ident verbose""",
    "The clients log in with SCRAM, on one TCP port.": """
        admin_users auth_hba_file auth_ident_file auth_ldap_options
        auth_pam_service proxy_protocol_networks scram_iterations standby_port
        standby_port_causal_reads stats_users unix_socket_group
        unix_socket_permissions user""",
    "It needs an operator's script.": """
        failback_command failover_command follow_primary_command
        follow_primary_command_timeout primary_failover_command
        replication_delay_source_cmd replication_delay_source_timeout
        server_password_command server_password_command_timeout
        server_password_lifetime server_password_users standby_failover_command
        switchover_runs_failover_command""",
    "The nodes are listed, with numeric addresses.": """
        patroni_ca_file patroni_cert_file patroni_key_file patroni_password
        patroni_urls patroni_user
        backend_discovery backend_discovery_host backend_discovery_port
        backend_discovery_promote backend_discovery_weight dns_max_ttl
        dns_zone_check_period resolv_conf""",
    "It needs other instances, or a section with tenants.": """
        budget_coordination budget_enforce_roles peer_host peer_id
        so_reuseport""",
    "It needs PostgreSQL 17.": "manage_synchronized_standby_slots",
    "No event stops pgweir.": "shutdown_drain_time",
    "listen_backlog overrides it.": "listen_backlog_multiplier",
}


def mismatches():
    """Returns how these lists differ from the table of parameters."""
    text = TABLE.read_text()
    rows = [Parameter(*row) for row in ROW.findall(text)]
    if len(rows) != text.count("\nPARAM("):
        return [f"some rows of {TABLE} cannot be parsed"]
    effective = {row.name: row for row in rows if row.effect == "Now"}
    listed = Counter([*VALUES, *" ".join(REASONS.values()).split()])
    sections = {row.section for row in effective.values()}
    return [
        *(f"{name} needs a value or a reason in test/matrix/generous.py"
          for name, row in effective.items()
          if name not in listed and row.section not in SECTION_REASONS),
        *(f"{name} is listed {count} times"
          for name, count in listed.items() if count > 1),
        *(f"{name} is not a parameter that has an effect"
          for name in listed if name not in effective),
        *(f"{name} is not a section"
          for name in SECTION_REASONS if name not in sections)]


if __name__ == "__main__":
    sys.exit("\n".join(mismatches()) or None)
