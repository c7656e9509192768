// The output of "pgweir doctor": one line for each result, and the count of problems.
#pragma once

#include <fmt/format.h>

#include <string>

#include "common/base/error.h"
#include "common/base/findings.h"

namespace weir::tools {

class DoctorReport {
public:
  void check(bool passed, const std::string& subject, const std::string& fix) {
    passed ? ok(subject) : problem(subject, fix);
  }
  void problem(const std::string& subject, const std::string& fix) {
    fmt::print("PROBLEM  {}\n         fix: {}\n", subject, fix);
    ++problems_;
  }
  // A critical finding is a problem, and any other a warning.
  void add(const findings::Finding& found) {
    const findings::Urgency urgency = findings::kList[static_cast<std::size_t>(found.kind)].urgency;
    urgency == findings::Urgency::Warning ? warn(found.cause, found.fix)
                                          : problem(found.cause, found.fix);
  }
  static void ok(const std::string& subject) { fmt::print("ok       {}\n", subject); }
  static void warn(const std::string& text) { fmt::print("warning  {}\n", text); }
  static void warn(const std::string& text, const std::string& fix) {
    warn(fmt::format("{}\n         fix: {}", text, fix));
  }
  // A query that pgweir also runs has failed. The checks that need its answer are left out.
  void query_failed(int node, const char* what, const Error& error) {
    problem(fmt::format("node {}: could not read {}: {}", node, what, error.message),
            "run that query on the server as the same role. The server's log has its text");
  }
  // A query that only doctor runs has failed.
  static void not_checked(int node, const char* what, const Error& error) {
    warn(fmt::format("node {}: could not check {}: {}", node, what, error.message));
  }
  int problems() const { return problems_; }
  // The last two lines. Returns the exit status.
  static int conclude(const std::string& verdict, int problems) {
    fmt::print("verdict: {}\nproblems: {}\n", verdict, problems);
    return problems > 0 ? 1 : 0;
  }

private:
  int problems_ = 0;
};

} // namespace weir::tools
