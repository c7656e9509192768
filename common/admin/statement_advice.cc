#include "common/admin/statement_advice.h"

#include <fmt/format.h>

#include <algorithm>
#include <functional>
#include <tuple>
#include <utility>

#include "common/admin/pins.h"

namespace weir::admin {
namespace {

using ObstacleKind = shmem::Obstacle::Kind;
using Topic = Advice::Topic;
using shmem::StatementSum;

constexpr std::string_view kTuneIt =
    "It must run on the primary. Run it less often, or make it faster.";

// Under these conditions, the change that follows them does not affect a result.
constexpr std::string_view kIfStable =
    "If it only reads, sets no parameter, takes no locks and returns the same throughout a statement";
constexpr std::string_view kIfStateless =
    "If it sets no parameter, even locally, and leaves nothing in the session";

constexpr std::string_view kSetItDirectly =
    "Set the parameter in a statement of its own, with SET or SELECT set_config().";

struct ReasonAdvice {
  std::string_view reason;
  Topic topic;
  std::string_view cause;
  std::string_view fix;
  bool is_tunable = false;
};
constexpr ReasonAdvice kReasonAdvice[] = {
#define TUNABLE(reason, cause, fix) {#reason, Topic::Movable, cause, fix, true},
#define MOVABLE(reason, cause, fix) {#reason, Topic::Movable, cause, fix},
#define UNMOVABLE(reason, cause) {#reason, Topic::Unmovable, cause, kTuneIt},
#include "common/admin/advice.def"
#undef TUNABLE
#undef MOVABLE
#undef UNMOVABLE
};

// The words for an obstacle in a sentence.
class ObstacleWords {
public:
  ObstacleWords(const shmem::Obstacle& obstacle, ObjectNames names)
      : obstacle_(obstacle), names_(names) {}

  // What the statement itself names.
  std::string object() const { return shown(obstacle_.object.view()); }
  bool has_via() const { return !obstacle_.via.view().empty(); }
  std::string via() const { return shown(obstacle_.via.view()); }
  // "function f", or "relation v, which uses function f".
  std::string path() const {
    return has_via() ? fmt::format("{}, which uses {}", object(), via()) : object();
  }
  bool via_is_function() const { return obstacle_.via.view().starts_with(kFunction); }
  // Built-in functions have no schema.
  bool via_is_user_function() const {
    const std::string_view via = obstacle_.via.view();
    return via.starts_with(kFunction) && via.find('.') != std::string_view::npos;
  }
  // The user's function that is the cause.
  std::string function() const {
    const std::string_view name =
        (via_is_user_function() ? obstacle_.via : obstacle_.object).view();
    const bool named = names_ == ObjectNames::Shown && name.starts_with(kFunction);
    return named ? std::string(name) : "the function";
  }

private:
  static constexpr std::string_view kFunction = "function ";

  // Without its name, "function f" is "a function".
  std::string shown(std::string_view object) const {
    if (object.empty()) return "an object";
    if (names_ == ObjectNames::Shown) return std::string(object);
    const std::string_view kind = object.substr(0, object.find(' '));
    return fmt::format("{} {}", kind == "operator" ? "an" : "a", kind);
  }

