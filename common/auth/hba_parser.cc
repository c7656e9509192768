#include <arpa/inet.h>

#include <re2/re2.h>

#include <algorithm>
#include <array>
#include <optional>

#include "common/auth/auth_lexer.h"
#include "common/auth/hba.h"
#include "common/base/ascii.h"
#include "common/base/sqlstate.h"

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
// Valid in pg_hba.conf.
constexpr std::string_view kUnsupportedMethods[] = {"ident",  "gss", "sspi",
                                                    "radius", "bsd", "oauth"};

// For a line that PostgreSQL may accept. invalid_setting() is for a malformed one.
std::unexpected<Error> unsupported(std::string cause) {
  return fail(make_error(sqlstate::kFeatureNotSupported, std::move(cause)));
}

// For a line that would silently match no client. It is an error in every dialect.
std::unexpected<Error> misleading(std::string cause) {
  return fail(make_error(sqlstate::kSyntaxError, std::move(cause)));
}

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
  if (!field.front().unreadable.empty()) return invalid_setting(field.front().unreadable);
  return field.front();
}

Status add_name(const AuthToken& token, bool database, HbaNames& out) {
  if (!token.unreadable.empty()) return invalid_setting(token.unreadable);
  if (database ? token.is("samerole") || token.is("samegroup") : token.has_marker('+')) {
    return unsupported("role membership (" + quote_redacted(token.text) +
                       ") is not supported; list the names or use @file");
  }
  if (token.is("all")) {
    out.all = true;
  } else if (database && token.is("sameuser")) {
    out.same_user = true;
  } else if (database && token.is("replication")) {
    out.replication = true;
  } else if (token.is_pattern()) {
    if (RE2::PartialMatch(token.text, R"((^|[^\\])(\\\\)*\\[bB])"))
      return misleading(R"(\b and \B are no word boundaries in PostgreSQL; write \y and \Y)");
    auto pattern = compile_name_pattern(token);
    if (!pattern) return fail(pattern.error());
    out.patterns.push_back(std::move(*pattern));
  } else {
    out.names.push_back(token.text);
  }
  return {};
}

// Digits and dots alone are a mistyped address, which the resolver might accept ("10.1").
bool is_host_name(std::string_view text) {
  return text.find_first_not_of("0123456789.") != std::string_view::npos &&
         lower(text).find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789.-_") ==
             std::string::npos;
}

// PostgreSQL reads IPv4 addresses with inet_aton(), which also accepts "0" and "10.0.0". Other text
// is returned as it is.
std::string full_ipv4_form(const std::string& text) {
  in_addr address{};
  std::array<char, INET_ADDRSTRLEN> full{};
  if (text.find_first_not_of("0123456789.") != std::string::npos ||
      ::inet_aton(text.c_str(), &address) == 0)
    return text;
  return ::inet_ntop(AF_INET, &address, full.data(), full.size());
}

bool is_method_name(std::string_view text) {
  return std::ranges::count(kMethods, text, &Keyword<HbaMethod>::first) > 0;
}

