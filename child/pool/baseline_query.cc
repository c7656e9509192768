#include "child/pool/baseline_query.h"

#include <algorithm>
#include <utility>

#include "child/pool/backend_group.h"
#include "common/base/ascii.h"
#include "common/base/log.h"
#include "parser/setting_names.h"

namespace weir::child {
namespace {

void add_baseline_name(BackendGroup& group, const std::string& name) {
  constexpr std::size_t kMaxNames = 64; // they travel with a connection that changes its child
  std::vector<std::string>& names = group.baseline_names;
  if (!is_ascii(name) || std::ranges::count(names, name) > 0) return;
  if (names.size() == kMaxNames) names.erase(names.begin());
  names.push_back(name);
}

} // namespace

void record_baseline(const BackendServices& services, Backend& backend, InternalQuery::Done done) {
  BackendGroup& group = *backend.home;
  for (const std::string& name : parser::named_settings(group.times.connect_query))
    add_baseline_name(group, name);
  auto answered = [&backend, asked = group.baseline_names,
                   done = std::move(done)](InternalResult& result) {
    const auto findings = result.error ? std::nullopt : parse_findings(result.rows);
    const auto encoding = backend.parameters.find("client_encoding");
    backend.baseline = {.kind = Baseline::Kind::Unknown};
    if (findings && encoding != backend.parameters.end()) {
      backend.baseline = Baseline::of(*findings, asked, encoding->second);
    } else if (!result.lost && !std::exchange(backend.home->warned_of_baseline, true)) {
      log::warning("cannot read what connect_query of database \"{}\" has set, so connections are "
                   "reset after each client that has settings: {}",
                   backend.key().database,
                   result.error ? result.error->one_line() : "unexpected rows");
    }
    done(result);
  };
  InternalQuery::start(services, backend, ask_baseline(group.baseline_names, backend.key().user), 1,
                       std::move(answered));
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
