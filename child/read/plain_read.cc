#include "child/read/plain_read.h"

#include "child/protocol/statement_registry.h"
#include "common/wire/frame.h"

namespace weir::child {
namespace {

PlainRead::Form form_of(const Batch& batch) {
  using enum PlainRead::Form;
  if (!batch.extended()) return Simple;
  return batch.items.front().parses() ? Unnamed : Prepared;
}

std::string_view tags_before_rows(PlainRead::Form form, bool is_described) {
  switch (form) {
  case PlainRead::Form::Simple: return "T";
  case PlainRead::Form::Unnamed: return is_described ? "12T" : "12";
  case PlainRead::Form::Prepared: return is_described ? "2T" : "2";
  }
  return {};
}

// Any other reason for the primary may stand for a side effect.
bool suits_standby(const lb::Target& target) {
  return target.scope != lb::Scope::Primary || target.reason == lb::Reason::LoadBalanceOff;
}

} // namespace

PlainRead::PlainRead(Batch& batch, const Resolution& text)
    : batch_(&batch), form_(form_of(batch)),
      is_described_(form_ == Form::Simple ||
                    batch.items[batch.items.size() - 3].what == Sent::DescribePortal),
      is_repeatable_(text.plain && suits_standby(*text.plain)),
      calls_user_functions_(text.resolved.user_functions) {}

bool PlainRead::can_run_on(const ServerStatements& server) const {
  if (form_ != Form::Prepared) return true;
  const BatchItem& bind = batch_->items.front();
  const auto there = server.shared.find(bind.shared_number());
  if (there == server.shared.end() || !server.unusable.empty()) return false;
  const ResultShape known = bind.statement->shape;
  // The client's first RowDescription must be recorded, which only the normal path does.
  if (known == 0) return !is_described_;
  return is_described_ || known == there->second.shape;
}

void PlainRead::append_messages(ServerStatements& server, std::string& out) const {
  Bytes rest = batch_->bytes;
  if (form_ == Form::Prepared) {
    const BatchItem& bind = batch_->items.front();
    server.shared.find(bind.shared_number())->second.used = ++server.shared_uses;
    encode_renamed(out, batch_->message(bind), bind.statement->shared->server_name);
    rest = rest.subspan(bind.size);
  }
  out.append(as_text(rest));
}

std::optional<std::string_view> PlainRead::match_reply(Bytes bytes) const {
  constexpr std::string_view kIdleReady("Z\0\0\0\5I", 6);
  constexpr std::size_t kTagAndLength = 5;
  if (!as_text(bytes).ends_with(kIdleReady)) return std::nullopt;
  std::string_view expected = tags_before_rows(form_, is_described_);
  for (Bytes rest = bytes.first(bytes.size() - kIdleReady.size()); !rest.empty();) {
    const wire::FrameHeader header = wire::peek_frame(wire::Direction::FromServer, rest);
    if (header.status != wire::FrameStatus::Ok || header.total() > rest.size()) break;
    if (!expected.empty()) {
      if (header.tag != expected.front()) break;
      expected.remove_prefix(1);
    } else if (header.tag == 'C' && header.total() == rest.size() && rest.size() > kTagAndLength) {
      return as_text(rest.subspan(kTagAndLength, rest.size() - kTagAndLength - 1));
    } else if (header.tag != 'D') {
      break;
    }
    rest = rest.subspan(header.total());
  }
  return std::nullopt;
}

} // namespace weir::child
