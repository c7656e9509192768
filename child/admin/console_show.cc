#include "child/admin/console_show.h"

#include <fmt/format.h>

#include <memory>
#include <set>

#include "child/admin/console_tables.h"
#include "common/admin/event_report.h"
#include "common/admin/show_text.h"
#include "common/admin/show_version.h"
#include "common/admin/statement_advice.h"
#include "common/base/utf8.h"
#include "common/config/foreign_files.h"
#include "common/config/pgbouncer.h"

namespace weir::admin {
namespace {

std::vector<Column> config_columns() {
  return {{"key"}, {"value"}, {"default"}, {"changeable"}, {"unit"}, {"source"}};
}

Row config_row(const config::Config& config, const config::Parameter& parameter,
               std::string_view name, std::string value, std::string default_value) {
  const auto source = config.sources.find(std::string(parameter.name));
  const bool choices = parameter.kind == config::Kind::ENUM || parameter.kind == config::Kind::LIST;
  return {std::string(name),
          std::move(value),
          std::move(default_value),
          parameter.context == config::Context::Startup ? "no" : "yes",
          choices ? "" : std::string(parameter.unit),
          source != config.sources.end() ? source->second : "default"};
}

// With a pgbouncer.ini, PgBouncer's parameters come first, under its names and in its notation.
Rowset show_config(const config::Config& config) {
  const bool ini = config.dialect == config::Dialect::PgBouncer;
  Rowset out = ini ? show_pgbouncer_config(config) : Rowset{config_columns(), {}};
  const config::Config defaults = config::defaults_for(config);
  std::set<const config::Parameter*> shown;
  for (const Row& row : out.rows) shown.insert(config::find_parameter(*row.front()));
  for (const config::Parameter& parameter : config::parameters()) {
    if (shown.contains(&parameter)) continue;
    const bool is_own_default =
        config::is_foreign_file(config) || parameter.name == "num_init_children";
    out.rows.push_back(config_row(config, parameter, parameter.name,
                                  config::show_parameter(config, parameter),
                                  is_own_default ? config::show_parameter(defaults, parameter)
                                                 : std::string(parameter.default_text)));
  }
  return out;
}

Rowset show_state(const shmem::PoolerState* state) {
  const bool paused = state != nullptr && state->paused({});
  const bool suspended = state != nullptr && state->suspended;
  const auto word = [](bool yes) { return yes ? "yes" : "no"; };
  return {{{"key"}, {"value"}},
          {Row{"active", word(!paused && !suspended)}, Row{"paused", word(paused)},
           Row{"suspended", word(suspended)}}};
}

Rowset show_program_version(const config::Config& config) {
  return {{{"version"}}, {Row{program_version(config)}}};
}

Rowset show_warnings(const shmem::ProblemList* problems) {
  Rowset out{{{"level"}, {"code"}, {"message"}}, {}};
  if (problems == nullptr) return out;
  const std::size_t shown = std::min(problems->count, problems->rows.size());
  for (std::size_t i = 0; i < shown; ++i) {
    const shmem::ProblemList::Row& row = problems->rows.at(i);
    std::string message = valid_utf8(row.message.view());
    if (i + 1 == shown && shown < problems->count)
      message += fmt::format(" ({} more problems are not shown.)", problems->count - shown);
    out.add(row.level.view(), row.code.view(), message);
  }
  return out;
}

Rowset show_relays(const ConsoleView& view) {
  Rowset out{{{"pid", kInt4}, {"version"}, {"since"}, {"connections", kInt4}, {"deadline"}}, {}};
  if (view.relays == nullptr) return out;
  const std::int64_t timeout = view.config->upgrade_relay_timeout;
  for (const shmem::RelayList::Row& row : view.relays->listed())
    out.add(row.pid, row.release.view(), time_text(row.since), row.connections,
            time_text(timeout > 0 ? row.since + timeout : 0));
  return out;
}

} // namespace

Rowset show_pgbouncer_config(const config::Config& config) {
  Rowset out{config_columns(), {}};
  const config::Config defaults = config::default_config(config::Dialect::PgBouncer);
  for (const std::string_view name : config::pgbouncer_names()) {
    out.rows.push_back(config_row(config, *config::find_parameter(name), name,
                                  config::show_as_pgbouncer(config, name),
                                  config::show_as_pgbouncer(defaults, name)));
    if (name == "server_connect_timeout") out.rows.back()[4] = "s";
  }
  return out;
}

std::vector<Column> console_columns(ConsoleShow show) {
  // No result has columns that depend on its rows, so an empty installation shows them all.
  static const config::Config kDefaults = config::default_config(config::Dialect::Native);
  const auto nodes = std::make_unique<shmem::NodeView>();
  ConsoleView empty;
  empty.config = &kDefaults;
  empty.nodes = nodes.get();
  return console_rows(show, empty).columns;
}

Rowset console_rows(ConsoleShow show, const ConsoleView& view) {
  switch (show) {
#define SHOW(enumerator, name, needs, rows, help)                                                  \
  case ConsoleShow::enumerator:                                                                    \
    return rows;
#include "child/admin/console_commands.def"
#undef SHOW
  }
  return {};
}

} // namespace weir::admin
