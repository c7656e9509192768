#include "watchdog/etcd_member/member_plan.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "common/base/number.h"
#include "common/base/text.h"

namespace weir::watchdog {
namespace {

using Kind = MemberStep::Kind;

// Machines that are started together shall not all found a cluster: the one with the lowest number
// does.
constexpr Milliseconds kFoundersTurn{1000};
// A cluster that has worked and does not may only be starting. Longer than a machine takes for
// that.
constexpr Milliseconds kRecovery{15000};

bool is_of(const ListedMember& member, const MemberSituation& situation) {
  const auto name = parse_member_name(member.name);
  const auto& url = situation.peer_urls.at(static_cast<std::size_t>(situation.machine));
  return (name && name->machine == situation.machine) ||
         std::ranges::find(member.peer_urls, url) != member.peer_urls.end();
}

// The cluster to gather in: of those that have not worked yet the one with the lowest token.
const Sight* gathering(const MemberSituation& situation) {
  const Sight* best = nullptr;
  for (const Sight& sight : situation.others) {
    if (sight.works || sight.has_worked() || !sight.token()) continue;
    if (std::ranges::none_of(sight.members,
                             [&](const ListedMember& member) { return is_of(member, situation); }))
      continue;
    if (best == nullptr || *sight.token() < *best->token()) best = &sight;
  }
  return best;
}

const Sight* working(const MemberSituation& situation) {
  const auto found = std::ranges::find_if(situation.others, &Sight::works);
  return found == situation.others.end() ? nullptr : &*found;
}

MemberStep follow(const Sight& sight) {
  return {Kind::Follow, *sight.token(), sight.members};
}

MemberStep join(const Sight& sight, const MemberSituation& situation) {
  MemberStep step{Kind::Rejoin, sight.token().value_or(ClusterToken{}), sight.members,
                  sight.machine};
  for (const ListedMember& member : sight.members) {
    if (!is_of(member, situation)) continue;
    // it has never been there
    if (member.client_urls.empty() && !member.name.empty() && sight.token()) return follow(sight);
    step.stale.push_back(member.id);
  }
  return step;
}

// Whether the data of a member that runs without a leader are of no use any more.
bool is_lost(const Sight& own, const MemberSituation& situation) {
  const auto elsewhere = [&](const Sight& sight) { return sight.cluster != own.cluster; };
  if (const Sight* other = working(situation); other != nullptr && elsewhere(*other)) return true;
  const Sight* gather = gathering(situation);
  if (gather == nullptr || !elsewhere(*gather)) return false;
  if (!own.has_worked()) return own.token() && *gather->token() < *own.token();
  const std::size_t majority = situation.peer_urls.size() / 2 + 1;
  const auto gone = static_cast<std::size_t>(std::ranges::count_if(situation.others, elsewhere));
  return situation.peer_urls.size() - gone < majority; // those who are left can never be enough
}

} // namespace

std::string ClusterToken::text() const {
  return fmt::format("{}-{}", founder, random);
}
std::string MemberName::text() const {
  return fmt::format("{}.{}", machine, token.text());
}

std::optional<MemberName> parse_member_name(std::string_view name) {
  const auto machine = number_between<unsigned>(take_until(name, '.'), 0, INT32_MAX);
  const auto founder = number_between(take_until(name, '-'), 0, INT32_MAX);
  const std::string_view random = name; // empty if a separator is missing
  if (!machine || !founder || random.empty() || random.size() > 32 ||
      random.find_first_not_of("0123456789abcdef") != std::string_view::npos)
    return std::nullopt;
  return MemberName{static_cast<int>(*machine), {*founder, std::string(random)}};
}

bool Sight::has_worked() const {
  return std::ranges::any_of(
      members, [](const ListedMember& member) { return !member.client_urls.empty(); });
}

std::optional<ClusterToken> Sight::token() const {
  for (const ListedMember& member : members) {
    if (auto name = parse_member_name(member.name)) return std::move(name->token);
  }
  return std::nullopt;
}

MemberStep plan_member(const MemberSituation& situation) {
  if (situation.own) return {is_lost(*situation.own, situation) ? Kind::MoveAside : Kind::Wait};
  if (situation.has_data) return {Kind::Start};
  if (const Sight* sight = working(situation)) return join(*sight, situation);
  if (const Sight* sight = gathering(situation)) return follow(*sight);
  const bool may_recover = std::ranges::any_of(situation.others, &Sight::has_worked);
  const Milliseconds patience =
      kFoundersTurn * situation.machine + (may_recover ? kRecovery : Milliseconds{0});
  return {situation.looked >= patience ? Kind::Found : Kind::Wait};
}

} // namespace weir::watchdog
