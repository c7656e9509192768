#include <algorithm>

#include "common/auth/auth_lexer.h"
#include "common/auth/hba.h"
#include "common/base/ascii.h"

namespace weir::auth {
namespace {

using Type = HbaEntry::Type;
using Fields = std::span<const AuthField>;
template <typename T> using Keyword = std::pair<std::string_view, T>;

constexpr Keyword<Type> kTypes[] = {
    {"local", Type::Local},           {"host", Type::Host},
    {"hostssl", Type::HostSsl},       {"hostnossl", Type::HostNoSsl},
    {"hostgssenc", Type::HostGssEnc}, {"hostnogssenc", Type::Host}};
constexpr Keyword<HbaMethod> kMethods[] = {{"trust", HbaMethod::Trust},
                                           {"reject", HbaMethod::Reject},
                                           {"password", HbaMethod::Password},
                                           {"md5", HbaMethod::Md5},
                                           {"scram-sha-256", HbaMethod::ScramSha256},
                                           {"cert", HbaMethod::Cert},
                                           {"peer", HbaMethod::Peer},
                                           {"ldap", HbaMethod::Ldap},
                                           {"pam", HbaMethod::Pam}};
constexpr Keyword<ClientCert> kClientCerts[] = {{"verify-ca", ClientCert::VerifyCa},
                                                {"verify-full", ClientCert::VerifyFull},
                                                {"1", ClientCert::VerifyCa}};
constexpr Keyword<ClientName> kClientNames[] = {{"CN", ClientName::CommonName},
                                                {"DN", ClientName::DistinguishedName}};

template <typename T, std::size_t N>
Status parse_keyword(const Keyword<T> (&table)[N], const std::string& what, std::string_view text,
                     T& out) {
  std::string valid;
  for (const auto& [name, value] : table) {
    if (name == text) {
      out = value;
      return {};
    }
    valid.append(valid.empty() ? "" : ", ").append(name);
  }
  return invalid_setting("unsupported " + what + " " + quote_redacted(text) + "; use one of " +
                         valid);
}

Result<AuthToken> take_single(Fields& fields, const std::string& what) {
  if (fields.empty()) return invalid_setting("the line ends before the " + what);
  const AuthField& field = fields.front();
  fields = fields.subspan(1);
  if (field.size() != 1) return invalid_setting("multiple values for the " + what);
  return field.front();
}

Status add_name(const AuthToken& token, bool database, HbaNames& out) {
  if (database ? token.is("samerole") || token.is("samegroup") : token.has_marker('+')) {
    return invalid_setting("role membership (" + quote_redacted(token.text) +
                           ") is not supported; list the names or use @file");
  }
  if (token.is("all")) {
    out.all = true;
  } else if (database && token.is("sameuser")) {
    out.same_user = true;
  } else if (database && token.is("replication")) {
    out.replication = true;
  } else if (token.is_pattern()) {
    auto pattern = compile_name_pattern(token);
    if (!pattern) return fail(pattern.error());
    out.patterns.push_back(std::move(*pattern));
  } else {
    out.names.push_back(token.text);
  }
  return {};
}

Status take_names(Fields& fields, const std::string& what, HbaNames& out) {
  if (fields.empty()) return invalid_setting("the line ends before the " + what);
  for (const AuthToken& token : fields.front()) WEIR_TRY(add_name(token, what == "database", out));
  fields = fields.subspan(1);
  std::sort(out.names.begin(), out.names.end());
  return {};
}

// Digits and dots alone are a mistyped address, which the resolver might accept ("10.1").
bool is_host_name(std::string_view text) {
  return text.find_first_not_of("0123456789.") != std::string_view::npos &&
         lower(text).find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789.-_") ==
             std::string::npos;
}

// Returns the name that remains to be resolved, if any.
Result<std::string> take_address(Fields& fields, HbaEntry& entry) {
  const auto token = take_single(fields, "address");
  if (!token) return fail(token.error());
  const std::string& text = token->text;
  entry.any_address = token->is("all");
  if (entry.any_address) return std::string();
  if (text.starts_with('.'))
    return invalid_setting(
        "host name suffixes are not supported; use a CIDR address or a host name");
  if (is_host_name(text)) return text;
  auto network = parse_cidr(text);
  if (!network && parse_ip_address(text)) {
    if (const auto mask = take_single(fields, "mask"))
      network = parse_masked_network(text, mask->text);
    if (!network)
      return invalid_setting("address " + quote_redacted(text) +
                             " needs /bits or a mask of the same family");
  }
  if (!network) return invalid_setting("invalid address " + quote_redacted(text));
  entry.networks.push_back(*network);
  return std::string();
}

Status take_method(Fields& fields, HbaEntry& entry) {
  auto token = take_single(fields, "authentication method");
  if (!token) return fail(token.error());
  const bool local = entry.type == Type::Local;
  if (local && token->text == "ident") token->text = "peer"; // as in PostgreSQL
  HbaMethod& method = entry.rule.method;
  WEIR_TRY(parse_keyword(kMethods, "authentication method", token->text, method));
  if (method == HbaMethod::Peer && !local)
    return invalid_setting("peer authentication requires the connection type local");
  // PgBouncer accepts cert on a host line; clients without TLS then fail to authenticate.
  if (method == HbaMethod::Cert && entry.type != Type::HostSsl && entry.type != Type::Host)
    return invalid_setting("cert authentication requires the connection type hostssl");
  return {};
}

Status set_option(const std::string& name, const std::string& value, HbaEntry& entry,
                  AuthOptions& ldap) {
  HbaRule& rule = entry.rule;
  if (name == "clientcert" || name == "clientname") {
    if (entry.type != Type::HostSsl)
      return invalid_setting(name + " requires the connection type hostssl");
    return name == "clientcert" ? parse_keyword(kClientCerts, name, value, rule.client_cert)
                                : parse_keyword(kClientNames, name, value, rule.client_name);
  }
  if (rule.method == HbaMethod::Ldap) {
    ldap.emplace_back(name, value);
    return {};
  }
  if (name == "map" && (rule.method == HbaMethod::Cert || rule.method == HbaMethod::Peer)) {
    rule.map = value;
  } else if (name == "pamservice" && rule.method == HbaMethod::Pam) {
    rule.pam_service = value;
  } else {
    return invalid_setting("option " + quote_redacted(name) + " is not supported with the method " +
                           std::string(hba_method_name(rule.method)));
  }
  if (value.empty()) return invalid_setting(name + " needs a value");
  return {};
}

Status parse_rule_options(Fields fields, HbaEntry& entry) {
  const auto options = split_auth_options(fields);
  if (!options) return fail(options.error());
  AuthOptions ldap;
  for (const auto& [name, value] : *options) WEIR_TRY(set_option(name, value, entry, ldap));
  HbaRule& rule = entry.rule;
  if (rule.method == HbaMethod::Cert) rule.client_cert = ClientCert::VerifyFull;
  if (rule.client_name != ClientName::CommonName && rule.client_cert != ClientCert::VerifyFull)
    return invalid_setting("clientname requires the method cert or clientcert=verify-full");
  if (rule.method != HbaMethod::Ldap) return {};
  auto parsed = make_ldap_options(ldap);
  if (!parsed) return fail(parsed.error());
  rule.ldap = std::move(*parsed);
  return {};
}

Status take_type_and_names(Fields& fields, HbaEntry& entry) {
  const auto type = take_single(fields, "connection type");
  if (!type) return fail(type.error());
  WEIR_TRY(parse_keyword(kTypes, "connection type", type->text, entry.type));
  WEIR_TRY(take_names(fields, "database", entry.databases));
  return take_names(fields, "user", entry.users);
}

Result<HbaEntry> parse_entry(Fields fields, const ResolveNetworks& resolve) {
  HbaEntry entry;
  WEIR_TRY(take_type_and_names(fields, entry));
  const auto host = entry.type == Type::Local ? std::string() : take_address(fields, entry);
  if (!host) return fail(host.error());
  WEIR_TRY(take_method(fields, entry));
  WEIR_TRY(parse_rule_options(fields, entry));
  if (host->empty()) return entry;
  auto networks = resolve(*host);
  if (!networks)
    return invalid_setting("could not resolve \"" + *host + "\": " + networks.error().message);
  entry.host = *host;
  entry.networks = std::move(*networks);
  return entry;
}

} // namespace

std::string_view hba_method_name(HbaMethod method) {
  for (const auto& [name, value] : kMethods) {
    if (value == method) return name;
  }
  return {};
}

Result<Hba> parse_hba(const std::string& path, const config::ReadFile& read,
                      const ResolveNetworks& resolve) {
  const auto lines = read_auth_lines(path, read);
  if (!lines) return fail(lines.error());
  if (lines->empty()) return invalid_setting(path + ": the file contains no rules");
  Hba hba;
  for (const AuthLine& line : *lines) {
    auto entry = parse_entry(line.fields, resolve);
    if (!entry) return line.error(entry.error().message);
    entry->rule.file = line.file;
    entry->rule.line = line.number;
    hba.entries.push_back(std::move(*entry));
  }
  return hba;
}

} // namespace weir::auth
