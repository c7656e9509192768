#include "watchdog/etcd_member/lead_transfer.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

namespace weir::watchdog {
namespace {

constexpr const char* kStatusPath = "/v3/maintenance/status";

} // namespace

void LeadTransfer::start(std::vector<Endpoint> members, std::function<void()> done) {
  drop_requests();
  members_ = std::move(members);
  done_ = std::move(done);
  deadline_ = monotonic_now() + kLimit;
  request(members_.at(0), kStatusPath, "{}", &LeadTransfer::query_others);
}

// etcd takes no writes while it waits for a successor, so the successor must be known to run.
void LeadTransfer::query_others(const EtcdAnswer& own) {
  if (own.leader == 0 || own.leader != own.member) return;
  own_id_ = own.member;
  for (std::size_t i = 1; i < members_.size(); ++i)
    request(members_[i], kStatusPath, "{}", &LeadTransfer::transfer_to);
}

void LeadTransfer::transfer_to(const EtcdAnswer& other) {
  if (other.leader != own_id_ || other.member == own_id_) return;
  drop_requests();
  request(members_.front(), "/v3/maintenance/transfer-leadership",
          fmt::format(R"({{"targetID":"{}"}})", other.member), nullptr);
}

// The attempt ends when an answer leaves no request open.
void LeadTransfer::request(const Endpoint& member, std::string path, std::string body,
                           Step on_success) {
  HttpRequest http{std::move(path), std::move(body)};
  http.limit =
      std::max(std::chrono::ceil<Milliseconds>(deadline_ - monotonic_now()), Milliseconds{1});
  ++open_requests_;
  http_.call(member, std::move(http), [this, round = round_, on_success](const HttpAnswer& reply) {
    if (round != round_) return;
    --open_requests_;
    const auto answer = read_answer(reply.status, reply.body);
    if (answer && on_success != nullptr) (this->*on_success)(*answer);
    if (open_requests_ == 0) std::exchange(done_, nullptr)();
  });
}

void LeadTransfer::drop_requests() {
  ++round_;
  open_requests_ = 0;
}

} // namespace weir::watchdog
