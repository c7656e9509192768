#include "child/session/statistics/statement_recorder.h"

#include <algorithm>
#include <functional>

#include "child/protocol/statement_identity.h"
#include "child/routing/statement_cause.h"
#include "common/base/hash.h"

namespace weir::child {

std::uint64_t StatementRecorder::key_of(const FactsPtr& facts) {
  const ClientIdentity& identity = client_.identity;
  if (login_hash_ == 0) {
    // The random instance ID keeps a client from aiming at another user's row.
    const std::hash<std::string> hash;
    login_hash_ = mix_bits(mix_bits(client_.shared_status().instance_id ^ hash(identity.database)) ^
                           hash(identity.user));
  }
  return std::max(mix_bits(login_hash_ ^ digest_of(facts).fingerprint),
                  shmem::StatementTable::kOthersKey + 1);
}

shmem::StatementRow& StatementRecorder::row_of(const FactsPtr& facts) {
  const std::uint64_t key = key_of(facts);
  shmem::StatementTable& table = client_.services.statement_table;
  table.apply_reset(client_.shared_status().statements_reset_at.load(std::memory_order_relaxed));
  if (shmem::StatementRow* row = table.find(key)) return *row;
  const parser::Digest& digest = digest_of(facts);
  const ClientIdentity& identity = client_.identity;
  return table.insert(key, digest.fingerprint, identity.database, identity.user, digest.text);
}

void StatementRecorder::record(const FactsPtr& facts, const shmem::StatementCall& call,
                               const shmem::Obstacle* obstacle) {
  if (!client_.config().track_statements) return;
  shmem::StatementRow& row = row_of(facts);
  row.add(call);
  if (obstacle == nullptr || row.has_obstacle(obstacle->reason, obstacle->epoch)) return;
  if (obstacle->kind == shmem::Obstacle::Kind::FoldsSetting ||
      row.needs_obstacle(obstacle->reason, obstacle->epoch))
    row.set_obstacle(*obstacle);
}

void StatementRecorder::log_slow(const FactsPtr& facts, const shmem::StatementCall& call, int node,
                                 std::size_t statements) const {
  const auto milliseconds = [](std::uint64_t time) { return static_cast<double>(time) / 1000; };
  std::string place = "node: none";
  if (node >= 0) {
    place = fmt::format("node: {}  reason: {}",
                        !client_.servers->replicates() ? "host" : std::to_string(node),
                        lb::reason_name(static_cast<lb::Reason>(call.reason)));
  }
  const parser::Digest& digest = digest_of(facts);
  client_.write_log(
      log::Level::Log,
      "duration: {:.3f} ms  wait: {:.3f} ms  {}  fingerprint: {:016x}  {}statement{}: {}",
      milliseconds(call.time + call.wait), milliseconds(call.wait), place, digest.fingerprint,
      call.failed ? "failed " : "", statements > 1 ? fmt::format(" (first of {})", statements) : "",
      digest.text);
}

void StatementRecorder::add_suspect(const FactsPtr& facts) {
  constexpr std::size_t kMaxSuspects = 16;
  if (std::ranges::find(suspects_, facts) != suspects_.end()) return;
  if (suspects_.size() == kMaxSuspects) suspects_.erase(suspects_.begin());
  suspects_.push_back(facts);
}

// The catalog knows more by now than when the suspects were sent.
void StatementRecorder::on_pinned(admin::Pin pin) {
  const FactsPtr* culprit = nullptr;
  int best = 0;
  for (const FactsPtr& suspect : suspects_) {
    const int likelihood = pin_likelihood(parsing_.resolve(suspect), pin);
    if (likelihood > best) culprit = &suspect;
    best = std::max(best, likelihood);
  }
  if (culprit != nullptr && client_.config().track_statements) {
    const shmem::Obstacle cause = pin == admin::Pin::Sequences
                                      ? shmem::Obstacle{}
                                      : find_pinning_code(client_.services.resolver, parsing_.id(),
                                                          client_.policy(), (*culprit)->facts);
    row_of(*culprit).add_pin(static_cast<std::uint8_t>(pin), cause);
  }
  suspects_.clear();
}

} // namespace weir::child
