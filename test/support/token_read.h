// One statement that returns its client's token. Its values decide whether it is slow, has a large
// reply or fails, so pgweir cannot tell these cases apart beforehand.
#pragma once

#include <fmt/format.h>

#include <cstdint>
#include <string>
#include <vector>

#include "test/support/raw_client.h"

namespace weir::test {

struct TokenRead {
  enum class Form : std::uint8_t { Simple, Unnamed, Prepared };

  std::string token;
  int sleep_ms = 0;
  int padding = 0; // bytes
  int divisor = 1; // 0 fails with 22012

  // Send this once before the form Prepared.
  static std::string prepare() {
    return msg::parse("token", parameterized()) + msg::describe('S', "token") + msg::sync();
  }
  std::string messages(Form form) const {
    if (form == Form::Simple)
      return msg::query(fmt::format(kText, "'" + token + "'", padding, sleep_ms, divisor));
    const std::string run = msg::bind(
        "", form == Form::Prepared ? "token" : "",
        {token, std::to_string(padding), std::to_string(sleep_ms), std::to_string(divisor)});
    const std::string end = msg::execute("") + msg::sync();
    if (form == Form::Prepared) return run + end;
    return msg::parse("", parameterized()) + run + msg::describe('P', "") + end;
  }
  // The token in the only row, "E:" and the SQLSTATE, or the outline of any other reply.
  static std::string outcome(const std::vector<Message>& reply) {
    std::vector<std::string> found;
    for (const Message& message : reply) {
      if (message.tag == 'E') return "E:" + message.field('C');
      if (message.tag == 'D') found.push_back(message.values().at(0).value_or("null"));
    }
    return found.size() == 1 && reply.back().tag == 'Z' ? found.front() : outline(reply);
  }

private:
  static constexpr const char* kText =
      "SELECT {}::text, repeat('x', {}), pg_sleep({} / 1000.0), 1 / {}";
  static std::string parameterized() { return fmt::format(kText, "$1", "$2", "$3", "$4"); }
};

} // namespace weir::test
