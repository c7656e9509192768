// What a server answers to a prelude means the same whole and byte by byte.
#include <cstddef>
#include <cstdint>

#include "child/protocol/prelude.h"
#include "common/base/check.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  using weir::child::PreludeAnswers;
  const weir::Bytes bytes(reinterpret_cast<const std::byte*>(data), size);
  weir::child::ReportedParameters parameters;
  const PreludeAnswers::Step whole = PreludeAnswers().read(bytes, parameters);
  PreludeAnswers answers;
  PreludeAnswers::Step sum;
  for (std::size_t end = 0; end <= size && sum.outcome == PreludeAnswers::Outcome::Pending; ++end) {
    const PreludeAnswers::Step step = answers.read(bytes.first(end).subspan(sum.taken), parameters);
    sum = {step.outcome, sum.taken + step.taken};
  }
  WEIR_CHECK(whole.taken <= size && sum.outcome == whole.outcome && sum.taken == whole.taken);
  return 0;
}
