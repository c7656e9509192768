#include "monitor/statements_api.h"

#include <boost/json.hpp>

#include "common/admin/statement_advice.h"

namespace weir::monitor {
namespace {

namespace json = boost::json;
using admin::Advice;
using shmem::StatementSum;

constexpr std::size_t kTopStatements = 10;

std::string_view topic_name(Advice::Topic topic) {
  switch (topic) {
  case Advice::Topic::Movable: return "movable";
  case Advice::Topic::Unmovable: return "unmovable";
  case Advice::Topic::Pin: break;
  }
  return "pin";
}

// The fields that both lists have.
json::object statement_fields(const admin::StatementSummary& one, bool with_text) {
  return {{"database", one.database},
          {"user", one.user},
          {"fingerprint", one.fingerprint},
          {"text", with_text ? json::value(one.text) : json::value(nullptr)},
          {"calls", one.totals[StatementSum::Calls]},
          {"primary_seconds", one.milliseconds(StatementSum::PrimaryTime) / 1000},
          {"pins", one.totals[StatementSum::Pins]}};
}

json::object top_statement(const admin::StatementSummary& one, bool with_text) {
  json::object out = statement_fields(one, with_text);
  out["total_seconds"] = one.milliseconds(StatementSum::Time) / 1000;
  out["mean_seconds"] = one.mean_milliseconds() / 1000;
  out["p99_seconds"] = one.p99_milliseconds() / 1000;
  out["wait_seconds"] = one.milliseconds(StatementSum::Wait) / 1000;
  out["rows"] = one.totals[StatementSum::Rows];
  out["bytes"] = one.totals[StatementSum::Bytes];
  out["errors"] = one.totals[StatementSum::Errors];
  out["cache_hits"] = one.totals[StatementSum::CachedCalls];
  out["standby_ratio"] = one.standby_percent() / 100;
  out["primary_reason"] = nullptr;
  if (!one.reason.name.empty()) out["primary_reason"] = one.reason.name;
  return out;
}

json::object advice_object(const Advice& advice, bool with_text) {
  json::object out = statement_fields(*advice.statement, with_text);
  out["topic"] = topic_name(advice.topic);
  out["primary_load_ratio"] = advice.primary_percent / 100;
  out["reason"] = advice.reason;
  out["cause"] = advice.cause;
  out["fix"] = advice.fix;
  return out;
}

json::array gain_objects(const std::vector<admin::UserGain>& users) {
  constexpr std::size_t kMaxUsers = 100;
  const auto seconds = [](std::uint64_t time) { return static_cast<double>(time) / 1e6; };
  json::array out;
  for (const admin::UserGain& one : std::span(users).first(std::min(users.size(), kMaxUsers))) {
    const std::string_view reason = one.main_reason();
    out.push_back(
        json::object{{"database", one.database},
                     {"user", one.user},
                     {"calls", one.totals[StatementSum::Calls]},
                     {"primary_seconds", seconds(one.primary_time())},
                     {"standby_seconds", seconds(one.standby_time())},
                     {"standby_time_ratio", one.standby_ratio()},
                     {"movable_seconds", seconds(one.movable_time())},
                     {"max_saving_ratio", one.max_saving_ratio()},
                     {"own_seconds", seconds(one.own_time())},
                     {"wait_seconds", seconds(one.totals[StatementSum::Wait])},
                     {"primary_reason",
                      reason.empty() ? json::value(nullptr) : json::value(std::string(reason))}});
  }
  return out;
}

} // namespace

json::object statements_api(const admin::StatementReport& report, const config::Config& config) {
  const bool with_text = config.http_statement_text;
  json::array top;
  for (const admin::StatementSummary& one : report.statements) {
    if (!one.fingerprint.empty() && top.size() < kTopStatements)
      top.push_back(top_statement(one, with_text));
  }
  json::array advice;
  for (const Advice& one :
       admin::advise(report, with_text ? admin::ObjectNames::Shown : admin::ObjectNames::Hidden))
    advice.push_back(advice_object(one, with_text));
  return {{"tracked", config.track_statements},  {"text_shown", with_text},
          {"since_epoch_seconds", report.since}, {"top", std::move(top)},
          {"advice", std::move(advice)},         {"gain", gain_objects(report.users)}};
}

} // namespace weir::monitor
