#include "tools/rejoin/formats.h"

#include <algorithm>
#include <array>
#include <charconv>

#include "cluster/standbys/conninfo.h"
#include "common/base/ascii.h"
#include "common/base/text.h"
#include "common/base/text_lines.h"
#include "common/config/syntax/conf_lexer.h"
#include "common/pgclient/server_conninfo.h"
#include "tools/rejoin/report.h"

namespace weir::rejoin {
namespace {

constexpr const char* kDefaultPort = "5432";

std::vector<std::string> comma_list(std::string_view text) {
  std::vector<std::string> items;
  if (text.empty()) return items;
  for (const std::string_view item : split_fields(text, ',')) items.emplace_back(trim_spaces(item));
  return items;
}

// Earlier releases of init repeated a common port for each host. It also applies to added hosts.
std::vector<std::string> port_list(std::string_view text) {
  std::vector<std::string> ports = comma_list(text);
  if (!ports.empty() && std::ranges::count(ports, ports.front()) == std::ssize(ports))
    ports.resize(1);
  return ports;
}

struct Assignment {
  std::string name; // in lower case
  std::string value;
};

// Empty unless the line sets a parameter.
Assignment assignment_in(std::string_view line) {
  // With a second line, a carriage return in the value does not end the first.
  const config::ConfText lexed = config::lex_conf(fmt::format("{}\n#", line));
  if (lexed.entries.empty()) return {};
  Assignment found{lower(lexed.entries[0].name), lexed.entries[0].list_value};
  // Unlike Pgpool-II, PostgreSQL takes every backslash for an escape.
  for (std::size_t at = 0; (at = found.value.find('\\', at)) != std::string::npos; ++at)
    found.value.erase(at, 1);
  return found;
}

} // namespace

std::string value_of(const Settings& settings, const std::string& name) {
  const auto found = settings.find(name);
  return found == settings.end() ? "" : found->second;
}

std::uint64_t number_in(std::string_view text) {
  std::uint64_t number = 0;
  std::from_chars(text.data(), text.data() + text.size(), number);
  return number;
}

Result<Settings> parse_conninfo(std::string_view text) {
  std::string joined;
  for (const std::string_view line : text_lines(text)) {
    const std::string_view part = trim_spaces(line);
    if (part.empty() || part.starts_with('#')) continue;
    (joined += joined.empty() ? "" : " ") += part;
  }
  PQconninfoOption* const options = PQconninfoParse(joined.c_str(), nullptr);
  if (options == nullptr) {
    return refusal("the connection string is malformed",
                   "Example: host=db0,db1,db2 port=5432 user=pgweir_rejoin");
  }
  Settings settings;
  for (const auto& [keyword, value] : take_conninfo(options)) settings[keyword] = value;
  return settings;
}

Settings primary_conninfo_in(std::string_view text) {
  Settings settings;
  for (const auto& [keyword, value] : parse_server_conninfo(text).value_or(ConninfoOptions{}))
    settings[keyword] = value;
  return settings;
}

std::string format_conninfo(const Settings& settings) {
  std::string text;
  for (const auto& [keyword, value] : settings)
    text +=
        fmt::format("{}{}={}", text.empty() ? "" : " ", keyword, cluster::conninfo_value(value));
  return text;
}

Result<std::vector<Address>> addresses_in(const Settings& conninfo) {
  const auto hosts = comma_list(value_of(conninfo, "host"));
  const auto numeric = comma_list(value_of(conninfo, "hostaddr"));
  const auto ports = port_list(value_of(conninfo, "port"));
  const std::size_t count = std::max(hosts.size(), numeric.size());
  const bool hosts_match = hosts.empty() || numeric.empty() || hosts.size() == numeric.size();
  if (!hosts_match || (ports.size() > 1 && ports.size() != count))
    return refusal("the lists of hosts and ports in the connection string differ in length");
  std::vector<Address> addresses;
  for (std::size_t i = 0; i < count; ++i) {
    const std::string port = ports.empty() ? "" : ports[ports.size() == 1 ? 0 : i];
    Address address{hosts.empty() ? "" : hosts[i], port.empty() ? kDefaultPort : port,
                    numeric.empty() ? "" : numeric[i]};
    if (address.host.empty() && address.hostaddr.empty())
      return refusal("the connection string lists an empty host");
    addresses.push_back(std::move(address));
  }
  return addresses;
}

Settings at_address(Settings conninfo, const Address& address) {
  for (const char* keyword : {"host", "hostaddr", "target_session_attrs", "load_balance_hosts",
                              "replication", "application_name", "fallback_application_name"})
    conninfo.erase(keyword);
  if (!address.host.empty()) conninfo["host"] = address.host;
  if (!address.hostaddr.empty()) conninfo["hostaddr"] = address.hostaddr;
  conninfo["port"] = address.port;
  return conninfo;
}

Address parse_address(std::string_view text, const std::vector<Address>& listed) {
  const std::size_t colon = text.rfind(':');
  const bool has_port =
      colon != std::string_view::npos && (text.find(':') == colon || text.find("]:") == colon - 1);
  std::string_view host = has_port ? text.substr(0, colon) : text;
  if (host.starts_with('[') && host.ends_with(']')) host = host.substr(1, host.size() - 2);
  const std::string port(has_port ? text.substr(colon + 1) : "");
  for (const Address& address : listed) {
    if (address.host == host && (port.empty() || address.port == port)) return address;
  }
  return {std::string(host), port.empty() ? kDefaultPort : port};
}

std::string passfile_line(const Settings& conninfo) {
  const auto field = [&conninfo](const char* keyword) {
    return with_replaced(with_replaced(value_of(conninfo, keyword), "\\", "\\\\"), ":", "\\:");
  };
  return fmt::format("*:*:*:{}:{}\n", field("user"), field("password"));
}

bool is_network_error(std::string_view message) {
  constexpr std::array kSigns{"timeout expired",
                              "Connection timed out",
                              "Connection refused",
                              "Connection reset",
                              "No route to host",
                              "Host is down",
                              "Network is ",
                              "Cannot assign requested address",
                              "could not translate host name",
                              "failed: No such file or directory",
                              "server closed the connection",
                              "SSL SYSCALL error",
                              "unexpected eof"};
  // A host name with several addresses has a message for each, and one of them may have answered.
  constexpr std::array kAnswers{"FATAL:", "fe_sendauth", "certificate ", "private key"};
  const auto mentions = [message](const char* text) {
    return message.find(text) != std::string_view::npos;
  };
  return std::ranges::any_of(kSigns, mentions) && std::ranges::none_of(kAnswers, mentions);
}

bool is_handshake_error(std::string_view message) {
  return message.find("SSL error: ") != std::string_view::npos &&
         message.find("FATAL:") == std::string_view::npos;
}

std::uint64_t mark_timeline(std::string_view slot, std::string_view kind) {
  const std::uint64_t timeline = number_in(slot.substr(slot.rfind('_') + 1));
  return slot == fmt::format("pgweir_{}_{}", kind, timeline) ? timeline : 0;
}

bool is_logical_slot(std::string_view state) {
  constexpr std::size_t kDatabaseOid = 16 + 64; // after the header and the name
  return state.size() > kDatabaseOid &&
         state.substr(kDatabaseOid, 4).find_first_not_of('\0') != std::string_view::npos;
}

std::vector<std::string> without_recovery_targets(const std::vector<std::string>& arguments) {
  std::vector<std::string> kept;
  for (const std::string& word : arguments) {
    std::string name = lower(word);
    std::ranges::replace(name, '-', '_');
    if (name.starts_with("recovery_target") && !kept.empty() && kept.back() == "-c") {
      kept.pop_back();
    } else if (!name.starts_with("__recovery_target") && !name.starts_with("_crecovery_target")) {
      kept.push_back(word);
    }
  }
  return kept;
}

Settings parse_control_data(std::string_view text) {
  if (text.find("CRC") != std::string_view::npos) return {};
  Settings fields;
  for (const std::string_view line : text_lines(text)) {
    const std::size_t colon = line.find(':');
    if (colon != std::string_view::npos)
      fields.emplace(line.substr(0, colon), trim_spaces(line.substr(colon + 1)));
  }
  return fields.contains("Database system identifier") ? fields : Settings{};
}

bool logs_hint_bits(const Settings& control) {
  return value_of(control, "wal_log_hints setting") == "on" ||
         number_in(value_of(control, "Data page checksum version")) != 0;
}

// PostgreSQL puts each argument in double quotes, and escapes nothing.
std::vector<std::string> parse_postmaster_options(std::string_view text) {
  text = text.substr(0, text.find('\n'));
  std::size_t at = text.find(" \"");
  std::vector<std::string> words{std::string(text.substr(0, at))};
  if (at == std::string_view::npos || !text.ends_with('"')) return words;
  text.remove_prefix(at + 2);
  if (!text.empty()) text.remove_suffix(1);
  while ((at = text.find("\" \"")) != std::string_view::npos) {
    words.emplace_back(text.substr(0, at));
    text.remove_prefix(at + 3);
  }
  words.emplace_back(text);
  return words;
}

std::string setting_in(std::string_view text, std::string_view name) {
  std::string value;
  for (const std::string_view line : text_lines(text)) {
    if (Assignment found = assignment_in(line); found.name == name) value = std::move(found.value);
  }
  return value;
}

std::string setting_line(std::string_view name, std::string_view value) {
  const std::string doubled =
      with_replaced(with_replaced(std::string(value), "\\", "\\\\"), "'", "''");
  return fmt::format("{} = '{}'\n", name, with_replaced(doubled, "\n", "\\n"));
}

std::string with_settings(std::string_view text, const Settings& settings) {
  std::string out;
  for (const std::string_view line : text_lines(text)) {
    if (!settings.contains(assignment_in(line).name)) (out += line) += '\n';
  }
  for (const auto& [name, value] : settings) out += setting_line(name, value);
  return out;
}

std::string standby_auto_conf(std::string_view text, const Settings& settings) {
  std::string out;
  for (const std::string_view line : text_lines(text)) {
    const auto [name, value] = assignment_in(line);
    const bool obstacle = name == "default_transaction_read_only" ||
                          name.starts_with("recovery_target") ||
                          (name == "wal_keep_size" && value == kKeepAllWal);
    if (!obstacle) (out += line) += '\n';
  }
  return with_settings(out, settings);
}

} // namespace weir::rejoin
