// Two releases with the same hand-over version must read each other's records.
#include <fmt/ranges.h>
#include <gtest/gtest.h>

#include <boost/core/demangle.hpp>
#include <map>
#include <source_location>
#include <sstream>

#include "budget/carried_budget.h"
#include "child/state/snapshot_record.h"
#include "common/base/io/files.h"
#include "test/support/paths.h"
#include "upgrade/child_upgrade.h"
#include "upgrade/generation.h"
#include "watchdog/carried_watchdog.h"

namespace weir::upgrade {
namespace {

using boost::mp11::mp_for_each;
using Schema = std::map<std::string, std::string>; // the members of each struct and enum

// Empty if no enumerator has that value.
template <auto Value> std::string enumerator() {
  const std::string_view function = std::source_location::current().function_name();
  std::string_view text = function.substr(function.find(" = ") + 3);
  text = text.substr(0, text.find_first_of(";]"));
  return text.starts_with('(') ? "" : std::string(text.substr(text.rfind(':') + 1));
}

template <typename T> std::string describe(Schema& schema) {
  namespace detail = record::detail;
  std::string members;
  if constexpr (detail::kIsVector<T> || detail::kIsOptional<T>) {
    return describe<typename T::value_type>(schema) + (detail::kIsVector<T> ? "*" : "?");
  } else if constexpr (detail::kIsTime<T> || detail::kIsDuration<T>) {
    return fmt::format("time{}/{}", T::period::num, T::period::den);
  } else if constexpr (std::is_same_v<T, std::string>) {
    return "text";
  } else if constexpr (std::is_arithmetic_v<T>) {
    return fmt::format("{}{}", std::is_integral_v<T> ? std::is_signed_v<T> ? 'i' : 'u' : 'f',
                       sizeof(T));
  } else if constexpr (std::is_enum_v<T>) {
    mp_for_each<boost::mp11::mp_iota_c<64>>([&](auto i) {
      const std::string name = enumerator<static_cast<T>(decltype(i)::value)>();
      if (!name.empty()) members += fmt::format(" {}={}", name, i());
    });
  } else if constexpr (boost::describe::has_describe_members<T>::value) {
    mp_for_each<boost::describe::describe_members<T, boost::describe::mod_any_access>>(
        [&](auto one) {
          using Type = std::remove_cvref_t<decltype(std::declval<T>().*one.pointer)>;
          members += fmt::format(" {}:{}", one.name, describe<Type>(schema));
        });
  } else {
    std::vector<std::string> parts;
    mp_for_each<boost::mp11::mp_iota<std::tuple_size<T>>>([&](auto i) {
      parts.push_back(describe<std::tuple_element_t<decltype(i)::value, T>>(schema));
    });
    return fmt::format("({})", fmt::join(parts, ","));
  }
  const std::string name = boost::core::demangle(typeid(T).name()).substr(std::size("weir::") - 1);
  schema[name] = members;
  return name;
}

TEST(HandOverRecords, change_only_by_new_members_at_their_ends) {
  Schema schema;
  describe<
      std::tuple<Generation, Report, LeaveOrder, SessionBatch, child::SessionSnapshot, child::Pin,
                 parser::Effect, watchdog::CarriedWatchdog, budget::CarriedBudget>>(schema);
  std::string current = fmt::format("{}\n", kHandOverVersion);
  for (const auto& [name, members] : schema) current += name + members + "\n";
  const std::string released = read_text(test::source_dir() + "/test/tables/hand_over.txt");

  std::istringstream lines(released);
  std::string line;
  const bool is_same_version = std::getline(lines, line) && line == kHandOverVersion;
  while (is_same_version && std::getline(lines, line)) {
    const std::string name = line.substr(0, line.find(' '));
    EXPECT_TRUE((name + schema[name] + " ").starts_with(line + " "))
        << "this has changed, so raise kHandOverVersion: " << line;
  }
  EXPECT_TRUE(current == released) << "write this to test/tables/hand_over.txt:\n" << current;
}

} // namespace
} // namespace weir::upgrade
