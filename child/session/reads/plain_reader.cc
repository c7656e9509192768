#include "child/session/reads/plain_reader.h"

#include <utility>

#include "child/session/routing/load_meter.h"
#include "child/session/statistics/message_log.h"
#include "child/session/statistics/statement_log.h"

namespace weir::child {
namespace {

lb::Target on_route(const ClientContext& client, const lb::Target& split) {
  if (client.standby_only) return lb::standby_route_target();
  return client.primary_only() && split.scope != lb::Scope::Primary ? lb::primary_route_target()
                                                                    : split;
}

} // namespace

bool PlainReader::is_ready() const {
  const bool is_first_try = !core_.attempt.resent() && !core_.attempt.overriding_reason();
  const auto needs_care = [this](const Backend& held) {
    const bool is_extra = client_.shares_connections() && held.node() != core_.attempt.node();
    return is_extra || held.status != 'I' || held.has_moved();
  };
  return core_.exchange.at_sync_point() && is_first_try &&
         core_.connections.find(needs_care) == nullptr;
}

bool PlainReader::route(Batch& batch) {
  if (std::exchange(mode_, Mode::Off) == Mode::Off || !is_ready()) return false;
  const FactsPtr* facts = statements_.resolve_single(batch);
  if (facts == nullptr) return false;
  client_.services.resolver.refresh();
  const Resolution& text = core_.parsing.resolve(*facts);
  if (text.action != Action::Read || !text.plain) return false;
  core_.attempt.set_target(on_route(client_, *text.plain));
  core_.attempt.set_read_key(LoadMeter::read_key(client_, *facts));
  core_.attempt.set_reads_tables(CausalReads::reads_tables(text));
  const lb::Visibility wanted = causal_.wanted(text);
  if (wanted.barrier_us != 0 && core_.attempt.is_read())
    causal_.plan_early_read(core_.attempt, batch);
  core_.attempt.set_behind(causal_.behind(wanted), wanted);
  core_.connections.custom_settings().add(text.resolved.code.custom());
  using enum CustomSettingUse::Reach;
  const bool stands_alone = client_.shares_connections() && core_.transaction.idle();
  const bool runs_code = text.effects.code_use != lb::CodeUse::None;
  core_.connections.custom_settings().on_batch(stands_alone && !runs_code ? Nothing
                                                                          : LaterRequests);
  read_.emplace(batch, text);
  mode_ = Mode::Routed;
  return true;
}

void PlainReader::before_send(Backend& backend) {
  effects_.on_exchange_start(backend, read().code_use());
  if (!read().is_repeatable()) writes_.expect_lock_wait(read().facts());
  mode_ = Mode::Sent;
}

void PlainReader::record(const Backend& backend) {
  const Batch& batch = read().batch();
  for (const BatchItem& item : batch.items) statements_.on_sent(item, true);
  report_statements(core_, batch, backend);
  meter_.on_sent(backend, batch);
}

bool PlainReader::take_reply(Backend& backend, Bytes bytes) {
  if (mode_ != Mode::Sent) return false;
  mode_ = Mode::Allowed;
  if (core_.exchange.discarding()) return false;
  if (core_.output.held() > 0 || core_.output.mid_message()) return false;
  const std::optional<std::string_view> tag = read().match_reply(bytes);
  if (!tag) return false;
  core_.exchange.drop_replies();
  forward(backend, bytes, *tag);
  return true;
}

void PlainReader::forward(Backend& backend, Bytes reply, std::string_view tag) {
  writes_.on_last_reply(backend);
  meter_.on_message('Z', reply.size());
  meter_.on_completed(tag);
  core_.output.write_soon(reply);
  client_.traffic.count(shmem::Traffic::Sent, reply.size());
  if (client_.may_log_traffic()) log_server_messages(client_, backend.node(), reply);
  if (!core_.names.nothing_pending()) core_.names.unnamed_succeeded(backend);
}

} // namespace weir::child