Status take_method(Fields& fields, HbaEntry& entry) {
  auto token = take_single(fields, "authentication method");
  if (!token) return fail(token.error());
  const bool local = entry.type == Type::Local;
  if (local && token->text == "ident") token->text = "peer"; // as in PostgreSQL
  if (std::ranges::count(kUnsupportedMethods, token->text) > 0)
    return unsupported("the authentication method \"" + token->text + "\" is not supported");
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
  if (name == "pam_use_hostname" && value == "0") return {}; // the default
  if (rule.method == HbaMethod::Ldap) {
    ldap.emplace_back(name, value);
    return {};
  }
  if (name == "map" && (rule.method == HbaMethod::Cert || rule.method == HbaMethod::Peer)) {
    rule.map = value;
  } else if (name == "pamservice" && rule.method == HbaMethod::Pam) {
    rule.pam_service = value;
  } else {
    return unsupported("option " + quote_redacted(name) + " is not supported with the method " +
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
  if (!parsed)
    return unsupported(parsed.error().message); // the checks are stricter than PostgreSQL's
  rule.ldap = std::move(*parsed);
  return {};
}

// Reads one line to its end, whatever is wrong with it. A condition that cannot be evaluated is
// marked as unknown, and a method that cannot be applied becomes Reject.
class EntryParser {
public:
  EntryParser(const AuthLine& line, const ResolveNetworks& resolve) : fields_(line.fields) {
    take_type();
    take_names("database", entry_.databases);
    take_names("user", entry_.users);
    if (entry_.type != Type::Local) take_address();
    entry_.refusal.file = entry_.rule.file = line.file;
    entry_.refusal.line = entry_.rule.line = line.number;
    entry_.refusal.unenforceable = true;
    if (!note(take_method(fields_, entry_)) || !note(parse_rule_options(fields_, entry_)))
      entry_.rule = entry_.refusal;
    if (!entry_.host.empty()) resolve_host(resolve);
  }

  HbaEntry& entry() { return entry_; }
  // The first syntax error.
  const std::optional<std::string>& malformed() const { return malformed_; }
  const std::optional<std::string>& misleads() const { return misleading_; }
  // The first reason why the line cannot be enforced, which may be a syntax error.
  const std::optional<std::string>& problem() const { return problem_; }
  // About a line that is enforced, but probably not as its author expects.
  const std::vector<std::string>& remarks() const { return remarks_; }

private:
  // Records an error. Returns true if there is none.
  bool note(const Status& status) {
    if (status) return true;
    if (status.error().sqlstate == sqlstate::kSyntaxError) misleading_ = status.error().message;
    if (!problem_) problem_ = status.error().message;
    if (!malformed_ && status.error().sqlstate != sqlstate::kFeatureNotSupported)
      malformed_ = status.error().message;
    return false;
  }

  void take_type() {
    constexpr std::size_t kFieldsOfHostLine = 5;
    const Type guess = fields_.size() >= kFieldsOfHostLine ? Type::Host : Type::Local;
    const auto type = take_single(fields_, "connection type");
    if (note(type ? parse_keyword(kTypes, "connection type", type->text, entry_.type)
                  : fail(type.error())))
      return;
    entry_.type = guess;
    entry_.address_unknown = true;
  }

  void take_names(const std::string& what, HbaNames& out) {
    if (fields_.empty()) { // the line is too short to be a rule, so it matches no client
      note(invalid_setting("the line ends before the " + what));
      return;
    }
    for (const AuthToken& token : fields_.front()) {
      if (!note(add_name(token, what == "database", out))) out.has_unknown = true;
    }
    fields_ = fields_.subspan(1);
    std::sort(out.names.begin(), out.names.end());
  }

  void take_address() {
    if (note(parse_address())) return;
    entry_.address_unknown = true;
    entry_.any_address = entry_.networks.empty();
  }

  Status parse_address() {
    if (fields_.size() == 1 && fields_[0].size() == 1 && is_method_name(fields_[0][0].text))
      return invalid_setting("the address is missing before the authentication method");
    const auto token = take_single(fields_, "address");
    if (!token) return fail(token.error());
    const std::string& text = token->text;
    if (text.starts_with('.'))
      return unsupported("host name suffixes are not supported; use a CIDR address or a host name");
    if (token->is("all")) {
      entry_.any_address = true;
    } else if (is_host_name(text)) {
      entry_.host = text;
    } else {
      return parse_network(text);
    }
    return {};
  }

  Status parse_network(const std::string& text) {
    const std::size_t slash = text.find('/');
    const std::string written = text.substr(0, slash);
    const std::string address = full_ipv4_form(written);
    const bool ipv6 = address.find(':') != std::string::npos;
    std::optional<IpNetwork> network;
    if (slash != std::string::npos) {
      network = parse_cidr(address + text.substr(slash));
    } else if (parse_ip_address(address)) {
      network = take_mask(address);
      if (!network) {
        entry_.networks.push_back(*parse_cidr(address + (ipv6 ? "/128" : "/32")));
        return invalid_setting("address " + quote_redacted(text) +
                               " needs /bits or a mask of the same family");
      }
    }
    if (!network) return invalid_setting("invalid address " + quote_redacted(text));
    if (!(written + ".0.0.0").starts_with(address))
      remarks_.push_back("as in PostgreSQL, the address " + written + " means " + address);
    entry_.networks.push_back(*network);
    // IpNetwork takes ::ffff:10.0.0.1 for 10.0.0.1, but PostgreSQL and PgBouncer do not.
    if (ipv6 && network->address.family == AF_INET)
      return misleading("PostgreSQL ignores an IPv4-mapped IPv6 address; write the IPv4 address");
    return {};
  }

  std::optional<IpNetwork> take_mask(const std::string& address) {
    if (fields_.empty() || fields_[0].size() != 1) return std::nullopt;
    const std::string mask = full_ipv4_form(fields_[0][0].text);
    if (parse_ip_address(mask)) fields_ = fields_.subspan(1);
    return parse_masked_network(address, mask);
  }

  void resolve_host(const ResolveNetworks& resolve) {
    if (entry_.address_unknown) return entry_.host.clear(); // it may be any word of a stray line
    auto networks = resolve(entry_.host);
    if (networks) {
      entry_.networks = std::move(*networks);
      return;
    }
    entry_.unresolved = networks.error().sqlstate != sqlstate::kUndefinedObject;
    const bool refuses = entry_.unresolved && entry_.rule.method == HbaMethod::Reject;
    remarks_.push_back("could not resolve \"" + entry_.host + "\": " + networks.error().message +
                       (refuses ? "; until it resolves, the rule refuses clients from every address"
                                : "; until it resolves, the rule matches no client"));
  }

  Fields fields_; // those that are not yet read
  HbaEntry entry_;
  std::optional<std::string> malformed_;
  std::optional<std::string> misleading_;
  std::optional<std::string> problem_;
  std::vector<std::string> remarks_;
};

// PgBouncer skips a line with a host name, and takes a pattern for a name. A file that it has read
// may therefore contain trust rules that never applied.
bool trusts_more_than_pgbouncer(const HbaEntry& entry) {
  const bool has_pattern = !entry.databases.patterns.empty() || !entry.users.patterns.empty();
  return entry.rule.method == HbaMethod::Trust && (has_pattern || !entry.host.empty());
}

} // namespace

std::string_view hba_method_name(HbaMethod method) {
  for (const auto& [name, value] : kMethods) {
    if (value == method) return name;
  }
  return {};
}

Result<Hba> parse_hba(const std::string& path, const config::ReadFile& read,
                      const ResolveNetworks& resolve, const RuleFileOptions& options) {
  const auto lines = read_auth_lines(path, read, options);
  if (!lines) return fail(lines.error());
  Hba hba;
  if (lines->empty()) {
    hba.warnings.push_back(path + ": the file contains no rules");
    if (!options.tolerates_malformed) return invalid_setting(hba.warnings.back());
    hba.faults = hba.warnings;
  }
  for (const AuthLine& line : *lines) {
    EntryParser parser(line, resolve);
    if (parser.misleads()) return line.error(*parser.misleads());
    if (parser.malformed() && !options.tolerates_malformed) return line.error(*parser.malformed());
    if (parser.malformed()) hba.faults.push_back(line.message(*parser.malformed()));
    if (parser.problem()) {
      hba.warnings.push_back(line.message(
          *parser.problem() + "; a client is refused if its login depends on this rule"));
    }
    for (const std::string& remark : parser.remarks()) hba.warnings.push_back(line.message(remark));
    if (options.tolerates_malformed && trusts_more_than_pgbouncer(parser.entry())) {
      hba.warnings.push_back(
          line.message("this rule admits clients without a password; PgBouncer ignores it, because "
                       "it has a pattern, a host name, samehost or samenet"));
    }
    hba.entries.push_back(std::move(parser.entry()));
  }
  return hba;
}

} // namespace weir::auth
