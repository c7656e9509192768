// The protocol form of a batch that runs one SELECT to its end, and the reply that this leads to.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string_view>

#include "child/protocol/batch.h"

namespace weir::child {

class ReadShape {
public:
  enum class Form : std::uint8_t {
    Simple,   // Query
    Unnamed,  // Parse, Bind, perhaps Describe, Execute, Sync
    Prepared, // the same without Parse
  };
  static constexpr std::size_t kReadySize = 6; // of ReadyForQuery

  ReadShape() = default;
  explicit ReadShape(const Batch& batch);

  Form form() const { return form_; }
  bool is_described() const { return is_described_; } // the reply has a RowDescription
  // The command tag, if the bytes are the whole reply without any error, notice or ParameterStatus,
  // and end with that transaction status.
  std::optional<std::string_view> match_reply(Bytes bytes, char status) const;

private:
  std::string_view tags_before_rows() const;

  Form form_ = Form::Simple;
  bool is_described_ = true;
};

// The count at the end of a command tag such as "INSERT 0 5", or 0.
std::uint64_t rows_in_tag(std::string_view tag);

} // namespace weir::child
