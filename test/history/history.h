// What the clients of a history run did and saw.
//
// Each key has one writer, which writes the values 1, 2, 3 and so on. A write inserts its value
// into the key's two tables in one transaction. A read returns the highest value of each table, or
// 0 if the table is empty.
#pragma once

#include <array>
#include <cstdint>
#include <vector>

namespace weir::test::history {

using Micros = std::int64_t; // since the start of the run

// In place of a proxy's number: the client is connected to the primary.
inline constexpr int kDirect = -1;

enum class Action : std::uint8_t {
  Write,
  Read,
  Signal, // a notification or a lock showed that the write of the value has ended
};
enum class Outcome : std::uint8_t { Ok, Failed, Unknown };
enum class Role : std::uint8_t { Unknown, Primary, Standby }; // Unknown during a change of primary

struct Operation {
  Action action = Action::Read;
  Outcome outcome = Outcome::Ok;
  Role role = Role::Unknown; // of the node that served a read
  std::int8_t node = -1;
  int connection = 0; // unique in the run
  int proxy = kDirect;
  int key = 0;
  int value = 0;
  int second_value = 0; // a read's value of the second table; equals `value` if it read only one
  Micros invoked = 0;
  Micros completed = 0;
  const char* path = "";      // protocol and transaction form
  const char* statement = ""; // kind of SQL statement
};

struct History {
  // The operations of one connection are in the order in which it sent them.
  std::vector<Operation> operations;
  // For each key, the values in its two tables on the primary after the run.
  std::vector<std::array<std::vector<int>, 2>> final_rows;
};

} // namespace weir::test::history
