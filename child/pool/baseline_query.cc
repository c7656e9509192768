#include "child/pool/baseline_query.h"

#include <algorithm>
#include <utility>

#include "analysis/catalog/catalog_query.h"
#include "child/pool/backend_group.h"
#include "child/protocol/retry.h"
#include "common/base/ascii.h"
#include "common/base/log.h"
#include "parser/settings/setting_names.h"

namespace weir::child {
namespace {

void add_baseline_name(BackendGroup& group, const std::string& name) {
  constexpr std::size_t kMaxNames = 64; // they travel with a connection that changes its child
  std::vector<std::string>& names = group.baseline_names;
  if (!is_ascii(name) || std::ranges::count(names, name) > 0) return;
  if (names.size() == kMaxNames) names.erase(names.begin());
  names.push_back(name);
}

void adopt(Backend& backend, Baseline baseline) {
  const bool is_empty = backend.home->route->connect_query.empty() && baseline.values.empty();
  backend.baseline = is_empty ? Baseline{} : std::move(baseline);
  backend.home->warned_of_baseline = false;
  for (const auto& [name, value] : backend.baseline.values) {
    if (parser::is_custom_setting_name(name)) add_baseline_name(*backend.home, name);
  }
}

// Of the `candidates`, only those that are set are remembered. `is_scanned`: they include the
// names in the database's functions.
void query_baseline(const BackendServices& services, Backend& backend,
                    const std::vector<std::string>& candidates, bool is_scanned,
                    InternalQuery::Done done) {
  std::vector<std::string> names = backend.home->baseline_names;
  auto answered = [&backend, is_scanned, asked = names,
                   done = std::move(done)](InternalResult& result) {
    const auto findings = result.error ? std::nullopt : parse_findings(result.rows);
    const auto encoding = backend.parameters.find("client_encoding");
    backend.baseline = {.kind = Baseline::Kind::Unknown};
    if (findings && encoding != backend.parameters.end()) {
      adopt(backend, Baseline::of(*findings, asked, encoding->second));
      if (is_scanned) backend.home->scanned_for = backend.home->route->connect_query;
    } else if (!result.lost && !std::exchange(backend.home->warned_of_baseline, true)) {
      log::warning("cannot read what connect_query of database \"{}\" has set, so connections are "
                   "reset after each client that has settings: {}",
                   backend.key().database,
                   result.error ? result.error->one_line() : "unexpected rows");
    }
    done(result);
  };
  names.insert(names.end(), candidates.begin(), candidates.end());
  InternalQuery::start(services, backend, ask_baseline(names, backend.key().user), 1,
                       std::move(answered));
}

} // namespace

void record_baseline(const BackendServices& services, Backend& backend, InternalQuery::Done done) {
  const BackendGroup& group = *backend.home;
  std::vector<std::string> names = parser::named_settings(group.route->connect_query);
  const std::string& sql = group.route->connect_query; // empty if a login trigger is the reason
  const bool calls_function = sql.empty() || sql.find('(') != std::string::npos;
  if (!calls_function || group.scanned_for == sql || group.warned_of_baseline)
    return query_baseline(services, backend, names, false, std::move(done));
  auto scanned = [&services, &backend, names,
                  done = std::move(done)](InternalResult& result) mutable {
    if (result.lost) return done(result);
    std::ranges::move(lb::parse_setting_names(result.rows), std::back_inserter(names));
    const bool may_succeed_later = result.error && is_transient(result.error->sqlstate);
    query_baseline(services, backend, names, !may_succeed_later, std::move(done));
  };
  InternalQuery::start(services, backend, ask_setting_names(), 1, std::move(scanned));
}

bool can_return_to_baseline(const Backend& backend) {
  if (backend.baseline.kind == Baseline::Kind::Login || backend.image == nullptr) return true;
  bool is_covered = true;
  for (const StateImage::Setting& setting : backend.image->settings) {
    if (backend.baseline.covers(setting.parameter)) continue;
    is_covered = false;
    add_baseline_name(*backend.home, setting.parameter);
  }
  return is_covered;
}

} // namespace weir::child
