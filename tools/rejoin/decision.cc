#include "tools/rejoin/decision.h"

#include <fmt/format.h>

#include <algorithm>
#include <iterator>

#include "tools/rejoin/report.h"

namespace weir::rejoin {
namespace {

using Kind = Verdict::Kind;
using State = Peer::State;
using Role = LocalFacts::Role;
using Peers = std::vector<const Peer*>;

constexpr const char* kChooseHint =
    "Run pgweir rejoin --primary HOST:PORT on the server that must become a standby, and name the "
    "one that stays the primary.";

Verdict verdict(Kind kind, std::string message, std::string hint = {}) {
  return {kind, 0, refusal(std::move(message), std::move(hint)).error()};
}

template <typename Test> Peers those(const Peers& peers, Test test) {
  Peers found;
  std::ranges::copy_if(peers, std::back_inserter(found),
                       [&](const Peer* peer) { return test(*peer); });
  return found;
}

Peers in_state(const Peers& peers, State state) {
  return those(peers, [state](const Peer& peer) { return peer.state == state; });
}

bool answered(const Peer& peer) {
  return peer.state == State::Writable || peer.state == State::Standby;
}

std::uint32_t timeline_of(const Peer& peer) {
  return peer.history.back().id;
}

// The listed servers, sorted by what they are to the local one.
struct Survey {
  Survey(const LocalFacts& facts, const std::vector<Peer>& peers) : local(facts) {
    for (const Peer& peer : peers) {
      all.push_back(&peer);
      if (peer.is_local) self = &peer;
      if (peer.is_local || !answered(peer)) continue;
      const bool ours = local.system_id.empty() || peer.system_id == local.system_id;
      (ours ? members : foreign).push_back(&peer);
    }
    rejected = those(members, [](const Peer& peer) { return peer.is_rejected; });
    for (const Peer* rival : rejected) {
      std::erase_if(members, [rival](const Peer* peer) {
        return peer == rival || (peer->state == State::Standby && peer->history == rival->history);
      });
    }
  }
  Verdict follow(const Peer* primary) const {
    return {Kind::Follow, static_cast<std::size_t>(primary - all.front()), {}};
  }

