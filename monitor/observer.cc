#include "monitor/observer.h"

#include "common/base/log.h"
#include "common/base/utf8.h"
#include "common/security/reload_channel.h"

namespace weir::monitor {

Observer::Observer(const process::RoleContext& context)
    : context_(context), reader_(*context.mapping, *context.ledger),
      etcd_certificates_(
          security::etcd_certificate_expiries(*context.config, epoch_seconds(wall_now()))) {
  read_certificates();
}

void Observer::read_certificates() {
  auto inputs = context_.reloads->accepted_inputs();
  if (!inputs)
    return log::error("could not read the certificates' expiry dates: {}",
                      inputs.error().one_line());
  certificates_ = security::certificate_expiries(*context_.config, *context_.security, *inputs,
                                                 epoch_seconds(wall_now()));
  std::ranges::copy(etcd_certificates_, std::back_inserter(certificates_));
  for (security::CertificateExpiry& one : certificates_) one.file = valid_utf8(one.file);
}

void Observer::tick() {
  Snapshot now = reader_.read_cluster(*context_.config);
  now.waiting_clients = waiting_clients_ = reader_.count_waiting_clients();
  history_.record(std::move(now));
}

Snapshot Observer::summary() {
  Snapshot now = reader_.read_cluster(*context_.config);
  now.waiting_clients = waiting_clients_;
  return completed(std::move(now));
}

Snapshot Observer::details() {
  Snapshot now = reader_.read_all(*context_.config);
  if (!context_.config->http_statement_text) {
    for (NodeState& node : now.nodes) node.lock_queue.statement = {};
  }
  return completed(std::move(now));
}

Snapshot Observer::completed(Snapshot now) const {
  now.certificates.insert(now.certificates.begin(), certificates_.begin(), certificates_.end());
  history_.add_to(now);
  return now;
}

} // namespace weir::monitor
