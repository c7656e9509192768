// Generates requests along the axes on which a relay can go wrong: the sizes of results, values
// and statements, the types and formats of parameters, encodings and date styles.
#pragma once

#include <cstdint>
#include <random>
#include <string>
#include <vector>

#include "test/support/raw_client.h"

namespace weir::test {

// What a client sends before it waits, and the messages that end its wait.
struct Turn {
  std::string bytes;
  char awaited = 'Z';
  int count = 1;
};

struct SizedRequest {
  std::string description;
  std::vector<Turn> turns; // the session is outside a transaction afterwards
};

class SizedRequests {
public:
  // The requests write to this table.
  static constexpr const char* kSchema = "CREATE TABLE IF NOT EXISTS sized (id int, body text)";
  static constexpr std::size_t kLargest = 5'000'000;
  static std::size_t kinds();

  // `server` supplies the binary form of the values.
  SizedRequests(std::uint64_t seed, RawClient& server);

  // `size` is about that of the request's largest part, in bytes.
  SizedRequest make(std::size_t kind, std::size_t size);
  // Most sizes are close to that of some buffer.
  SizedRequest next();

  struct TypedValue {
    std::string type;
    std::string text;
    std::string binary{};
    int oid = 0;
  };

private:
  std::mt19937_64 random_;
  std::vector<TypedValue> values_;
};

} // namespace weir::test
