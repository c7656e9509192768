#include "child/session/core/parameter_reporter.h"

#include "child/protocol/batch.h"
#include "common/wire/encode.h"

namespace weir::child {
namespace {

constexpr std::string_view kInHotStandby = "in_hot_standby";

template <typename List> auto* reported_value(List& list, std::string_view name) {
  const auto it = std::ranges::find(list, name, &ParameterList::value_type::first);
  return it != list.end() ? &it->second : nullptr;
}

} // namespace

void ParameterReporter::on_login(ParameterList own, std::string& out) {
  own_ = std::move(own);
  login_change_ = client_.login->checked_change;
  if (client_.standby_only) record(kInHotStandby, "on");
  const ParameterList& shared = client_.login->parameters;
  for (const auto& [name, usual] :
       client_.identity.is_replication() || shared.empty() ? own_ : shared) {
    const std::string* changed = reported_value(own_, name);
    wire::encode_parameter_status(out, name, changed != nullptr ? *changed : usual);
  }
}

void ParameterReporter::on_route_changed() {
  const std::string_view value = client_.standby_only ? "on" : "off";
  if (record(kInHotStandby, value)) output_.parameter(kInHotStandby, value);
}

std::string_view ParameterReporter::value(std::string_view name) const {
  const std::string* found = reported_value(own_, name);
  if (found == nullptr) found = reported_value(client_.login->parameters, name);
  return found != nullptr ? *found : std::string_view();
}

bool ParameterReporter::update(const Backend& backend, std::string_view name,
                               std::string_view value) {
  if (client_.standby_only) return name != kInHotStandby && record(name, value);
  if (!client_.is_primary(backend) &&
      is_one_of(name, kInHotStandby, "server_version", "server_encoding", "integer_datetimes",
                "default_transaction_read_only"))
    return false;
  return record(name, value);
}

bool ParameterReporter::record(std::string_view name, std::string_view value) {
  if (std::string* known = reported_value(own_, name)) {
    if (*known == value) return false;
    *known = value;
    has_changed_ = true;
    return true;
  }
  const std::string* shared = reported_value(client_.login->parameters, name);
  if ((shared != nullptr && *shared == value) || own_.size() >= ReportedParameters::kMaxNames)
    return false;
  own_.emplace_back(name, value);
  has_changed_ = true;
  return true;
}

void ParameterReporter::report(const Backend& backend, std::string_view name,
                               std::string_view value) {
  if (update(backend, name, value)) output_.parameter(name, value);
}

void ParameterReporter::report_all(const Backend& backend) {
  login_change_ = backend.login_change;
  for (const auto& [name, value] : backend.parameters) report(backend, name, value);
}

void ParameterReporter::copy_shared_values() {
  for (const auto& shared : client_.login->parameters) {
    if (reported_value(own_, shared.first) == nullptr &&
        own_.size() < ReportedParameters::kMaxNames)
      own_.push_back(shared);
  }
}

} // namespace weir::child
