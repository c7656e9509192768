#include "test/history/report.h"

#include <algorithm>
#include <string_view>

#include "test/history/client.h"

namespace weir::test::history {
namespace {

struct Share {
  int reads = 0;
  int on_standbys = 0;

  void add(const Operation& read) {
    ++reads;
    if (read.role == Role::Standby) ++on_standbys;
  }
  double fraction() const { return reads == 0 ? 0 : static_cast<double>(on_standbys) / reads; }
};

// Only a read that succeeded outside a change of primary has a role.
bool could_use_standby(const Operation& op) {
  const std::string_view path = op.path;
  return op.role != Role::Unknown && op.proxy != kDirect && path != kPrimaryHintPath &&
         path != kHeldLockPath;
}

double seconds(Micros time) {
  return static_cast<double>(time) / 1e6;
}

std::string kind_of(const Operation& op) {
  static constexpr const char* kActions[] = {"write", "read", "signal"};
  static constexpr const char* kOutcomes[] = {"ok", "failed", "unknown"};
  return std::string(kActions[static_cast<int>(op.action)]) + " " +
         kOutcomes[static_cast<int>(op.outcome)];
}

std::string line_of(const char* label, const Operation* op) {
  static constexpr const char* kRoles[] = {"role unknown", "primary", "standby"};
  if (op == nullptr) return "";
  std::string text =
      fmt::format("  {:9}{:.6f}-{:.6f} connection {} ({}) {} key {} = {} [{}, {}]", label,
                  seconds(op->invoked), seconds(op->completed), op->connection,
                  op->proxy == kDirect ? "direct" : fmt::format("proxy {}", op->proxy),
                  kind_of(*op), op->key, op->value, op->path, op->statement);
  if (op->node >= 0) {
    text += fmt::format(", second table {}, node {} ({})", op->second_value, int{op->node},
                        kRoles[static_cast<int>(op->role)]);
  }
  return text + "\n";
}

std::string excerpt(const Recording& recording, const Anomaly& anomaly) {
  std::string text =
      fmt::format("{}: key {}, value {}\n", name_of(anomaly.kind), anomaly.key, anomaly.value);
  const Operation* write = nullptr;
  const Operation* previous = nullptr;
  for (const Operation& op : recording.history.operations) {
    if (op.action == Action::Write && op.key == anomaly.key && op.value == anomaly.value)
      write = &op;
    if (&op + 1 == anomaly.operation && op.connection == anomaly.operation->connection)
      previous = &op;
  }
  if (anomaly.operation == nullptr) return text;
  const auto& events = recording.events;
  const auto end = std::partition_point(events.begin(), events.end(), [&](const Event& event) {
    return event.begun < anomaly.operation->completed;
  });
  for (auto event = end - std::min<std::ptrdiff_t>(3, end - events.begin()); event != end; ++event)
    text += fmt::format("  {:9}{:.6f}-{:.6f} {}\n", "fault", seconds(event->begun),
                        seconds(event->ended), event->text);
  return text + line_of("write", write) +
         line_of("evidence", anomaly.evidence != write ? anomaly.evidence : nullptr) +
         line_of("previous", previous != anomaly.evidence ? previous : nullptr) +
         line_of("anomaly", anomaly.operation);
}

} // namespace

double standby_share(const History& history) {
  Share share;
  for (const Operation& op : history.operations) {
    if (could_use_standby(op)) share.add(op);
  }
  return share.fraction();
}

std::string summary(const Recording& recording, const Verdict& verdict) {
  std::map<std::string, int> totals;
  std::map<std::string_view, Share> paths;
  for (const Operation& op : recording.history.operations) {
    ++totals[kind_of(op)];
    if (could_use_standby(op)) paths[op.path].add(op);
  }
  for (const Anomaly& anomaly : verdict.anomalies) ++totals["anomaly " + name_of(anomaly.kind)];
  for (const Event& event : recording.events) {
    const std::string verb = event.text.substr(0, event.text.find(' '));
    if (verb != "node") ++totals["fault " + verb];
  }
  std::string text = fmt::format("{} anomalies, {} commits early on a standby\n",
                                 verdict.anomalies.size(), verdict.early_on_standby);
  for (const auto& [kind, count] : totals) text += fmt::format("{:9} {}\n", count, kind);
  for (const auto& [error, count] : recording.errors)
    text += fmt::format("{:9} error {}\n", count, error);
  text += fmt::format("{:9} pipelined\n{:9} cache hits\n", recording.counts.pipelined,
                      recording.counts.cache_hits);
  text += fmt::format("reads on standbys: {:.0f} %\n", 100 * standby_share(recording.history));
  for (const auto& [path, share] : paths)
    text += fmt::format("{:7.0f} % of {} {}\n", 100 * share.fraction(), share.reads, path);
  return text;
}

std::string describe_anomalies(const Recording& recording, const Verdict& verdict) {
  constexpr int kShownOfEachKind = 5;
  std::string text =
      fmt::format("Times are seconds since Unix time {:.6f}.\n",
                  seconds(recording.start.time_since_epoch() / std::chrono::microseconds(1)));
  std::map<AnomalyKind, int> shown;
  for (const Anomaly& anomaly : verdict.anomalies) {
    if (++shown[anomaly.kind] <= kShownOfEachKind) text += excerpt(recording, anomaly);
  }
  return text;
}

std::string unexpected_errors(const Recording& recording) {
  // A lost connection or transaction, a failed transaction, a server that stops or starts, and a
  // direct write to a former primary.
  static constexpr std::string_view kExpected[] = {"08",  "40001", "25P02",
                                                   "57P", "25006", kStatementLost};
  std::string text;
  for (const auto& error : recording.errors) {
    const auto matches = [&](std::string_view code) { return error.first.starts_with(code); };
    if (std::none_of(std::begin(kExpected), std::end(kExpected), matches))
      text += fmt::format("{} times: {}\n", error.second, error.first);
  }
  return text;
}

} // namespace weir::test::history