  const shmem::Obstacle& obstacle_;
  ObjectNames names_;
};

// pgweir analyzes SQL and PL/pgSQL whatever their volatility. STABLE decides for C and for bodies
// that the parser rejects, and together with session_safe_function_list for any function.
void advise_on_code(ObstacleKind kind, const ObstacleWords& words, Advice& advice) {
  const std::string function = words.function();
  switch (kind) {
  case ObstacleKind::Writes:
    advice.topic = Topic::Unmovable;
    advice.cause = fmt::format("It uses {}, which modifies data.", words.object());
    advice.fix = "Move the write into a separate statement, so that the rest can run on a standby.";
    return;
  case ObstacleKind::ForeignCode:
    advice.cause =
        fmt::format("It uses {}. pgweir cannot analyze that function's language.", words.path());
    advice.fix = fmt::format(
        "{}, declare {} STABLE. Unless it is written in C, also list it in session_safe_function_list.",
        kIfStable, function);
    return;
  case ObstacleKind::DynamicSql:
    advice.cause =
        fmt::format("It uses {}. pgweir cannot analyze that function's dynamic SQL.", words.path());
    advice.fix = fmt::format("{}, declare {} STABLE and list it in session_safe_function_list.",
                             kIfStable, function);
    return;
  case ObstacleKind::SetsParameter:
    advice.cause = fmt::format("It uses {}. That code sets a parameter.", words.path());
    advice.fix = kSetItDirectly;
    return;
  case ObstacleKind::FoldsSetting: return;
  case ObstacleKind::Other: break;
  }
  if (words.has_via() && !words.via_is_user_function()) {
    advice.cause = fmt::format("It uses {}, which needs the primary.", words.path());
    advice.fix = fmt::format("Avoid that use of {}.", words.via());
    if (!words.via_is_function())
      advice.fix +=
          " If it is an unlogged table, ALTER TABLE ... SET LOGGED makes it available on standbys.";
    return;
  }
  advice.cause = fmt::format(
      "It uses {}. That function may write or lock, as far as pgweir can tell.", words.path());
  advice.fix = fmt::format(
      "{}, declare {} STABLE. If that is not enough, also list it in session_safe_function_list.",
      kIfStable, function);
}

bool has_unknown_code(const StatementSummary& one) {
  return one.obstacle.kind == ObstacleKind::DynamicSql ||
         one.obstacle.kind == ObstacleKind::ForeignCode;
}

// The reasons that lead to AfterPrimaryRead.
bool is_primary_read(const StatementSummary& one) {
  static constexpr std::string_view kReasons[] = {"NowInBlock",       "NodeSetting",
                                                  "SystemCatalog",    "NotPlainRelation",
                                                  "VolatileFunction", "Cursor"};
  return std::ranges::count(kReasons, one.reason.name) > 0;
}

// The most frequent suspect among the statements of the same database and user.
const StatementSummary* find_culprit(const StatementReport& report, const StatementSummary& victim,
                                     bool (*is_suspect)(const StatementSummary&)) {
  const StatementSummary* found = nullptr;
  for (const StatementSummary& one : report.statements) {
    if (!is_suspect(one) || one.database != victim.database || one.user != victim.user) continue;
    if (found == nullptr || one.totals[StatementSum::Calls] > found->totals[StatementSum::Calls])
      found = &one;
  }
  return found;
}

void blame_unknown_code(const StatementSummary& culprit, ObjectNames names, Advice& advice) {
  const ObstacleWords words(culprit.obstacle, names);
  advice.cause = fmt::format(
      "Earlier, the session ran code whose effects on the session are unknown, probably {}.",
      words.path());
  advice.fix =
      fmt::format("{}, list {} in session_safe_function_list.", kIfStateless, words.function());
}

Advice primary_advice(const StatementReport& report, const StatementSummary& statement,
                      ObjectNames names) {
  Advice advice{.statement = &statement, .reason = statement.reason.name};
  const auto* known = std::ranges::find(kReasonAdvice, advice.reason, &ReasonAdvice::reason);
  if (known == std::end(kReasonAdvice)) {
    advice.topic = Topic::Unmovable;
    advice.cause = statement.reason.text;
    advice.fix = kTuneIt;
    return advice;
  }
  const ObstacleWords words(statement.obstacle, names);
  advice.topic = known->topic;
  advice.is_tunable = known->is_tunable;
  advice.cause = fmt::format(fmt::runtime(known->cause), fmt::arg("object", words.object()));
  advice.fix = known->fix;
  if (advice.reason == "UserFunction" || words.has_via())
    advise_on_code(statement.obstacle.kind, words, advice);
  if (const auto* culprit = advice.reason == "OpaqueState"
                                ? find_culprit(report, statement, has_unknown_code)
                                : nullptr)
    blame_unknown_code(*culprit, names, advice);
  if (const auto* culprit = advice.reason == "AfterPrimaryRead"
                                ? find_culprit(report, statement, is_primary_read)
                                : nullptr)
    advice.cause += fmt::format(" That is probably statement {} ({}).", culprit->fingerprint,
                                culprit->reason.name);
  return advice;
}

std::pair<std::string, std::string> pin_cause_and_fix(Pin pin, const ObstacleWords& words,
                                                      bool has_object) {
  const std::string code = has_object ? "It uses " + words.path() + ". That code" : "It";
  switch (pin) {
  case Pin::Temporary:
    return {code + " creates a temporary object.",
            "Create the table with ON COMMIT DROP, or drop it after use."};
  case Pin::Locks:
    return {code + " takes a session-level advisory lock.",
            "Use pg_advisory_xact_lock() inside a transaction."};
  case Pin::HoldCursor:
  case Pin::Cursor:
    return {code + " leaves a cursor open.",
            "Declare the cursor without HOLD inside a transaction, or close it sooner."};
  case Pin::Listen: return {code + " listens for notifications.", "Set shared_listen = on."};
  case Pin::Prepared:
    return {code + " prepares a statement that cannot be prepared again on another connection.",
            "Use the driver's prepared statements, or run DEALLOCATE after use."};
  case Pin::Sequences:
    return {"It calls nextval(), and currval() or lastval() may follow.",
            "Use INSERT ... RETURNING to get generated values."};
  case Pin::UnclearNames:
    return {
        code + " runs SQL that pgweir cannot analyze, which may set parameters.",
        fmt::format(
            "Build dynamic SQL with format(), %I and %L. {}, you can instead list {} in session_safe_function_list.",
            kIfStateless, words.function())};
  default:
    return {
        code + " may leave state in the session that pgweir cannot restore.",
        fmt::format("{}, list {} in session_safe_function_list.", kIfStateless, words.function())};
  }
}

Advice pin_advice(const StatementSummary& statement, ObjectNames names) {
  const shmem::Obstacle& cause = statement.pin_cause;
  const auto pin = static_cast<Pin>(cause.reason);
  const ObstacleWords words(cause, names);
  Advice advice{.statement = &statement, .topic = Topic::Pin, .reason = kPins[cause.reason].name};
  std::tie(advice.cause, advice.fix) = pin_cause_and_fix(pin, words, !cause.object.view().empty());
  const bool is_about_code = pin == Pin::UnclearNames || pin == Pin::Unseen || pin == Pin::Code;
  if (is_about_code && cause.kind == ObstacleKind::SetsParameter)
    advise_on_code(cause.kind, words, advice);
  advice.cause += " The session then keeps its server connection between transactions.";
  return advice;
}

Advice folding_advice(const StatementSummary& statement, ObjectNames names) {
  const ObstacleWords words(statement.obstacle, names);
  Advice advice{
      .statement = &statement, .topic = Topic::Unmovable, .reason = "ImmutableReadsSetting"};
  advice.cause = fmt::format(
      "It uses {}. That function reads a setting but is IMMUTABLE, so a cached plan would keep an "
      "old value. In transaction pooling, pgweir discards the connection's plans before each call.",
      words.path());
  advice.fix = fmt::format("Declare {} STABLE.", words.function());
  return advice;
}

// Each child pins after a table's first inserts, until it has learned that no currval() follows.
bool has_pin_to_fix(const StatementSummary& statement) {
  const std::size_t pin = statement.pin_cause.reason;
  if (pin >= std::size(kPins)) return false;
  const bool is_rare =
      statement.totals[StatementSum::Pins] * 10 < statement.totals[StatementSum::Calls];
  return static_cast<Pin>(pin) != Pin::Sequences || !is_rare;
}

// The statements that have some of `sum`, highest first.
std::vector<const StatementSummary*> ranked_by(const StatementReport& report, StatementSum sum) {
  std::vector<const StatementSummary*> ranked;
  for (const StatementSummary& one : report.statements) {
    if (!one.fingerprint.empty() && one.totals[sum] > 0) ranked.push_back(&one);
  }
  std::ranges::stable_sort(ranked, std::greater(), [sum](auto* one) { return one->totals[sum]; });
  return ranked;
}

// An operator often cannot change the application, and nobody can move a COMMIT.
std::vector<Advice> all_primary_advice(const StatementReport& report, ObjectNames names) {
  std::vector<Advice> all;
  for (const StatementSummary* one : ranked_by(report, StatementSum::PrimaryTime))
    all.push_back(primary_advice(report, *one, names));
  return all;
}

std::vector<Advice> all_folding_advice(const StatementReport& report, ObjectNames names) {
  constexpr std::size_t kMaxRows = 2;
  std::vector<Advice> all;
  for (const StatementSummary* one : ranked_by(report, StatementSum::Calls)) {
    if (one->obstacle.kind == ObstacleKind::FoldsSetting && all.size() < kMaxRows)
      all.push_back(folding_advice(*one, names));
  }
  return all;
}

} // namespace

Remedy remedy_of(std::string_view reason) {
  const auto* known = std::ranges::find(kReasonAdvice, reason, &ReasonAdvice::reason);
  if (known == std::end(kReasonAdvice) || known->topic != Topic::Movable) return Remedy::None;
  return known->is_tunable ? Remedy::Parameter : Remedy::Application;
}

std::vector<Advice> advise(const StatementReport& report, ObjectNames names) {
  std::vector<Advice> all = all_folding_advice(report, names);
  constexpr std::size_t kRowsBeforeFirstCalls = 3;
  constexpr std::ptrdiff_t kRowsOfOneParameter = 3;
  int movable_left = 10;
  int unmovable_left = 3;
  int pins_left = 5;
  for (Advice& advice : all_primary_advice(report, names)) {
    // The first call of any statement waits for a lookup.
    const bool is_first_call = advice.reason == "CatalogPending" &&
                               advice.statement->totals[StatementSum::PrimaryCalls] == 1;
    if (is_first_call && all.size() >= kRowsBeforeFirstCalls) continue;
    int& left = advice.topic == Topic::Movable ? movable_left : unmovable_left;
    // One parameter fixes all statements with its reason, so they must not fill the list.
    if (advice.is_tunable &&
        std::ranges::count(all, advice.reason, &Advice::reason) >= kRowsOfOneParameter)
      continue;
    if (left-- > 0) all.push_back(std::move(advice));
  }
  std::ranges::stable_sort(all, std::greater(), [](const Advice& one) {
    return one.statement->totals[StatementSum::PrimaryTime];
  });
  for (const StatementSummary* one : ranked_by(report, StatementSum::Pins)) {
    if (has_pin_to_fix(*one) && pins_left-- > 0) all.push_back(pin_advice(*one, names));
  }
  double primary_time = 0;
  for (const StatementSummary& one : report.statements)
    primary_time += one.milliseconds(StatementSum::PrimaryTime);
  for (Advice& advice : all) {
    const double own = advice.statement->milliseconds(StatementSum::PrimaryTime);
    advice.primary_percent = primary_time > 0 ? 100 * own / primary_time : 0;
  }
  return all;
}

Rowset show_advice(const StatementReport& report) {
  Rowset out;
  out.columns = {{"database"},
                 {"user"},
                 {"fingerprint"},
                 {"statement"},
                 {"calls", kInt8},
                 {"primary_time_ms", kFloat8},
                 {"primary_load_pct", kFloat8},
                 {"pins", kInt8},
                 {"reason"},
                 {"cause"},
                 {"fix"}};
  for (const Advice& advice : advise(report, ObjectNames::Shown)) {
    const StatementSummary& one = *advice.statement;
    out.add(one.database, one.user, one.fingerprint, one.text, one.totals[StatementSum::Calls],
            fmt::format("{:.3f}", one.milliseconds(StatementSum::PrimaryTime)),
            fmt::format("{:.1f}", advice.primary_percent), one.totals[StatementSum::Pins],
            advice.reason, advice.cause, advice.fix);
  }
  return out;
}

} // namespace weir::admin
