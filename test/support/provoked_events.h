// A closed server connection, a retry or a pin can hide a fault behind right answers (rule 53). So
// a test may cause only the events that test/tables/provoked_events.tsv declares for it.
#pragma once

#include <string>
#include <string_view>
#include <vector>

namespace weir::test {

// The counts in the last lines of pgweir's `log` that `table` does not declare for `test`, such as
// "closed.evicted=2". A test's name is SUITE.NAME, without the parts that a parameter adds.
std::vector<std::string> undeclared_events(std::string_view log, std::string_view table,
                                           const std::string& test);

// Declares the events of an action of the table, such as "@outage", for the current test.
void provoke(const std::string& action);

// The same for a statement that acts on other connections, such as ALTER ROLE, or that may pin its
// session. Whether the event occurs often depends on timing.
void provoke_by_statement(std::string_view sql);

// Prints all counts, and fails the current test if any is undeclared. Outside a test, the program's
// name is the test's.
void expect_declared_events(std::string_view log);

} // namespace weir::test
