#include "watchdog/vip/shared_clients.h"

#include "common/base/log.h"

namespace weir::watchdog {
namespace {

constexpr Milliseconds kStoreLimit{2000};
constexpr Milliseconds kStoreRetry{500};
constexpr std::chrono::seconds kRereadPeriod{10}; // a watch can hang without an error
constexpr std::chrono::seconds kRewritePeriod{30};
// A burst of logins is moved to `all` at once, so that `new` stays small.
constexpr std::size_t kMostNewClients = 1000;

} // namespace

SharedClients::SharedClients(EventLoop& loop, Kv& store, const Keys& keys, const InetAddress& vip,
                             std::vector<std::uint16_t> ports, Record record)
    : store_(store), prefix_(keys.vip_clients()), vip_(vip), ports_(std::move(ports)),
      record_(record), tickler_(loop, vip) {}

void SharedClients::update(bool held, bool has_quorum) {
  if (held != (role_ != Role::Following)) {
    role_ = held ? Role::Inheriting : Role::Following;
    next_at_ = rewrite_at_ = {};
    inherited_ = {};
    watch_.reset();
    held ? inherit() : tickler_.stop();
  }
  if (!has_quorum) next_at_ = {};
  if (busy_ || !has_quorum || monotonic_now() < next_at_) return;
  role_ == Role::Publishing ? publish() : read();
}

void SharedClients::read() {
  busy_ = true;
  watch_.reset();
  store_.get(keys_under(prefix_), kStoreLimit, [this](const RangeAnswer& answer) {
    busy_ = false;
    next_at_ = monotonic_now() + kStoreRetry;
    if (!answer.ok()) return;
    all_ = new_ = {};
    for (const KeyValue& one : answer.found) take(one);
    if (role_ == Role::Following) return follow(answer.revision + 1);
    inherit();
    role_ = Role::Publishing;
    next_at_ = {};
  });
}

void SharedClients::follow(Revision from) {
  next_at_ = monotonic_now() + kRereadPeriod;
  watch_ = store_.watch(keys_under(prefix_), from, kStoreLimit, [this](const WatchNews& news) {
    for (const KeyValue& change : news.changes) take(change);
    if (!news.ok()) next_at_ = monotonic_now() + kStoreRetry;
  });
}

void SharedClients::take(const KeyValue& one) {
  if (one.key == prefix_ + "all") all_ = read_client_list(vip_, one.value);
  if (one.key == prefix_ + "new") new_ = read_client_list(vip_, one.value);
}

void SharedClients::inherit() {
  const ClientList clients = without(joined(all_, new_), inherited_);
  if (clients.empty()) return;
  log::info("resetting {} recorded connections to the virtual IP, if they are still open",
            clients.size());
  tickler_.add(clients);
  inherited_ = joined(inherited_, clients);
}

void SharedClients::publish() {
  const Monotonic now = monotonic_now();
  // The caller's turns are not exact.
  next_at_ = now + kLook * 9 / 10;
  Result<ClientList> clients = connected_clients(vip_, ports_);
  if (!clients) return warn("could not list", clients.error().message);
  if (clients->size() > kMaxVipClients) {
    warn("could not store all", fmt::format("there are more than {}", kMaxVipClients));
    clients->resize(kMaxVipClients);
  }
  if (record_ == Record::AtSecondLook) {
    const ClientList arrived = without(*clients, std::exchange(last_seen_, *clients));
    *clients = without(*clients, arrived);
  }
  ClientList added = without(*clients, all_);
  const bool is_outdated = *clients != all_ || !new_.empty();
  const bool rewrites = (is_outdated && now >= rewrite_at_) || added.size() > kMostNewClients;
  if (!rewrites && without(added, new_).empty()) return;
  Transaction transaction;
  if (rewrites) {
    transaction.puts.push_back({prefix_ + "all", client_list_text(vip_, *clients), 0});
    all_ = *std::move(clients);
    added = {};
    rewrite_at_ = now + kRewritePeriod;
  }
  transaction.puts.push_back({prefix_ + "new", client_list_text(vip_, added), 0});
  new_ = std::move(added);
  busy_ = true;
  store_.commit(std::move(transaction), kStoreLimit, [this](const KvAnswer& answer) {
    busy_ = false;
    if (answer.ok()) return;
    if (answer.status != KvStatus::Unknown) warn("could not store", answer.message);
    // The contents of etcd are unknown now.
    all_ = new_ = {};
    rewrite_at_ = {};
    next_at_ = monotonic_now() + kStoreRetry;
  });
}

void SharedClients::warn(std::string_view what, std::string_view why) {
  if (warnings_.happened(monotonic_now()))
    log::warning("watchdog: {} the connections to the virtual IP: {}. After a takeover, clients "
                 "that wait for a reply need TCP keepalives",
                 what, why);
}

} // namespace weir::watchdog
