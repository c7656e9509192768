// The schemas of a catalog fact as 64-bit words. catalog_facts.cc describes the format. Pure.
#pragma once

#include <cstddef>
#include <cstdint>
#include <list>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "common/shmem/views/catalog_view.h"

namespace weir::shmem {

// Appends bytes to a vector of words and pads at the end.
class WordWriter {
public:
  explicit WordWriter(std::vector<std::uint64_t>& words) : words_(words) {}
  void byte(std::size_t value) {
    if (used_ == 0) words_.push_back(0);
    words_.back() |= std::uint64_t{static_cast<unsigned char>(value)} << (8 * used_);
    used_ = (used_ + 1) % 8;
  }
  void number(std::size_t value) {
    byte(value & 0xff);
    byte(value >> 8);
  }
  void text(std::string_view text) {
    for (const char c : text) byte(static_cast<unsigned char>(c));
  }

private:
  std::vector<std::uint64_t>& words_;
  unsigned used_ = 0;
};

// If there are many schemas, replaces the equal facts of several by one that lists them.
class MergedSchemas {
public:
  // The texts of `schemas` must outlive it.
  explicit MergedSchemas(std::span<const SchemaFact> schemas);

  std::span<const SchemaFact> schemas() const { return merged_; }
  // There are at most that many, and no text is too long for append_schemas().
  bool fits(std::size_t max_schemas) const;

private:
  std::vector<SchemaFact> merged_;
  std::list<std::string> lists_; // `merged_` points into them
};

void append_schemas(std::vector<std::uint64_t>& image, std::span<const SchemaFact> schemas);
// The value part of a verified slot. The views point into `words`.
std::optional<std::vector<SchemaFact>> read_schemas(std::span<const std::uint64_t> words);

} // namespace weir::shmem
