// The filter keeps the same bytes whether they arrive whole or one by one.
#include <cstddef>
#include <cstdint>

#include "child/protocol/ignored_replies.h"
#include "child/state/hidden_commits.h"
#include "common/base/check.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  using weir::child::IgnoredReplies;
  const weir::Bytes bytes(reinterpret_cast<const std::byte*>(data), size);
  std::string whole;
  const bool is_usable = IgnoredReplies(2).filter(bytes, whole);
  IgnoredReplies replies(2);
  std::string pieces;
  std::size_t at = 0;
  while (at < size && replies.filter(bytes.subspan(at, 1), pieces)) ++at;
  WEIR_CHECK(is_usable == (at == size) && whole == pieces);

  // The other replies that end a transaction's part on a standby.
  const std::string_view text = weir::as_text(bytes);
  const auto hidden = weir::child::hidden_commits(text.substr(0, size / 2), text.substr(size / 2));
  WEIR_CHECK(!hidden || hidden->size() <= size + weir::child::kRecentTransactions);
  return 0;
}
