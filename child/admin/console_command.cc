#include "child/admin/console_command.h"

#include <fmt/format.h>

#include <algorithm>
#include <iterator>
#include <optional>
#include <system_error>
#include <utility>

#include "child/admin/command.h"
#include "child/admin/console_view.h"
#include "child/admin/console_words.h"
#include "common/base/ascii.h"
#include "common/base/number.h"
#include "common/base/sqlstate.h"
#include "common/base/text.h"
#include "common/base/utf8.h"
#include "common/config/statement_limits.h"
#include "common/config/tenants.h"

namespace weir::admin {
namespace {

using CommandKind = ConsoleCommand::Kind;

constexpr std::size_t kLongestShown = 64; // of a client's text in an error of ours
constexpr std::size_t kLongestName = 63;  // of a database or user, as servers have it
constexpr char kSetForm[] =
    "Use SET USER name = 'key=value ...', SET DATABASE name = '...' or SET POOL user.database = '...'. Double-quote a name that contains characters other than letters, digits, _ and -.";

struct Show {
  std::string_view name;
  ConsoleShow show;
  Asked asked;
  std::string_view help;
};
constexpr Show kShows[] = {
#define SHOW(enumerator, name, needs, rows, help)                                                  \
  {name, ConsoleShow::enumerator, Asked::needs, help},
#include "child/admin/console_commands.def"
#undef SHOW
};

struct PoolerVerb {
  enum class Database { None, Optional, Required };
  std::string_view verb;
  const char* tag;
  shmem::PoolerAction action;
  Database database;
};
constexpr PoolerVerb kPoolerVerbs[] = {
    {"pause", "PAUSE", shmem::PoolerAction::Pause, PoolerVerb::Database::Optional},
    {"resume", "RESUME", shmem::PoolerAction::Resume, PoolerVerb::Database::Optional},
    {"disable", "DISABLE", shmem::PoolerAction::Disable, PoolerVerb::Database::Required},
    {"enable", "ENABLE", shmem::PoolerAction::Enable, PoolerVerb::Database::Required},
    {"reconnect", "RECONNECT", shmem::PoolerAction::Reconnect, PoolerVerb::Database::Optional},
    {"wait_close", "WAIT_CLOSE", shmem::PoolerAction::WaitClose, PoolerVerb::Database::Optional},
    {"kill", "KILL", shmem::PoolerAction::Kill, PoolerVerb::Database::Optional},
    {"kill_client", "KILL_CLIENT", shmem::PoolerAction::KillClient, PoolerVerb::Database::None},
    {"suspend", "SUSPEND", shmem::PoolerAction::Suspend, PoolerVerb::Database::None},
    {"reload", "RELOAD", shmem::PoolerAction::Reload, PoolerVerb::Database::None},
    {"shutdown", "SHUTDOWN", shmem::PoolerAction::Shutdown, PoolerVerb::Database::None}};

struct NodeVerb {
  std::string_view verb;
  const char* tag;
  shmem::NodeAction action;
  const char* form; // the hint of a syntax error
};
constexpr char kNodeForm[] =
    "ATTACH NODE id, DETACH NODE id [GRACEFULLY], or RECOVER NODE id; SHOW POOL_NODES lists the nodes.";
constexpr NodeVerb kNodeVerbs[] = {
    {"attach", "ATTACH", shmem::NodeAction::Attach, kNodeForm},
    {"detach", "DETACH", shmem::NodeAction::Detach, kNodeForm},
    {"recover", "RECOVER", shmem::NodeAction::Recover, kNodeForm},
    {"drain", "DRAIN", shmem::NodeAction::Drain,
     "DRAIN NODE id [TIMEOUT seconds]; SHOW POOL_NODES lists the nodes."},
    {"switchover", "SWITCHOVER", shmem::NodeAction::PromoteAndSwitchover,
     "SWITCHOVER TO id [TIMEOUT seconds] [FORCE]; SHOW POOL_NODES lists the nodes."},
    {"promote", "PROMOTE", shmem::NodeAction::PromoteStandby, "PROMOTE NODE id [FORCE]"}};

// What drivers ask for and set when they connect. An empty answer: it is only set.
struct SessionParameter {
  std::string_view name;
  const char* value;
};
constexpr SessionParameter kSessionParameters[] = {
    {"client_encoding", "UTF8"},
    {"default_transaction_isolation", "read committed"},
    {"transaction_isolation", "read committed"},
    {"standard_conforming_strings", "on"},
    {"datestyle", "ISO"},
    {"timezone", "GMT"},
    {"extra_float_digits", "1"},
    {"application_name", ""},
    {"default_transaction_read_only", "off"},
    {"client_min_messages", "notice"},
    {"statement_timeout", "0"},
    {"search_path", ""},
};

const SessionParameter* session_parameter(std::string_view name) {
  const auto* it = std::ranges::find(kSessionParameters, name, &SessionParameter::name);
  return it == std::end(kSessionParameters) ? nullptr : it;
}

std::unexpected<Error> invalid(std::string_view text, std::string hint = {}) {
  return fail(make_error(
      sqlstate::kSyntaxError,
      fmt::format("invalid command '{}', use SHOW HELP;", utf8_prefix(text, kLongestShown)), {},
      std::move(hint)));
}

std::string_view without_end(std::string_view text) {
  text = trim_spaces(text);
  if (text.ends_with(';')) text.remove_suffix(1);
  return trim_spaces(text);
}

Result<ConsoleCommand> parse_show(Words words, std::string_view text, bool select) {
  std::string name = words.at('"') ? lower(words.quoted('"').value_or("")) : words.word();
  if (!select && name == "transaction" && words.take_word("isolation") && words.take_word("level"))
    name = "transaction_isolation";
  if (!select && name == "time" && words.take_word("zone")) name = "timezone";
  if (name.empty() || !words.at_end()) return invalid(text);
  const auto* known = std::ranges::find(kShows, name, &Show::name);
  if (known != std::end(kShows))
    return ConsoleCommand{.kind = CommandKind::Show, .show = known->show, .name = name};
  if (show_command(name)) return ConsoleCommand{.kind = CommandKind::ShowPool, .name = name};
  const SessionParameter* parameter = select ? nullptr : session_parameter(name);
  if (parameter == nullptr) return invalid(text);
  return ConsoleCommand{
      .kind = CommandKind::ShowParameter, .name = name, .value = parameter->value};
}

Status check_name(std::string_view what, std::string_view name) {
  if (name.empty())
    return fail(make_error(sqlstate::kSyntaxError, fmt::format("the {} name is empty", what), {},
                           kSetForm));
  if (name.size() > kLongestName) {
    return fail(make_error(sqlstate::kNameTooLong,
                           fmt::format("the {} name is longer than {} bytes", what, kLongestName),
                           {}, "PostgreSQL does not allow longer names."));
  }
  return {};
}

// Behind SET USER, DATABASE or POOL.
Result<ConsoleCommand> parse_limits(Words words, std::string_view text, config::Section section) {
  ConsoleCommand command{.kind = CommandKind::SetLimits, .section = section};
  auto first = words.name();
  if (!first) return invalid(text, kSetForm);
  if (section == config::Section::Databases) command.database = std::move(*first);
  if (section != config::Section::Databases) command.user = std::move(*first);
  if (section == config::Section::Pools) {
    auto second = words.take('.') ? words.name() : std::nullopt;
    if (!second) return invalid(text, kSetForm);
    command.database = std::move(*second);
  }
  if (!words.take('=')) words.take_word("to");
  auto limits = words.quoted('\'');
  if (!limits || !words.at_end()) return invalid(text, kSetForm);
  if (section != config::Section::Databases) WEIR_TRY(check_name("user", command.user));
  if (section != config::Section::Users) WEIR_TRY(check_name("database", command.database));
  if (section != config::Section::Users &&
      (command.database == "*" || is_console(command.database))) {
    return invalid_setting(
        fmt::format("cannot set connection limits for database \"{}\"", command.database),
        "Name a single database on the servers. Set limits for all databases in the configuration file.");
  }
  config::RuntimeLimits checked;
  WEIR_TRY(config::parse_runtime_limits(section, *limits, checked));
  command.limits = std::move(*limits);
  return command;
}

// Behind SET name =.
Result<ConsoleCommand> parse_value(Words words, std::string_view text, std::string name) {
  ConsoleCommand command{
      .kind = CommandKind::Pooler, .name = "SET", .pooler = shmem::PoolerAction::Set};
  command.value = words.rest();
  if (words.at('\'') || words.at('"')) {
    auto value = words.quoted(words.rest().front());
    if (!value || !words.at_end()) return invalid(text);
    command.value = std::move(*value);
  } else if (std::ranges::any_of(command.value, [](char c) { return is_space(c) || c == ';'; })) {
    return invalid(text, "Put a value with spaces in single quotes.");
  }
  WEIR_TRY(check_name("parameter", name));
  if (command.value.size() >= sizeof(shmem::PoolerRequest::value))
    return invalid_setting("the value is too long for SET", "Put it in the configuration file.");
  command.parameter = std::move(name);
  return command;
}

Result<ConsoleCommand> parse_set(Words words, std::string_view text) {
  words.take_word("session");
  words.take_word("local");
  const Words behind_set = words;
  const std::string word = words.word();
  const bool is_parameter = words.at('='); // user is also the name of a parameter
  if (!is_parameter && word == "user") return parse_limits(words, text, config::Section::Users);
  if (!is_parameter && word == "database")
    return parse_limits(words, text, config::Section::Databases);
  if (!is_parameter && word == "tenant") {
    const auto tenant = words.name();
    if (!tenant || !(words.take('=') || words.take_word("to")) || !words.at('\''))
      return invalid(text, "SET TENANT name = 'key=value ...'");
    return parse_value(words, text, std::string(config::kTenantPrefix) + *tenant);
  }
  if (!is_parameter && word == "pool") return parse_limits(words, text, config::Section::Pools);
  Words parameter = behind_set;
  std::optional<std::string> name = parameter.name();
  if (name) *name = lower(*name);
  if (name && *name == "time" && parameter.take_word("zone")) name = "timezone";
  const bool zone = name && *name == "timezone";
  if (!name || !(parameter.take('=') || parameter.take_word("to") || zone) || parameter.at_end())
    return invalid(text, kSetForm);
  if (session_parameter(*name) == nullptr) return parse_value(parameter, text, std::move(*name));
  return ConsoleCommand{.kind = CommandKind::Ignored, .name = *name};
}

bool read_number(std::string_view word, std::int32_t& into) {
  const auto number = parse_number<std::int32_t>(word);
  if (number) into = *number;
  return number.has_value();
}

// An optional TIMEOUT clause. False if it is malformed.
bool read_timeout(Words& words, std::int32_t& seconds) {
  if (!words.take_word("timeout")) return true;
  std::string limit = words.word();
  if (!limit.empty() && limit.back() == 's') limit.pop_back();
  words.take_word("s");
  return read_number(limit, seconds) && seconds > 0;
}

// A database can have the name "timeout" too.
bool is_only_timeout(Words words) {
  std::int32_t seconds = 0;
  return read_timeout(words, seconds) && words.at_end();
}

// Behind one of kPoolerVerbs.
Result<ConsoleCommand> parse_pooler(Words words, std::string_view text, const PoolerVerb& verb) {
  using enum shmem::PoolerAction;
  ConsoleCommand command{.kind = CommandKind::Pooler, .name = verb.tag, .pooler = verb.action};
  if (verb.action == Shutdown && words.take_word("wait_for_clients")) {
    command.pooler = WaitForClients;
  } else if (verb.action == Shutdown && words.take_word("wait_for_servers")) {
    command.pooler = WaitForServers;
  } else if (verb.action == KillClient) {
    std::int32_t id = 0;
    if (!read_number(words.word(), id))
      return fail(make_error(sqlstate::kSyntaxError, "invalid client pointer supplied", {},
                             "Use the id from SHOW CLIENTS."));
    command.client_id = id;
  } else if (verb.database != PoolerVerb::Database::None && !is_only_timeout(words)) {
    command.database = words.name().value_or("");
    if (command.database.empty()) return invalid(text);
    WEIR_TRY(check_name("database", command.database));
  } else if (verb.database == PoolerVerb::Database::Required) {
    return fail(make_error(sqlstate::kSyntaxError, "a database is required"));
  }
  if (verb.action == Pause && !read_timeout(words, command.timeout))
    return invalid(text, "PAUSE [db] [TIMEOUT seconds]");
  return words.at_end() ? Result<ConsoleCommand>(command) : invalid(text);
}

// `words` follow HANDOVER.
Result<ConsoleCommand> parse_handover(Words words, std::string_view text) {
  ConsoleCommand command{
      .kind = CommandKind::Node, .name = "HANDOVER", .action = shmem::NodeAction::HandOver};
  const bool names_member = words.take_word("to");
  if (names_member) words.take_word("member");
  const bool has_member = !names_member || (read_number(words.word(), command.node) &&
                                            command.node >= 0 && command.node < shmem::kMaxNodes);
  if (!has_member || !read_timeout(words, command.timeout) || !words.at_end())
    return invalid(text,
                   "HANDOVER [TO member] [TIMEOUT seconds]; SHOW POOL_WATCHDOG lists the members.");
  return command;
}

// Behind PAUSE FAILOVER or RESUME FAILOVER.
Result<ConsoleCommand> parse_failover(Words words, std::string_view text, bool pause) {
  if (!words.at_end()) return invalid(text, "PAUSE FAILOVER or RESUME FAILOVER");
  using enum shmem::NodeAction;
  return ConsoleCommand{.kind = CommandKind::Node,
                        .name = pause ? "PAUSE" : "RESUME",
                        .action = pause ? PauseFailover : ResumeFailover};
}

Result<std::uint64_t> read_fingerprint(Words& words) {
  return config::parse_fingerprint(
      (words.at('\'') ? words.quoted('\'') : words.name()).value_or(""));
}

// `words` follow LIMIT.
Result<ConsoleCommand> parse_statement_limit(Words words, std::string_view text) {
  constexpr char kForm[] = "LIMIT STATEMENT fingerprint TO { number | NONE | DEFAULT }";
  if (!words.take_word("statement") || words.at_end()) return invalid(text, kForm);
  const Result<std::uint64_t> fingerprint = read_fingerprint(words);
  if (!fingerprint) return fail(fingerprint.error());
  if (!words.take_word("to") || words.at_end()) return invalid(text, kForm);
  const std::string value = lower(words.rest());
  Result<std::int32_t> calls = config::parse_call_limit(value);
  if (value == "none") calls = shmem::StatementOverride::kNone;
  if (value == "default") calls = shmem::StatementOverride::kDefault;
  if (!calls) return fail(make_error(calls.error().sqlstate, calls.error().message, {}, kForm));
  return ConsoleCommand{.kind = CommandKind::Pooler,
                        .name = "LIMIT",
                        .pooler = shmem::PoolerAction::LimitStatement,
                        .statement = {*fingerprint, *calls}};
}

// `words` follow CANCEL.
Result<ConsoleCommand> parse_cancel(Words words, std::string_view text) {
  constexpr char kForm[] =
      "CANCEL CLIENT id, or CANCEL STATEMENT fingerprint; SHOW ACTIVITY lists both.";
  ConsoleCommand command{
      .kind = CommandKind::Pooler, .name = "CANCEL", .pooler = shmem::PoolerAction::CancelClient};
  if (std::int32_t id = 0; words.take_word("client")) {
    if (!read_number(words.word(), id)) return invalid(text, kForm);
    command.client_id = id;
  } else if (words.take_word("statement") && !words.at_end()) {
    const Result<std::uint64_t> fingerprint = read_fingerprint(words);
    if (!fingerprint) return fail(fingerprint.error());
    command.pooler = shmem::PoolerAction::CancelStatement;
    command.statement.fingerprint = *fingerprint;
  } else {
    return invalid(text, kForm);
  }
  return words.at_end() ? Result<ConsoleCommand>(command) : invalid(text, kForm);
}

// Behind one of kNodeVerbs.
Result<ConsoleCommand> parse_node(Words words, std::string_view text, const NodeVerb& verb) {
  using enum shmem::NodeAction;
  ConsoleCommand command{.kind = CommandKind::Node, .name = verb.tag, .action = verb.action};
  const bool is_switchover = verb.action == PromoteAndSwitchover;
  bool good = words.take_word(is_switchover ? "to" : "node");
  if (is_switchover) words.take_word("node");
  good = good && read_number(words.word(), command.node);
  command.is_forced = is_switchover && words.take_word("force");
  if (is_switchover || verb.action == Drain) good = good && read_timeout(words, command.timeout);
  command.is_forced = command.is_forced || (is_switchover && words.take_word("force"));
  if (verb.action == Detach && words.take_word("gracefully")) command.action = DetachGracefully;
  if (verb.action == PromoteStandby && words.take_word("force"))
    command.action = ForcePromoteStandby;
  if (!good || !words.at_end()) return invalid(text, verb.form);
  return command;
}

} // namespace

Asked asked_by(ConsoleShow show) {
  return kShows[static_cast<std::size_t>(show)].asked;
}

std::string console_help() {
  std::string text = "\n";
  const auto add_show = [&text](std::string name, std::string_view help) {
    for (char& c : name) c = static_cast<char>(c >= 'a' && c <= 'z' ? c - 'a' + 'A' : c);
    text += fmt::format("\tSHOW {}: {}\n", name, help);
  };
  for (const Show& show : kShows) add_show(std::string(show.name), show.help);
#define COMMAND(enumerator, name, help) add_show(name, help);
#include "child/admin/commands.def"
#undef COMMAND
  text +=
      "\tPAUSE [db] [TIMEOUT seconds]\n\tRESUME [db]\n\tDISABLE db\n\tENABLE db\n\tRECONNECT [db]\n\tWAIT_CLOSE [db]\n";
  text += "\tKILL [db]\n\tKILL_CLIENT id\n\tSUSPEND\n\tRELOAD\n\tSET parameter = value\n";
  text += "\tSHUTDOWN [WAIT_FOR_SERVERS | WAIT_FOR_CLIENTS]\n";
  text += "\tSET TENANT name = 'guarantee=N limit=N weight=N'\n";
  text += "\tSET USER name = 'max_user_connections=N pool_size=N ...'\n";
  text += "\tSET DATABASE name = 'max_db_connections=N pool_size=N ...'\n";
  text += "\tSET POOL user.database = 'pool_size=N ...'\n";
  text += "\t(N: 0 blocks new connections, -1 restores the configured value)\n";
  text += "\tRESET STATEMENTS\n";
  text += "\tLIMIT STATEMENT fingerprint TO N | NONE | DEFAULT\n";
  text += "\tCANCEL CLIENT id\n\tCANCEL STATEMENT fingerprint\n";
  text += "\tATTACH NODE id\n";
  text += "\tDETACH NODE id [GRACEFULLY]\n";
  text += "\tDRAIN NODE id [TIMEOUT seconds]\n";
  text += "\tRECOVER NODE id\n";
  text += "\tSWITCHOVER TO id [TIMEOUT seconds] [FORCE]\n";
  text += "\tPROMOTE NODE id [FORCE]\n";
  text += "\tHANDOVER [TO member] [TIMEOUT seconds]\n";
  text += "\tPAUSE FAILOVER\n";
  text += "\tRESUME FAILOVER\n";
  return text;
}

Result<ConsoleCommand> parse_console(std::string_view whole) {
  const std::string_view text = without_end(whole);
  Words words(text);
  if (words.at_end()) return ConsoleCommand{};
  const std::string verb = words.word();
  if (verb == "show") return parse_show(words, text, false);
  if (verb == "select") return parse_show(words, text, true);
  if (verb == "set") return parse_set(words, text);
  if (verb == "reset" && words.take_word("statements") && words.at_end())
    return ConsoleCommand{.kind = CommandKind::ResetStatements};
  if (verb == "limit") return parse_statement_limit(words, text);
  if (verb == "cancel") return parse_cancel(words, text);
  if (const auto* known = std::ranges::find(kNodeVerbs, verb, &NodeVerb::verb);
      known != std::end(kNodeVerbs))
    return parse_node(words, text, *known);
  if (verb == "handover") return parse_handover(words, text);
  if ((verb == "pause" || verb == "resume") && words.take_word("failover"))
    return parse_failover(words, text, verb == "pause");
  if (const auto* known = std::ranges::find(kPoolerVerbs, verb, &PoolerVerb::verb);
      known != std::end(kPoolerVerbs))
    return parse_pooler(words, text, *known);
  const bool begin = verb == "begin" || verb == "start";
  if (begin || verb == "commit" || verb == "rollback" || verb == "end") {
    const char* tag = begin ? "BEGIN" : verb == "rollback" ? "ROLLBACK" : "COMMIT";
    words.take_word("transaction");
    words.take_word("work");
    if (words.at_end()) return ConsoleCommand{.kind = CommandKind::Block, .name = tag};
  }
  return invalid(text);
}

} // namespace weir::admin
