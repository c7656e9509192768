#include "child/console/console_runner.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <utility>

#include "child/admin/console_show.h"
#include "child/admin/exact_show.h"
#include "child/console/node_asker.h"
#include "child/console/survey.h"
#include "child/pool/leases.h"
#include "common/base/log.h"
#include "common/base/sqlstate.h"
#include "common/config/sensitive.h"
#include "common/shmem/mapping.h"

namespace weir::child {
namespace {

constexpr Milliseconds kCommandRetry{5};
constexpr std::chrono::seconds kCommandPatience{1};
constexpr int kPoolTries = 50;
constexpr int kNoNode = -1; // the console reads nowhere

using CommandKind = admin::ConsoleCommand::Kind;

Error silence(const std::vector<std::int32_t>& pids) {
  return console_notice(fmt::format("child process{} {} did not respond; the result is incomplete",
                                    pids.size() == 1 ? "" : "es", fmt::join(pids, ", ")),
                        "The admin console waits one second for each child process.",
                        sqlstate::kWarning);
}

std::map<std::string, std::int32_t> clients_by_user(const Runtime& runtime) {
  std::map<std::string, std::int32_t> clients;
  if (runtime.modes().pgbouncer.lists_users_without_clients) {
    const auth::PasswordFile& file = runtime.security().passwords;
    for (std::size_t i = 0; i < file.size(); ++i)
      clients.emplace_hint(clients.end(), file.user(i), 0);
  }
  shmem::Mapping& mapping = *runtime.context().mapping;
  shmem::SessionRow row;
  for (int child = 0; child < mapping.children(); ++child) {
    for (const shmem::SessionSlot& slot : mapping.used_session_rows(child)) {
      if (slot.read(row) && row.in_use) ++clients[std::string(row.user.view())];
    }
  }
  return clients;
}

bool shows_statements(admin::ConsoleShow show) {
  return show == admin::ConsoleShow::Statements || show == admin::ConsoleShow::Advice ||
         show == admin::ConsoleShow::Gain;
}

ledger::OverrideKind kind_of(config::Section section) {
  switch (section) {
  case config::Section::Users: return ledger::OverrideKind::User;
  case config::Section::Databases: return ledger::OverrideKind::Database;
  default: return ledger::OverrideKind::Pool;
  }
}

} // namespace

ConsoleRunner::~ConsoleRunner() {
  abandon();
}

bool ConsoleRunner::is_exact() const {
  return admin::pgbouncer_form(services_.runtime.config(), user_.database) ==
         admin::ShowForm::Exact;
}

std::vector<admin::Column> ConsoleRunner::columns(const admin::ConsoleCommand& command) const {
  if (command.kind == CommandKind::Show)
    return is_exact() ? admin::pgbouncer_columns(command.show, services_.runtime.config())
                      : admin::console_columns(command.show);
  if (command.kind == CommandKind::ShowPool)
    return describe_show(services_.runtime.config(), user_.database, command.name)
        .value_or(std::vector<admin::Column>{});
  if (command.kind == CommandKind::ShowParameter) return {{command.name}};
  return {};
}

void ConsoleRunner::abandon() {
  done_ = nullptr;
  retry_.disarm();
  pooler_.abandon();
  services_.survey.withdraw(this);
  services_.node_asker.withdraw(this);
}

void ConsoleRunner::finish(Result<LocalAnswer> answer) {
  const Done done = std::exchange(done_, nullptr);
  if (done) done(std::move(answer));
}

void ConsoleRunner::run(const admin::ConsoleCommand& command, Done done) {
  command_ = command;
  done_ = std::move(done);
  switch (command.kind) {
  case CommandKind::Empty: return finish(LocalAnswer{});
  case CommandKind::Show: {
    const admin::Asked asked = admin::asked_by(command.show);
    if (asked != admin::Asked::Nothing)
      return services_.survey.ask(static_cast<std::uint32_t>(asked), this,
                                  [this](admin::Census& census) { show(census); });
    admin::Census nothing;
    return show(nothing);
  }
  case CommandKind::ShowPool:
    return finish(
        run_show(services_, user_.database, command.name, kNoNode, user_.is_administrator())
            .transform([](admin::Rowset rows) {
              return LocalAnswer{std::move(rows), {}, {}};
            }));
  case CommandKind::ShowParameter:
    return finish(LocalAnswer{{columns(command), {admin::Row{command.value}}}, {}, {}});
  case CommandKind::Ignored: return finish(LocalAnswer{{}, "SET", {console_notice("SET ignored")}});
  case CommandKind::Block:
    return finish(LocalAnswer{
        {}, command.name, {console_notice("the admin console does not support transactions")}});
  case CommandKind::ResetStatements:
    admin::reset_statements(*services_.runtime.context().mapping);
    log::print(log::Level::Log, {}, "the statement statistics were reset by {}", user_.description);
    return finish(LocalAnswer{{}, "RESET", {}});
  case CommandKind::Node: return ask_for_node();
  case CommandKind::Pooler:
    if (command.pooler == shmem::PoolerAction::Set && is_exact())
      command_.name = "SET " + command.parameter + "=" + command.value; // PgBouncer's command tag
    return pooler_.run(command_, [this](Result<LocalAnswer> answer) { finish(std::move(answer)); });
  case CommandKind::SetLimits:
    give_up_at_ = services_.runtime.loop().now() + kCommandPatience;
    return try_to_set();
  }
}

// ----------------------------------------------------------------------------------------------------------------
// SHOW

void ConsoleRunner::show(admin::Census& census) {
  LocalAnswer answer;
  if (command_.show == admin::ConsoleShow::Help) {
    answer.tag = "SHOW";
    answer.notices.push_back(console_notice("Console usage", admin::console_help()));
    return finish(std::move(answer));
  }
  if (!census.silent.empty()) answer.notices.push_back(silence(census.silent));
  if (shows_statements(command_.show) && !services_.runtime.config().track_statements)
    answer.notices.push_back(
        console_notice("track_statements is off, so new statements are not counted"));
  if (!is_exact()) std::erase_if(census.pools, std::mem_fn(&admin::PoolFacts::empty));
  admin::ConsoleView shown = view(census);
  std::optional<config::Config> masked;
  if (command_.show == admin::ConsoleShow::Config && !user_.is_administrator())
    shown.config = &masked.emplace(config::without_sensitive_values(*shown.config));
  answer.rows = is_exact() ? admin::pgbouncer_rows(command_.show, std::move(shown))
                           : admin::console_rows(command_.show, shown);
  finish(std::move(answer));
}

admin::ConsoleView ConsoleRunner::view(admin::Census& census) {
  admin::ConsoleView view;
  shmem::Mapping& mapping = *services_.runtime.context().mapping;
  view.config = &services_.runtime.config();
  view.nodes = &services_.cluster.nodes();
  view.census = std::move(census);
  view.pooler = &services_.control.state();
  view.events = shmem::totals_of(mapping.status().events);
  if (command_.show == admin::ConsoleShow::Budget || command_.show == admin::ConsoleShow::Tenants) {
    const auto board = std::make_shared<shmem::BudgetBoard>();
    mapping.budget().read(*board);
    view.budget = board;
  }
  if (command_.show == admin::ConsoleShow::Warnings) {
    const auto warnings = std::make_shared<shmem::ProblemList>();
    mapping.status().problems.read(*warnings);
    view.warnings = warnings;
  }
  if (command_.show == admin::ConsoleShow::Relays)
    view.relays = std::make_shared<shmem::RelayList>(mapping.relays().get());
  if (shows_statements(command_.show) || command_.show == admin::ConsoleShow::StatementLimits) {
    view.statements = admin::read_statement_report(
        mapping, static_cast<std::size_t>(view.config->track_statements_max));
  }
  // PgBouncer's LISTS and MEM count the rows of SHOW USERS.
  const bool counts_users =
      command_.show == admin::ConsoleShow::Lists || command_.show == admin::ConsoleShow::Mem;
  if (command_.show == admin::ConsoleShow::Users || (counts_users && is_exact()))
    view.clients_by_user = clients_by_user(services_.runtime);
  for (int slot = 0; slot < mapping.children(); ++slot) {
    const bool there = mapping.child_row(slot).pid.load(std::memory_order_relaxed) != 0;
    if (there) ++view.children;
    // A slot that never had a child is not touched.
    if (there || mapping.child_row(slot).restarts.load(std::memory_order_relaxed) > 0) {
      admin::add_traffic(view.traffic, mapping.databases(slot),
                         monotonic_milliseconds(services_.runtime.loop().now()));
    }
  }
  // Nothing, while another process is at work there.
  for (int i = 0; i < kPoolTries && view.leases.empty(); ++i)
    view.leases = services_.runtime.context().ledger->pools();
  std::uint64_t epoch = 0;
  for (int i = 0;
       i < kPoolTries && !services_.runtime.context().ledger->read_overrides(view.overrides, epoch);
       ++i) {
  }
  return view;
}

// ------------------------------------------------------------------------------------------------------
// ATTACH, DETACH

void ConsoleRunner::ask_for_node() {
  shmem::NodeRequest request;
  request.action = command_.action;
  request.node = command_.node;
  request.timeout = command_.timeout;
  request.is_forced = command_.is_forced;
  request.asked_by.assign(user_.description);
  const bool asked =
      services_.node_asker.ask(request, this, [this](const shmem::NodeOutcome& outcome) {
        LocalAnswer done{{}, command_.name, {}};
        if (!outcome.reason.view().empty())
          done.notices.push_back(console_notice(std::string(outcome.reason.view())));
        if (outcome.accepted) return finish(std::move(done));
        finish(fail(make_error(sqlstate::kObjectNotInPrerequisiteState,
                               std::string(outcome.reason.view()))));
      });
  if (!asked)
    finish(fail(make_error(sqlstate::kLockNotAvailable, "too many node commands are in progress",
                           {}, "Try again in a moment.")));
}

// -----------------------------------------------------------------------------------------------------------------
// SET

void ConsoleRunner::try_to_set() {
  if (!done_) return;
  switch (set_limits()) {
  case ledger::Outcome::Done: return finish(LocalAnswer{{}, "SET", {}});
  case ledger::Outcome::Full:
    return finish(fail(make_error(
        sqlstate::kProgramLimitExceeded, "too many limits are set at run time",
        fmt::format("At most {} databases, users and pools can have limits set at run time.",
                    ledger::Ledger::kMaxOverrides),
        "Set limits that are no longer needed to -1. SHOW LIMITS lists them.")));
  default: break;
  }
  if (services_.runtime.loop().now() >= give_up_at_) {
    return finish(fail(make_error(sqlstate::kLockNotAvailable, "could not set the limits",
                                  "Another process holds the lock on the connection counters.",
                                  "Try again in a moment.")));
  }
  retry_.arm(kCommandRetry);
}

ledger::Outcome ConsoleRunner::set_limits() {
  ledger::Ledger& ledger = *services_.runtime.context().ledger;
  std::vector<ledger::Override> all;
  std::uint64_t epoch = 0;
  if (!ledger.read_overrides(all, epoch)) return ledger::Outcome::Busy;
  ledger::Override wanted{kind_of(command_.section), command_.database, command_.user, {}};
  const auto known = std::find_if(all.begin(), all.end(), [&](const ledger::Override& one) {
    return one.kind == wanted.kind && one.database == wanted.database && one.user == wanted.user;
  });
  if (known != all.end()) wanted.limits = known->limits;
  // It was read already when the command was, by the same rules.
  static_cast<void>(config::parse_runtime_limits(command_.section, command_.limits, wanted.limits));
  const ledger::Outcome outcome = ledger.set_override(wanted, epoch);
  if (outcome != ledger::Outcome::Done) return outcome;
  log::print(log::Level::Log, {}, "limits of {} {}{}{} set to {} by {}",
             command_.section == config::Section::Users       ? "user"
             : command_.section == config::Section::Databases ? "database"
                                                              : "pool",
             command_.user, command_.section == config::Section::Pools ? "." : "",
             command_.database, command_.limits, user_.description);
  services_.leases.sweep();
  services_.runtime.wake_children();
  return outcome;
}

} // namespace weir::child
