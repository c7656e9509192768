// Chooses the label under which each database's counters are exported. Pure.
//
// The number of labels is limited. When all are taken, a new database gets the label of the one
// that has been without connections for the longest time, which is usually a dropped one. That
// database is not exported until it is used again. If all are in use, the new database is added to
// a shared label and stays there, so that no exported counter ever decreases.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>

namespace weir::monitor {

class DatabaseLabels {
public:
  static constexpr std::size_t kMaxLabels = 100;
  static constexpr std::string_view kOther = "(other)";

  struct Use {
    std::uint64_t logins = 0; // since the start; shows clients that came and went between updates
    bool connected = false;   // it has a client or a server connection
  };
  using Uses = std::map<std::string, Use, std::less<>>;

  // `uses` has every database with counters.
  void update(const Uses& uses);
  // As of the last update(). Nothing if the database is not exported.
  std::optional<std::string> label_of(std::string_view database) const;

private:
  enum class Label : std::uint8_t { None, Own, Other };
  struct Database {
    Label label = Label::None;
    std::uint64_t logins = 0;
    std::uint64_t used_in = 0; // the last update that found it in use
  };

  Label take_label();

  std::map<std::string, Database, std::less<>> databases_;
  std::size_t own_labels_ = 0;
  std::uint64_t updates_ = 0;
};

} // namespace weir::monitor
