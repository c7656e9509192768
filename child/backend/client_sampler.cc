#include "child/backend/client_sampler.h"

#include <cstdlib>

#include "common/base/log.h"
#include "common/base/lsn.h"
#include "common/base/wal_history.h"
#include "common/shmem/mapping.h"

namespace weir::child {
namespace {

constexpr std::string_view kPositionQuery =
    "SELECT pg_catalog.pg_current_wal_insert_lsn(), pg_catalog.pg_current_wal_flush_lsn(), "
    "pg_catalog.current_setting('wal_block_size'), "
    "pg_catalog.pg_walfile_name(pg_catalog.pg_current_wal_lsn()), "
    "pg_catalog.txid_current_snapshot()";

// The result points into `rows`.
std::optional<shmem::PrimarySample> sample_in(const QueryRows& rows, std::int64_t sent_at_us) {
  constexpr std::size_t kColumns = 5;
  if (rows.size() != 1 || rows[0].size() != kColumns) return std::nullopt;
  const auto cell = [&](std::size_t column) { return rows[0][column].value_or(""); };
  const auto inserted = parse_lsn(cell(0));
  const auto flushed = parse_lsn(cell(1));
  const std::optional<std::string>& snapshot = rows[0].back();
  if (!inserted || !flushed || !snapshot) return std::nullopt;
  const std::uint64_t page_size = std::strtoull(cell(2).c_str(), nullptr, 10);
  return {{.sent_at_us = sent_at_us,
           .inserted = record_end(*inserted, page_size),
           .flushed = *flushed,
           .snapshot = *snapshot,
           .timeline = timeline_of_wal_file(cell(3)),
           .page_size = page_size}};
}

} // namespace

ClientSampler::ClientSampler(const BackendServices& services)
    : services_(services),
      samples_(services.runtime.context().mapping->wal_positions().primary_samples()) {
  resign(); // for an earlier child in this slot
}

bool ClientSampler::is_sampling_child() const {
  return samples_.sampling_child == services_.runtime.context().slot + 1;
}

void ClientSampler::resign() {
  query_.reset();
  int self = services_.runtime.context().slot + 1;
  samples_.sampling_child.compare_exchange_strong(self, 0);
}

void ClientSampler::request(Urgency urgency, const BackendKey& key,
                            const std::optional<auth::Secret>& secret) {
  constexpr std::int64_t kUnawaitedPeriod = 20'000;
  if (!services_.cluster.lacks_check_login() || !key.replication.empty()) return;
  const std::int64_t now_us = monotonic_microseconds(monotonic_now());
  if (urgency == Urgency::Soon && now_us - samples_.wanted_us < kUnawaitedPeriod) return;
  if (now_us < samples_.retry_at_us) return;
  shmem::raise_to(samples_.wanted_us, now_us);

  const process::RoleContext& context = services_.runtime.context();
  int child = samples_.sampling_child;
  const bool is_vacant = child == 0 || context.mapping->child_row(child - 1).pid == 0;
  if (is_vacant && samples_.sampling_child.compare_exchange_strong(child, context.slot + 1)) {
    query_ = {{key.database, key.user, {}, {}},
              std::string(kPositionQuery),
              {},
              ledger::ServiceUse::Lookup};
    query_->as_client.secret = services_.credentials.for_server(key.target(), secret);
  }
  if (is_sampling_child()) return serve_requests();
  if (child != 0) context.child_wake(child - 1).notify_sample();
}

void ClientSampler::serve_requests() {
  if (!query_ || running_ || samples_.wanted_us < sent_at_us_) return;
  const int primary = services_.cluster.nodes().primary;
  // The samples of all clients must not depend on this one's database.
  const bool is_unusable = !servers_of(services_, query_->login)->replicates() ||
                           services_.control.state().paused(query_->login.database);
  if (is_unusable || !services_.cluster.node_accepts(primary)) return resign();
  query_->as_client.node = primary;
  running_ = true;
  sent_at_us_ = monotonic_microseconds(monotonic_now());
  services_.service_client.run(*query_, guard_, [this, primary](const Result<QueryRows>& rows) {
    running_ = false;
    if (primary == services_.cluster.nodes().primary) on_answer(rows);
    serve_requests();
  });
}

void ClientSampler::on_answer(const Result<QueryRows>& rows) {
  if (!rows) return on_failure(rows.error().one_line());
  const auto sample = sample_in(*rows, sent_at_us_);
  if (!sample) return on_failure("the query returned no valid row");
  shmem::PrimaryPosition position = commits_.position_of(*sample);
  position.duration_us = monotonic_microseconds(monotonic_now()) - sent_at_us_;
  if (is_sampling_child()) samples_.by_child.publish(position);
  samples_.child_has_sampled = true;
  samples_.retry_at_us = pause_us_ = 0;
}

// The next attempt uses the login of whichever client then needs a sample.
void ClientSampler::on_failure(std::string_view cause) {
  constexpr std::int64_t kFirstPause = 1'000'000;
  constexpr std::int64_t kLongestPause = 64'000'000; // the server logs each attempt
  pause_us_ = std::clamp(2 * pause_us_, kFirstPause, kLongestPause);
  if (samples_.retry_at_us.exchange(monotonic_microseconds(monotonic_now()) + pause_us_) == 0)
    log::warning("WAL positions are unavailable with a client's login, so a client that has "
                 "written reads on the primary, unless causal_reads is off: {}",
                 cause);
  resign();
}

} // namespace weir::child
