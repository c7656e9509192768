#include "child/routing/catalog_watch.h"

#include <algorithm>
#include <boost/container_hash/hash.hpp>
#include <tuple>
#include <utility>

#include "common/base/log.h"

namespace weir::child {
namespace {

// Costs are in objects. The rate limit allows one object per millisecond on each lane.
constexpr std::uint64_t kQueryCost = 20;
constexpr std::uint64_t kMaxClientCost = 200;
constexpr std::uint64_t kMaxServiceCost = 2000;
constexpr std::uint64_t kExpensiveCost = 100;
constexpr std::uint64_t kMaxDebt = 4000;
// Objects that are not in use are checked only while the limit is far away.
constexpr std::uint64_t kMaxDebtForUnused = 1000;

constexpr int kSearchesPerPeriod = 4;
constexpr std::uint64_t kRoundsInUse = 16;
constexpr std::size_t kMaxWatched = 50'000;

std::uint64_t cost_of(const CatalogWatch::Object& object) {
  return std::max<std::uint64_t>(object.seen.objects, 1);
}

std::uint64_t mark_time(Monotonic time) {
  return static_cast<std::uint64_t>(monotonic_milliseconds(time));
}

std::vector<lb::CatalogRequest> requests_of(const CatalogWatch::Objects& objects) {
  std::vector<lb::CatalogRequest> requests;
  requests.reserve(objects.size());
  for (const auto& object : objects) requests.push_back(object->seen.request);
  return requests;
}

// A built-in function or operator changes only if a user adds another with its name.
bool is_only_builtin(const lb::ObjectVersion& seen) {
  return seen.objects == 0 && seen.request.id.kind != lb::ObjectKind::Read;
}

} // namespace

std::string CatalogWatch::Check::query() const {
  return lb::version_query(requests_of(objects));
}

std::string CatalogWatch::Check::assertion() const {
  std::vector<std::int64_t> versions;
  versions.reserve(objects.size());
  for (const auto& object : objects) versions.push_back(object->seen.version);
  return lb::version_assertion(requests_of(objects), versions);
}

CatalogWatch::Database& CatalogWatch::database(const std::string& name) {
  const auto [entry, added] = databases_.try_emplace(name);
  if (added) entry->second.name = name;
  return entry->second;
}

void CatalogWatch::add(Uses& uses, std::string_view versions, Monotonic learnt,
                       std::uint64_t epoch) {
  if (added_ >= kMaxWatched) make_room();
  for (lb::ObjectVersion& seen : lb::decode_versions(versions)) {
    // The base epoch changes with the primary, whose WAL positions may then be used again.
    const std::uint64_t key = boost::hash_value(
        std::tuple(facts_.base_epoch(uses.database->name), std::string_view(uses.database->name),
                   static_cast<char>(seen.request.id.kind), seen.request.id.oid,
                   std::string_view(seen.request.name), seen.version));
    std::shared_ptr<Object>& object = uses.database->objects[key];
    if (object == nullptr) {
      ++added_;
      // Another child may have looked the fact up long ago. A search is cheap while there are few.
      if (uses.database->objects.size() <= kMaxClientCost) uses.database->search_at = {};
      object = std::make_shared<Object>(Object{.seen = seen, .key = key});
      object->marks[static_cast<std::size_t>(Mark::PrimaryTime)] = mark_time(learnt);
      object->marks[static_cast<std::size_t>(Mark::StandbyTime)] = mark_time(learnt);
    }
    object->seen.affects_reads |= seen.affects_reads;
    object->epoch = epoch;
    uses.objects.push_back(object);
  }
  uses.round = 0;
}

// An object that no statement refers to is added again when its fact is next used.
void CatalogWatch::make_room() {
  added_ = 0;
  for (auto& [name, database] : databases_)
    erase_if(database.objects, [](const auto& entry) { return entry.second.use_count() == 1; });
}

void CatalogWatch::mark_used(Uses& uses) {
  uses.round = uses.database->round;
  for (const auto& object : uses.objects) object->used_in = uses.round;
}

std::uint64_t CatalogWatch::read(Object& object, Mark mark) const {
  std::uint64_t& own = object.marks[static_cast<std::size_t>(mark)];
  own = std::max(own, facts_.checks().get(object.key, mark));
  return own;
}

void CatalogWatch::write(Object& object, Mark mark, std::uint64_t value) const {
  std::uint64_t& own = object.marks[static_cast<std::size_t>(mark)];
  own = std::max(own, value);
  facts_.checks().raise(object.key, mark, value);
}

// Its facts have been discarded already, and newer ones may have another version.
bool CatalogWatch::is_outdated(const Database& database, const Object& object) const {
  return facts_.has_changed(database.name, object.seen.request.name, object.epoch);
}

CatalogWatch::Check CatalogWatch::take_due(Database& database, Server server, Monotonic now,
                                           Milliseconds period) {
  database.search_at[static_cast<std::size_t>(server)] = now + period / kSearchesPerPeriod;
  return take(database, server, Lane::Client, now, period);
}

// Objects that are nearly due join in, so that one check in each period covers them all. Empty
// unless one that is in use is due.
std::vector<CatalogWatch::DueObject> CatalogWatch::find_due(Database& database, Mark mark,
                                                            Lane lane, std::uint64_t time,
                                                            std::uint64_t interval) const {
  const bool has_spare_time = facts_.checks().debt(lane, time) <= kMaxDebtForUnused;
  std::vector<DueObject> due;
  bool needed = false;
  for (const auto& [key, object] : database.objects) {
    const bool unused = object->used_in + kRoundsInUse < database.round;
    const bool expensive = cost_of(*object) > kExpensiveCost;
    if (unused && (expensive || !has_spare_time)) continue;
    if (mark == Mark::StandbyTime && !object->seen.affects_reads) continue;
    if (expensive && lane == Lane::Client) {
      database.has_expensive |= read(*object, Mark::PrimaryTime) + interval <= time;
      continue;
    }
    const std::uint64_t checked_at =
        unused ? object->marks[static_cast<std::size_t>(mark)] : read(*object, mark);
    needed |= !unused && checked_at + interval <= time;
    if (checked_at + (interval / 2) <= time) due.push_back({unused, checked_at, object});
  }
  if (!needed) due.clear();
  return due;
}

CatalogWatch::Check CatalogWatch::take(Database& database, Server server, Lane lane, Monotonic now,
                                       Milliseconds period) {
  const std::uint64_t time = mark_time(now);
  if (facts_.checks().debt(lane, time) > kMaxDebt) return {};
  ++database.round;
  const Mark mark = server == Server::Primary ? Mark::PrimaryTime : Mark::StandbyTime;
  std::vector<DueObject> due =
      find_due(database, mark, lane, time, static_cast<std::uint64_t>(period.count()));
  const std::uint64_t max_cost = lane == Lane::Client ? kMaxClientCost : kMaxServiceCost;
  const auto last = due.begin() + std::min(std::ssize(due), static_cast<std::ptrdiff_t>(max_cost));
  std::ranges::partial_sort(
      due, last, {}, [](const DueObject& one) { return std::pair(one.unused, one.checked_at); });
  Check check{&database, {}};
  std::uint64_t cost = 0;
  for (const DueObject& one : std::span(due.begin(), last)) {
    if (cost >= max_cost) break;
    if (is_outdated(database, *one.object)) {
      database.objects.erase(one.object->key);
      continue;
    }
    cost += cost_of(*one.object);
    write(*one.object, mark, time);
    check.objects.push_back(one.object);
  }
  if (!check.empty()) facts_.checks().charge(lane, time, kQueryCost + cost);
  return check;
}

std::vector<CatalogWatch::Check> CatalogWatch::take_for_service(Monotonic now, Milliseconds period,
                                                                const CanCheck& can_check) {
  std::vector<Check> checks;
  for (auto& [name, database] : databases_) {
    Objects left_over = std::exchange(database.left_over, {});
    // For example during long transactions, or if clients send only SHOW ROUTE.
    const bool no_client_came =
        database.used_at >= std::ranges::max(database.search_at) && now - database.used_at < period;
    const bool searches = std::exchange(database.has_expensive, false) || no_client_came;
    if ((left_over.empty() && !searches) || !can_check(name)) continue;
    database.used_at = {};
    Check check = searches ? take(database, Server::Primary, Lane::Service, now, period) : Check{};
    check.database = &database;
    check.objects.insert(check.objects.end(), left_over.begin(), left_over.end());
    if (!check.empty()) checks.push_back(std::move(check));
  }
  return checks;
}

void CatalogWatch::add_unverified(const Uses& uses, Check& check) const {
  for (const auto& object : uses.objects) {
    if (!object->seen.affects_reads || is_only_builtin(object->seen)) continue;
    if (cost_of(*object) > kExpensiveCost || read(*object, Mark::StandbyLsn) >= check.lsn) continue;
    check.database = uses.database;
    if (std::ranges::find(check.objects, object) == check.objects.end())
      check.objects.push_back(object);
  }
}

// A check takes several times as long as a read by key, and a busy standby would need one for every
// read. Outside DDL makes a table unsafe only by adding a policy or putting a view in its place.
bool CatalogWatch::admits_table_check(Monotonic now) const {
  constexpr std::uint64_t kInterval = 20; // ms
  constexpr std::uint64_t kBurst = 100;
  if (facts_.checks().debt(Lane::StrictTables, mark_time(now)) >= kBurst * kInterval) return false;
  facts_.checks().charge(Lane::StrictTables, mark_time(now), kInterval);
  return true;
}

CatalogWatch::Outcome CatalogWatch::finish(const Check& check,
                                           std::span<const lb::CatalogRow> rows) {
  const auto versions = lb::parse_versions(rows, check.objects.size());
  if (!versions) return Outcome::Failed;
  Check changed{check.database, {}};
  for (std::size_t i = 0; i < check.objects.size(); ++i) {
    Object& object = *check.objects[i];
    if ((*versions)[i] != object.seen.version) {
      changed.objects.push_back(check.objects[i]);
    } else if (check.lsn != 0) {
      write(object, Mark::StandbyLsn, check.lsn);
    }
  }
  if (changed.empty()) return Outcome::Unchanged;
  log::debug("the definition of \"{}\" has changed", changed.objects.front()->seen.request.name);
  const auto is_news = [&](const auto& object) { return !is_outdated(*check.database, *object); };
  if (outside_ddl_ != nullptr && std::ranges::any_of(changed.objects, is_news))
    ++outside_ddl_->of(check.database->name);
  discard(changed);
  return Outcome::Changed;
}

void CatalogWatch::confirm(const Check& check) const {
  for (const auto& object : check.objects) write(*object, Mark::StandbyLsn, check.lsn);
}

void CatalogWatch::discard(const Check& check) const {
  std::vector<std::string> names;
  for (const auto& object : check.objects) {
    if (!is_outdated(*check.database, *object)) names.push_back(object->seen.request.name);
  }
  if (!names.empty()) facts_.invalidate(check.database->name, names);
}

} // namespace weir::child
