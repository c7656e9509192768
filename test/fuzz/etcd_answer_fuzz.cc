// Any bytes from etcd -> an answer whose numbers are in range, or an error that can be logged.
#include <algorithm>
#include <cstdint>
#include <cstdlib>
#include <string_view>

#include "common/etcd/etcd_answers.h"
#include "watchdog/etcd_member/member_plan.h"

namespace {

void require(bool condition) {
  if (!condition) std::abort();
}

template <typename T> void check_error(const weir::watchdog::EtcdResult<T>& result) {
  if (result) return;
  require(result.error().status != weir::watchdog::KvStatus::Ok &&
          result.error().message.size() < 500);
  require(std::ranges::all_of(result.error().message, [](char c) { return c >= ' ' && c <= '~'; }));
}

void check(const weir::watchdog::EtcdResult<weir::watchdog::EtcdAnswer>& answer) {
  check_error(answer);
  if (!answer) return;
  require(answer->revision >= 0 && answer->lease >= 0 && answer->ttl >= 0 &&
          answer->compacted >= 0);
  for (const auto& key : answer->keys) {
    require(key.created >= 0 && key.modified >= 0 && key.lease >= 0);
    require(weir::base64_decode(weir::base64_encode(key.value)) == key.value);
  }
}

} // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const std::string_view text(reinterpret_cast<const char*>(data), size);
  check(weir::watchdog::read_answer(200, text));
  check(weir::watchdog::read_answer(503, text));
  check(weir::watchdog::read_streamed(200, text));
  const auto members = weir::watchdog::read_peer_list(text);
  check_error(members);
  if (!members) return 0;
  for (const auto& member : *members) {
    if (const auto name = weir::watchdog::parse_member_name(member.name))
      require(name->machine >= 0 && name->token.founder >= 0);
  }
  return 0;
}
