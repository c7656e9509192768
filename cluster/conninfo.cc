#include "cluster/conninfo.h"

#include <fmt/format.h>
#include <libpq-fe.h>

#include <algorithm>
#include <memory>
#include <vector>

#include "common/base/sqlstate.h"

namespace weir::cluster {
namespace {

struct Setting {
  std::string keyword;
  std::string value;
};
using Settings = std::vector<Setting>;

constexpr std::string_view kSpace = " \t\n\r\f\v";

bool is_space(char c) {
  return kSpace.find(c) != std::string_view::npos;
}

tl::unexpected<Error> malformed(std::string_view what) {
  return fail(make_error(sqlstate::kInvalidParameterValue,
                         fmt::format("could not parse primary_conninfo: {}", what)));
}

// A value from AT on; AT is behind it then. As libpq's conninfo_parse: \ takes the next character
// as it is, inside quotes and out.
bool take_value(std::string_view text, std::size_t& at, std::string& value) {
  const bool quoted = at < text.size() && text[at] == '\'';
  if (quoted) ++at;
  for (; at < text.size(); ++at) {
    if (quoted ? text[at] == '\'' : is_space(text[at])) break;
    if (text[at] == '\\' && ++at == text.size()) break;
    value += text[at];
  }
  if (!quoted) return true;
  return at < text.size() && text[at++] == '\'';
}

Result<Settings> keywords(std::string_view text) {
  const auto skip = [&text](std::size_t at) {
    return std::min(text.find_first_not_of(kSpace, at), text.size());
  };
  Settings settings;
  for (std::size_t at = skip(0); at < text.size(); at = skip(at)) {
    const std::size_t end = std::min(text.find_first_of(" \t\n\r\f\v=", at), text.size());
    Setting setting{std::string(text.substr(at, end - at)), {}};
    at = skip(end);
    if (setting.keyword.empty() || at == text.size() || text[at] != '=')
      return malformed("a keyword has no value");
    at = skip(at + 1);
    if (!take_value(text, at, setting.value)) return malformed("unterminated quoted string");
    settings.push_back(std::move(setting));
  }
  return settings;
}

Result<Settings> uri(const std::string& text) {
  char* raw_problem = nullptr;
  const std::unique_ptr<PQconninfoOption, void (*)(PQconninfoOption*)> options(
      PQconninfoParse(text.c_str(), &raw_problem), PQconninfoFree);
  const std::unique_ptr<char, void (*)(void*)> problem(raw_problem, PQfreemem);
  // libpq's words may hold parts of the text, and so a password.
  if (options == nullptr) return malformed("invalid connection URI");
  Settings settings;
  for (const PQconninfoOption* option = options.get(); option->keyword != nullptr; ++option) {
    if (option->val != nullptr) settings.push_back({option->keyword, option->val});
  }
  return settings;
}

Result<Settings> settings_in(std::string_view conninfo) {
  const bool is_uri = conninfo.starts_with("postgres://") || conninfo.starts_with("postgresql://");
  return is_uri ? uri(std::string(conninfo)) : keywords(conninfo);
}

} // namespace

bool is_local_host(std::string_view host) {
  const bool is_socket = host.empty() || host.starts_with('/') || host.starts_with('@');
  const bool is_loopback = host == "localhost" || host == "::1" || host.starts_with("127.");
  return is_socket || is_loopback;
}

std::string conninfo_value(std::string_view value) {
  const bool plain =
      !value.empty() && value.find_first_of(" \t\n\r\f\v'\\") == std::string_view::npos;
  if (plain) return std::string(value);
  std::string out = "'";
  for (const char c : value) {
    if (c == '\'' || c == '\\') out += '\\';
    out += c;
  }
  return out + "'";
}

Result<SenderAddress> sender_in(std::string_view conninfo) {
  const auto settings = settings_in(conninfo);
  if (!settings) return fail(settings.error());
  SenderAddress sender;
  std::string hostaddr;
  for (const Setting& setting : *settings) { // of several the last one counts
    if (setting.keyword == "host") sender.host = setting.value;
    if (setting.keyword == "hostaddr") hostaddr = setting.value;
    if (setting.keyword == "port") sender.port = setting.value;
  }
  if (sender.host.empty()) sender.host = hostaddr;
  return sender;
}

Result<std::string> with_sender(std::string_view conninfo, std::string_view host, int port) {
  auto settings = settings_in(conninfo);
  if (!settings) return fail(settings.error());
  std::string out = fmt::format("host={} port={}", conninfo_value(host), port);
  for (const Setting& setting : *settings) {
    if (setting.keyword == "host" || setting.keyword == "hostaddr" || setting.keyword == "port")
      continue;
    out += fmt::format(" {}={}", setting.keyword, conninfo_value(setting.value));
  }
  return out;
}

Result<std::string> with_application_name(std::string_view conninfo, std::string_view name) {
  const auto settings = settings_in(conninfo);
  if (!settings) return fail(settings.error());
  if (settings->empty()) return malformed("it is empty");
  std::string out;
  for (const Setting& setting : *settings) {
    if (setting.keyword != "application_name")
      out += fmt::format("{}={} ", setting.keyword, conninfo_value(setting.value));
  }
  return out + "application_name=" + conninfo_value(name);
}

} // namespace weir::cluster
