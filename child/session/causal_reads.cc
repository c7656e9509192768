#include "child/session/causal_reads.h"

#include "common/base/lsn.h"
#include "common/base/sqlstate.h"

namespace weir::child {

// Code can set any value. No standby satisfies an invalid one.
std::uint64_t CausalReads::min_lsn() const {
  if (state_.is_pristine()) return 0;
  const SessionState::Current setting = state_.current(kMinLsn);
  if (setting.known && setting.value.value_or("").empty()) return 0;
  return parse_lsn(setting.value.value_or("")).value_or(UINT64_MAX);
}

shmem::Visibility CausalReads::wanted(const Resolution& text) const {
  if (client_.direct) return {};
  shmem::Visibility wanted{.lsn = min_lsn()};
  if (client_.services.runtime.checks_replay()) {
    const config::CausalMode mode = client_.causal_mode();
    // The session's own write counts for all tables in every mode (rule 38): it may have depended
    // on rows, or fired triggers, that this pgweir knows nothing about.
    if (mode != config::CausalMode::Off) wanted.written_at = writes_.last_write();
    if (mode == config::CausalMode::Global)
      wanted.written_at =
          std::max(wanted.written_at, client_.services.recent_tables.last_write(text.reads));
  }
  return wanted;
}

std::int64_t CausalReads::last_write_for_snapshot() const {
  const config::CausalMode mode = client_.causal_mode();
  if (!client_.services.runtime.checks_replay() || mode == config::CausalMode::Off) return 0;
  if (mode != config::CausalMode::Global) return writes_.last_write();
  const auto keys = unknown_write_keys(client_.catalog()); // every write has one of them
  return std::max(writes_.last_write(),
                  client_.services.recent_tables.last_write({keys.begin(), keys.end()}));
}

shmem::Visibility CausalReads::wanted(std::int64_t written_at) const {
  return {.written_at = written_at, .lsn = min_lsn()};
}

lb::NodeSet CausalReads::standbys_behind(const shmem::Visibility& wanted) const {
  lb::NodeSet nodes = client_.services.cluster.standbys_behind(wanted);
  for (const auto& held : connections_.all()) {
    if (is_behind(*held, wanted)) nodes.set(static_cast<std::size_t>(held->node()));
  }
  return nodes;
}

bool CausalReads::is_behind(const Backend& backend, const shmem::Visibility& wanted) const {
  return !client_.is_primary(backend) &&
         !client_.services.cluster.has_replayed(backend.node(), backend.server_id, wanted);
}

std::optional<Error> CausalReads::check_settings(const RoutePlan& plan) const {
  constexpr std::size_t kLongestShown = 64;
  std::optional<Error> error;
  const auto is_invalid = [&](const parser::SetChange& change) {
    if (change.parameter == kLastLsn) {
      error = make_error("55P02", fmt::format("parameter \"{}\" cannot be changed", kLastLsn), {},
                         fmt::format("Set {} instead.", kMinLsn));
      return true;
    }
    if (change.parameter != kMinLsn || change.action != parser::SetAction::Value ||
        change.to_default)
      return false;
    if (change.has_literal && (change.literal.empty() || parse_lsn(change.literal))) {
      client_.services.cluster.request_sample(monotonic_milliseconds(client_.now()));
      return false;
    }
    error = make_error(sqlstate::kInvalidParameterValue,
                       fmt::format("invalid value for parameter \"{}\": \"{}\"", kMinLsn,
                                   change.literal.substr(0, kLongestShown)),
                       {}, "Use a WAL position such as '16/B374D848', from SHOW pgweir.last_lsn.");
    return true;
  };
  plan.any_statement(
      [&](auto& statement) { return std::ranges::any_of(statement.sets, is_invalid); });
  return error;
}

std::optional<std::uint64_t> CausalReads::last_lsn() const {
  const std::uint64_t given = min_lsn() == UINT64_MAX ? 0 : min_lsn();
  if (writes_.last_write() == 0) return given;
  if (client_.direct) return std::nullopt;
  const std::uint64_t sampled = client_.services.cluster.primary_lsn_after(writes_.last_write());
  return sampled != 0 ? std::optional(std::max(sampled, given)) : std::nullopt;
}

} // namespace weir::child