  const LocalFacts& local;
  const Peer* self = nullptr;
  Peers all;
  Peers members; // the other servers of this cluster that have answered
  Peers foreign;
  Peers rejected; // neither these nor their standbys are members
};

Verdict other_cluster(const Survey& survey, const Peer& peer) {
  return verdict(Kind::OtherCluster,
                 fmt::format("this data directory belongs to another cluster: its system "
                             "identifier is {}, and that of {} is {}",
                             survey.local.system_id, peer.address.text(), peer.system_id),
                 "Check the list of servers. To replace this data, move it away first.");
}

Verdict as_chosen(const Survey& survey, const Peer& peer) {
  const std::string name = peer.address.text();
  if (peer.is_local)
    return verdict(Kind::Refuse, fmt::format("--primary names this server itself, {}", name));
  if (!answered(peer))
    return verdict(Kind::Refuse, fmt::format("could not query {}: {}", name, peer.error));
  if (std::ranges::count(survey.foreign, &peer) > 0) return other_cluster(survey, peer);
  if (peer.state == State::Standby)
    return verdict(Kind::Refuse, fmt::format("{} is a standby, not a primary", name));
  return survey.follow(&peer);
}

Verdict only_rejected(const Survey& survey) {
  return verdict(
      survey.local.role == Role::Primary ? Kind::IsPrimary : Kind::Refuse,
      fmt::format("pgweir has rejected {} as the primary, so it may have been promoted by mistake",
                  survey.rejected.front()->address.text()),
      kChooseHint);
}

Verdict without_members(const Survey& survey) {
  if (!survey.foreign.empty()) return other_cluster(survey, *survey.foreign.front());
  const Peers refusing = in_state(survey.all, State::LoginFailed);
  if (!refusing.empty()) {
    return verdict(
        Kind::Refuse,
        fmt::format("could not query {}: {}", refusing[0]->address.text(), refusing[0]->error),
        "The role needs LOGIN and REPLICATION, and pg_hba.conf lines for its database and for "
        "replication. The server's user must be able to read the TLS files.");
  }
  if (!survey.rejected.empty()) return only_rejected(survey);
  return verdict(Kind::NoAnswer, "no other server answers",
                 "The connection string must list all servers of the cluster.");
}

// Of several writable servers, the one that has replaced all others and alone has standbys. A
// server that a switchover has made read-only needs no second sign. Null if there is none.
const Peer* undisputed(const Peers& writable) {
  for (const Peer* candidate : writable) {
    const bool wins = std::ranges::all_of(writable, [candidate](const Peer* other) {
      if (other == candidate) return true;
      const bool abandoned =
          other->read_only || (other->followers == 0 && candidate->followers > 0);
      return descends_from(candidate->history, other->history) && abandoned;
    });
    if (wins) return candidate;
  }
  return nullptr;
}

// The server with the latest of pgweir's marks. Null if there is none, or a tie.
const Peer* latest_marked(const Peers& writable) {
  const Peers marked = those(writable, [](const Peer& peer) { return peer.is_marked(); });
  if (marked.empty()) return nullptr;
  const Peer* latest = std::ranges::max(marked, {}, &Peer::chosen_up_to);
  return std::ranges::count(marked, latest->chosen_up_to, &Peer::chosen_up_to) == 1 ? latest
                                                                                    : nullptr;
}

// The local server is a primary, and no server is on a later timeline.
Verdict still_primary(const Survey& survey) {
  const Peers rivals = in_state(survey.members, State::Writable);
  for (const Peer* rival : rivals) {
    const bool same_number = timeline_of(*rival) == survey.local.history.back().id;
    const bool local_has_followers = survey.self != nullptr && survey.self->followers > 0;
    if (same_number && rival->followers > 0 && !local_has_followers) {
      return verdict(Kind::Refuse,
                     fmt::format("this server and {} are both primaries on timeline {}",
                                 rival->address.text(), timeline_of(*rival)),
                     kChooseHint);
    }
  }
  if (!survey.rejected.empty()) return only_rejected(survey);
  return verdict(Kind::IsPrimary,
                 "this server is the current primary: no other server is on a later timeline",
                 rivals.empty() ? ""
                                : fmt::format("{0} is writable too. If this server was promoted "
                                              "by mistake, run pgweir rejoin --primary {0}",
                                              rivals[0]->address.text()));
}

// A later timeline alone does not replace a working primary: a standby may have been promoted by
// mistake. The standbys show which server the cluster uses.
bool keeps_the_standbys(const Survey& survey, const Peer& rival) {
  const Peer* self = survey.self;
  if (self != nullptr && self->read_only && rival.followers > 0) return false;
  if (self != nullptr && !self->read_only && self->followers > 0) return true;
  const auto fork = fork_point(survey.local.history, rival.history);
  const auto followed_after_fork = [&](const Peer* peer) {
    return peer->state == State::Standby && peer->history == survey.local.history &&
           peer->lsn > fork.value_or(peer->lsn);
  };
  const bool switched_over = self != nullptr && self->read_only && !rival.read_only;
  return !switched_over && rival.followers == 0 &&
         std::ranges::any_of(survey.members, followed_after_fork);
}

// Unattended, and without a mark on the `later` servers, the local primary's data stays as it is.
// It may start if it has kept a standby, or has worked on since the fork and no standby has left
// it.
Verdict without_evidence(const Survey& survey, const Peers& later) {
  const bool has_standby = std::ranges::any_of(survey.members, [&](const Peer* peer) {
    return peer->state == State::Standby && peer->history == survey.local.history;
  });
  const Peers rivals = in_state(later, State::Writable);
  const bool looks_replaced = std::ranges::any_of(later, [&](const Peer* peer) {
    const bool primary_is_away = std::ranges::count(rivals, peer->history, &Peer::history) == 0;
    const bool worked_on =
        survey.local.checkpoint >= fork_point(survey.local.history, peer->history).value_or(0);
    return primary_is_away || (!has_standby && (peer->followers > 0 || !worked_on));
  });
  const Peer& rival = *(rivals.empty() ? later : rivals).front();
  return verdict(looks_replaced ? Kind::Refuse : Kind::Unconfirmed,
                 fmt::format("{} is on the later timeline {}, but no server that answers has "
                             "pgweir's mark as its primary",
                             rival.address.text(), timeline_of(rival)),
                 kChooseHint);
}

Verdict for_local_primary(const Survey& survey, const Peer& primary) {
  const std::string name = primary.address.text();
  if (primary.is_marked() && survey.local.chosen_up_to >= primary.chosen_up_to) {
    return verdict(Kind::Refuse,
                   fmt::format("pgweir has marked both this server and {} as the primary", name),
                   kChooseHint);
  }
  if (!descends_from(primary.history, survey.local.history)) {
    return verdict(Kind::Refuse,
                   fmt::format("this server and {} are both primaries, and its timeline {} does "
                               "not continue this server's timeline {}",
                               name, timeline_of(primary), survey.local.history.back().id),
                   kChooseHint);
  }
  if (keeps_the_standbys(survey, primary)) {
    return verdict(Kind::Refuse,
                   fmt::format("standbys follow this server as their primary, so {} may have been "
                               "promoted by mistake",
                               name),
                   kChooseHint);
  }
  return survey.follow(&primary);
}

// The latest timeline of any standby, the local one included. 0 if there is none. After pg_upgrade,
// the old standbys are another cluster than `primary`, whose timelines have started again.
std::uint32_t latest_standby_timeline(const Survey& survey, const Peer* primary) {
  std::uint32_t latest = survey.local.role == Role::Standby ? survey.local.history.back().id : 0;
  for (const Peer* peer : in_state(survey.members, State::Standby)) {
    if (primary == nullptr || peer->system_id == primary->system_id)
      latest = std::max(latest, timeline_of(*peer));
  }
  return latest;
}

} // namespace

Verdict choose_primary(const LocalFacts& local, const std::vector<Peer>& peers) {
  const Survey survey(local, peers);
  if (const Peers proxies = in_state(survey.all, State::Proxy); !proxies.empty()) {
    return verdict(
        Kind::Refuse,
        fmt::format("{} is a proxy, not a PostgreSQL server", proxies[0]->address.text()),
        "List the servers' own addresses.");
  }
  const Peers chosen = those(survey.all, [](const Peer& peer) { return peer.is_chosen; });
  if (!chosen.empty()) return as_chosen(survey, *chosen.front());
  if (survey.members.empty()) return without_members(survey);

  const Peers later = those(survey.members, [&](const Peer& peer) {
    return timeline_of(peer) > local.history.back().id;
  });
  if (local.role == Role::Primary && later.empty()) return still_primary(survey);
  if (local.role == Role::Primary && std::ranges::any_of(later, &Peer::lacks_commits)) {
    return verdict(Kind::Refuse,
                   "the new primary lacks acknowledged commits, which this server may have",
                   "Copy this data directory, and then drop the replication slot pgweir_lost_N on "
                   "the primary.");
  }
  const bool needs_mark = local.role == Role::Primary && local.unattended;
  if (needs_mark && std::ranges::none_of(later, &Peer::is_marked))
    return without_evidence(survey, later);

  const Peers writable = in_state(survey.members, State::Writable);
  const Peer* primary = needs_mark ? nullptr : undisputed(writable);
  if (primary == nullptr) primary = latest_marked(writable);
  if (primary == nullptr && !writable.empty()) {
    return verdict(Kind::Refuse,
                   fmt::format("more than one server is writable: {} and {}",
                               writable[0]->address.text(), writable[1]->address.text()),
                   "Name the primary with --primary HOST:PORT.");
  }
  const std::uint32_t latest = latest_standby_timeline(survey, primary);
  const bool outdated =
      primary != nullptr && primary->followers == 0 && timeline_of(*primary) < latest;
  if (primary == nullptr || outdated) {
    return verdict(
        Kind::Refuse,
        fmt::format("the standbys are on timeline {}, and its primary does not answer", latest),
        "Run pgweir rejoin again when the primary is up, or name it with --primary.");
  }
  return local.role == Role::Primary ? for_local_primary(survey, *primary) : survey.follow(primary);
}

Plan choose_method(const MethodFacts& facts) {
  if (facts.divergence == Divergence::NoData)
    return {Method::BaseBackup, false, "there is no data"};
  const bool has_own_commits =
      facts.divergence != Divergence::None && facts.divergence != Divergence::NoCommits;
  const bool has_other_data = facts.has_unlogged_rows || facts.has_own_slots;
  const auto by = [&](Method method, std::string reason) {
    const bool unique = has_own_commits || facts.may_be_restored;
    const bool keep =
        facts.keep == Keep::Always || (facts.keep == Keep::IfUnique && (unique || has_other_data));
    return Plan{method, keep, std::move(reason), facts.keep == Keep::Wal && unique,
                facts.divergence == Divergence::Restored};
  };
  if (facts.full_copy) return by(Method::BaseBackup, "--full-copy was given");
  if (facts.divergence == Divergence::Unrelated)
    return by(Method::BaseBackup, "the point at which the servers diverged is unknown");
  if (facts.divergence == Divergence::Restored) return by(Method::BaseBackup, kRestoredReason);
  if (!facts.primary_has_wal)
    return by(Method::BaseBackup, "the primary has removed WAL that this server needs");
  if (facts.divergence == Divergence::None)
    return {Method::Follow,
            (facts.keep == Keep::Always || facts.keep == Keep::IfUnique) && has_other_data,
            "this server has not diverged"};
  if (!facts.rewind_obstacle.empty()) return by(Method::BaseBackup, facts.rewind_obstacle);
  return by(Method::Rewind, "this server has diverged");
}

} // namespace weir::rejoin
