// Any status file yields node numbers in range, and a history that reads the same when rewritten.
#include <cstddef>
#include <cstdint>

#include "cluster/status_file.h"
#include "common/base/check.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  using namespace weir::cluster;
  const std::string_view text(reinterpret_cast<const char*>(data), size);
  std::vector<weir::config::BackendConfig> backends(3);
  for (std::size_t id = 0; id < backends.size(); ++id) {
    backends[id].hostname = "db" + std::to_string(id);
    backends[id].port = 5432;
  }
  for (const auto read : {detached_in, fenced_in, outdated_in}) {
    for (const int id : read(text, backends)) WEIR_CHECK(id >= 0 && id < 3);
  }
  may_describe(text, backends);
  WEIR_CHECK(drain_stamps_in(text, backends).size() <= backends.size());
  const std::string again = history_text(last_primary_in(text), pause_stamp_in(text));
  WEIR_CHECK(pause_stamp_in(again) == pause_stamp_in(text));
  WEIR_CHECK(last_primary_in(again).has_value() == last_primary_in(text).has_value());
  WEIR_CHECK(synchronous_in(synchronous_text(synchronous_in(text))) == synchronous_in(text));
  // The same bytes as the value in etcd, and as a server's setting.
  WEIR_CHECK(is_managed_list(list_text(set_in(text).names)));
  WEIR_CHECK(parse_synchronous_list(text).required >= 0);
  return 0;
}
