#include "test/session/judged_client.h"

#include <fmt/format.h>

namespace weir::test {

JudgedClient::JudgedClient(Stage& stage, model::Writes& writes, const Excuses& excuses)
    : excuses_(excuses),
      client_(stage, {{kModelParameter, model::parameter_value(kModelParameter, kLoginSetting)}}),
      model_(kLoginSetting, writes) {
  if (client_.is_logged_in()) return;
  const std::vector<Message>& errors = client_.login_errors();
  if (errors.size() != 1 || !client_.is_closed())
    wrong_ = fmt::format("the login has neither succeeded nor failed: {}", outline(errors));
  else
    on_end(fmt::format("the login failed: {} {}", errors[0].field('C'), errors[0].field('M')));
}

void JudgedClient::run(const Exchange& exchange) {
  expect_silence();
  if (!works()) return;
  for (const model::Request& request : exchange.requests) model_.expect(request);
  client_.send(exchange.bytes);
  std::string continues_at = exchange.continues_at;
  while (works() && model_.pending() > 0) {
    const std::optional<Message> reply = client_.read();
    if (!reply && client_.is_closed()) return on_end("the connection was closed");
    if (!reply) return void(wrong_ = "a request has no ending");
    judge(*reply);
    if (continues_at.find(reply->tag) == std::string::npos) continue;
    continues_at.clear();
    client_.send(exchange.rest);
  }
}

void JudgedClient::expect_silence() {
  while (works()) {
    const std::optional<Message> message = client_.poll();
    if (!message) break;
    judge(*message);
  }
  if (works() && client_.is_closed()) on_end("the idle connection was closed");
}

void JudgedClient::judge(const Message& reply) {
  const std::string shown = outline({reply});
  transcript_ += shown + ' ';
  const std::string text = reply.tag == 'E' ? reply.field('M') : "";
  if (reply.tag == 'E' && reply.field('S') == "FATAL") {
    if (client_.read() || !client_.is_closed()) wrong_ = "the connection goes on after FATAL";
    return on_end(fmt::format("FATAL {} {}", shown, text));
  }
  if (const auto expected = model_.check(reply, {excuses_.cancel, excuses_.loss}))
    wrong_ = fmt::format("expected {}, got {} {}", *expected, shown, text);
}

void JudgedClient::on_end(const std::string& how) {
  has_ended_ = true;
  model_.abandon();
  if (!excuses_.loss && wrong_.empty()) wrong_ = how;
}

} // namespace weir::test
