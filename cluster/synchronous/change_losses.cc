#include "cluster/synchronous/change_losses.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <iterator>
#include <set>
#include <sstream>

namespace weir::cluster {
namespace {

std::set<std::string> logical_slots_of(const shmem::ReplicationFacts& server) {
  std::istringstream words{std::string(server.logical_slots.view())};
  return {std::istream_iterator<std::string>(words), {}};
}

// `names` are separated by commas. The fix must not be cut off behind a long list.
std::string first_names(std::string_view names) {
  constexpr std::size_t kLongest = 100;
  const std::size_t end = names.find(',', kLongest);
  return end == std::string_view::npos ? std::string(names)
                                       : fmt::format("{} and more", names.substr(0, end));
}

ChangeLosses slot_losses(const shmem::ReplicationFacts& primary,
                         const shmem::ReplicationFacts& target) {
  std::vector<std::string> slots;
  std::ranges::set_difference(logical_slots_of(primary), logical_slots_of(target),
                              std::back_inserter(slots));
  if (slots.empty()) return {};
  return {
      {"slots",
       "a change of primary loses these logical replication slots with their unread changes: " +
           first_names(fmt::format("{}", fmt::join(slots, ", "))),
       "Make them failover slots (PostgreSQL 17), copy them with pg_failover_slots, drop them"}};
}

} // namespace

ChangeLosses failover_losses(const shmem::ReplicationFacts& primary,
                             const shmem::ReplicationFacts& target, bool is_synchronous) {
  ChangeLosses losses = slot_losses(primary, target);
  const std::string_view names =
      is_synchronous ? primary.lazy_subscriptions.view() : primary.subscriptions.view();
  if (!names.empty())
    losses.push_back(
        {"subscriptions", "a failover can skip rows of these subscriptions: " + first_names(names),
         is_synchronous
             ? "Run ALTER SUBSCRIPTION ... SET (synchronous_commit = on)"
             : "Use synchronous_mode with ALTER SUBSCRIPTION ... SET (synchronous_commit = on)"});
  return losses;
}

ChangeLosses switchover_losses(const shmem::ReplicationFacts& primary,
                               const shmem::ReplicationFacts& target) {
  ChangeLosses losses = slot_losses(primary, target);
  if (const std::string_view names = primary.subscriptions.view(); !names.empty())
    losses.push_back(
        {"subscriptions",
         "the old primary would keep consuming the rows of these subscriptions: " +
             first_names(names),
         "Run ALTER SUBSCRIPTION ... DISABLE before the switchover and ENABLE after it"});
  return losses;
}

ChangeLoss unlogged_loss(std::string_view database, std::string_view tables) {
  return {"unlogged",
          fmt::format("a change of primary empties these unlogged tables in database \"{}\": {}",
                      database, tables),
          "Run ALTER TABLE ... SET LOGGED"};
}

ChangeLoss unknown_unlogged_loss(std::string_view where) {
  return {"unlogged", fmt::format("pgweir could not look for unlogged tables in {}", where),
          "Let pgweir's role connect there"};
}

ChangeLosses unaccepted(ChangeLosses losses, const AcceptedLosses& accepted) {
  std::erase_if(losses, [&accepted](const ChangeLoss& loss) {
    return std::ranges::count(accepted, loss.kind) > 0;
  });
  return losses;
}

std::string losses_text(const ChangeLosses& losses) {
  std::vector<std::string> parts;
  for (const ChangeLoss& loss : losses)
    parts.push_back(
        fmt::format("{}. {}, or add {} to accept_loss", loss.what, loss.fix, loss.kind));
  return fmt::format("{}", fmt::join(parts, "; "));
}

} // namespace weir::cluster
