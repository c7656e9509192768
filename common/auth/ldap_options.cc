#include <algorithm>
#include <map>
#include <memory>
#include <sstream>

#include "common/auth/auth_lexer.h"
#include "common/auth/ip_network.h"
#include "common/auth/ldap.h"
#include "common/auth/ldap_library.h"
#include "common/base/number.h"

namespace weir::auth {
namespace {

using Values = std::map<std::string, std::string>;
using ParsedUrl = std::unique_ptr<LDAPURLDesc, decltype(&ldap_free_urldesc)>;

constexpr std::string_view kOptionNames[] = {
    "ldapserver",          "ldapport",         "ldapscheme", "ldaptls",           "ldapcacert",
    "ldapprefix",          "ldapsuffix",       "ldapbasedn", "ldapbinddn",        "ldapbindpasswd",
    "ldapsearchattribute", "ldapsearchfilter", "ldapurl",    "backend_use_passwd"};

std::string value_of(const Values& values, const std::string& name, const char* fallback = "") {
  const auto found = values.find(name);
  return found == values.end() ? fallback : found->second;
}

Result<Values> collect_values(const AuthOptions& options) {
  Values values;
  for (const auto& [name, value] : options) {
    if (std::count(std::begin(kOptionNames), std::end(kOptionNames), name) == 0) {
      // After an unquoted password, the name may be the rest of that password.
      const std::string which =
          values.contains("ldapbindpasswd") ? "after ldapbindpasswd" : quote_redacted(name);
      return invalid_setting("unknown LDAP option " + which +
                             "; quote values that contain blanks or commas");
    }
    if ((name == "ldaptls" || name == "backend_use_passwd") && value != "0" && value != "1")
      return invalid_setting(name + " must be 0 or 1");
    if (!values.emplace(name, value).second) return invalid_setting(name + " is given twice");
  }
  return values;
}

ParsedUrl parse_url(const std::string& text) {
  LDAPURLDesc* url = nullptr;
  const bool parsed = libldap().url_parse(text.c_str(), &url) == LDAP_URL_SUCCESS;
  return {parsed ? url : nullptr, libldap().free_urldesc};
}

// Adds the options that ldapurl stands for.
Status expand_url(Values& values, LdapOptions& out) {
  if (!values.contains("ldapurl")) return {};
  const ParsedUrl url = parse_url(values.at("ldapurl"));
  if (!url) return invalid_setting("ldapurl is not a valid LDAP URL");
  if (url->lud_exts != nullptr) return invalid_setting("ldapurl extensions are not supported");
  const std::pair<std::string, const char*> parts[] = {
      {"ldapscheme", url->lud_scheme},
      {"ldapserver", url->lud_host},
      {"ldapbasedn", url->lud_dn},
      {"ldapsearchattribute", url->lud_attrs != nullptr ? url->lud_attrs[0] : nullptr},
      {"ldapsearchfilter", url->lud_filter}};
  for (const auto& [name, value] : parts) {
    if (value != nullptr && *value != '\0' && values.emplace(name, value).first->second != value)
      return invalid_setting(name + " conflicts with ldapurl");
  }
  values.emplace("ldapport", std::to_string(url->lud_port));
  if (url->lud_dn == nullptr || *url->lud_dn == '\0') return {};
  if (url->lud_scope < LDAP_SCOPE_BASE || url->lud_scope > LDAP_SCOPE_SUBTREE)
    return invalid_setting("the scope in ldapurl must be base, one or sub");
  out.scope = static_cast<LdapOptions::Scope>(url->lud_scope);
  return {};
}

bool is_port(std::string_view text) {
  return parse_number<std::uint16_t>(text).value_or(0) != 0;
}

Result<std::string> server_url(const std::string& scheme, std::string host,
                               const std::string& port) {
  if (host.find(':') != std::string::npos && parse_ip_address(host)) host = '[' + host + ']';
  if (host.ends_with(']') || host.find(':') == std::string::npos) host.append(":").append(port);
  std::string url = scheme + "://" + host;
  if (host.starts_with(':') || host.find_first_of("/?,@") != std::string::npos ||
      !is_port(host.substr(host.rfind(':') + 1)) || !parse_url(url))
    return invalid_setting("ldapserver must be a blank-separated list of host or host:port");
  return url;
}

Status set_servers(const Values& values, LdapOptions& out) {
  const std::string scheme = value_of(values, "ldapscheme", "ldap");
  const bool ldaps = scheme == "ldaps";
  if (!ldaps && scheme != "ldap") return invalid_setting("ldapscheme must be ldap or ldaps");
  const std::string port = value_of(values, "ldapport", ldaps ? "636" : "389");
  if (!is_port(port)) return invalid_setting("ldapport must be between 1 and 65535");
  std::istringstream hosts(value_of(values, "ldapserver"));
  for (std::string host; hosts >> host;) {
    auto url = server_url(scheme, host, port);
    if (!url) return fail(url.error());
    out.urls.push_back(std::move(*url));
  }
  if (out.urls.empty()) return invalid_setting("LDAP requires ldapserver or a host in ldapurl");
  out.start_tls = value_of(values, "ldaptls") == "1";
  if (out.start_tls && ldaps) return invalid_setting("ldaptls=1 cannot be combined with ldaps");
  if (!values.contains("ldapcacert")) return {};
  out.ca_file = values.at("ldapcacert");
  if (!out.start_tls && !ldaps) return invalid_setting("ldapcacert requires ldaptls=1 or ldaps");
  if (!out.ca_file.starts_with('/')) return invalid_setting("ldapcacert must be an absolute path");
  return {};
}

Status set_simple_bind(const Values& values, LdapOptions& out) {
  for (const std::string name :
       {"ldapbasedn", "ldapbinddn", "ldapbindpasswd", "ldapsearchattribute", "ldapsearchfilter"}) {
    if (values.contains(name))
      return invalid_setting(name + " cannot be combined with ldapprefix or ldapsuffix");
  }
  out.prefix = value_of(values, "ldapprefix");
  out.suffix = value_of(values, "ldapsuffix");
  return {};
}

Status set_search(const Values& values, LdapOptions& out) {
  out.base_dn = value_of(values, "ldapbasedn");
  if (out.base_dn.empty())
    return invalid_setting("LDAP requires ldapbasedn, ldapprefix or ldapsuffix");
  if (values.contains("ldapsearchattribute") && values.contains("ldapsearchfilter"))
    return invalid_setting("ldapsearchattribute cannot be combined with ldapsearchfilter");
  const std::string by_attribute =
      '(' + value_of(values, "ldapsearchattribute", "uid") + "=$username)";
  out.search_filter = value_of(values, "ldapsearchfilter", by_attribute.c_str());
  // Otherwise the password of one entry would log in every user.
  if (out.search_filter.find("$username") == std::string::npos)
    return invalid_setting("ldapsearchfilter must contain $username");
  out.bind_dn = value_of(values, "ldapbinddn");
  out.bind_password = value_of(values, "ldapbindpasswd");
  if (out.bind_dn.empty() && !out.bind_password.empty())
    return invalid_setting("ldapbindpasswd requires ldapbinddn");
  return {};
}

} // namespace

Result<LdapOptions> make_ldap_options(const AuthOptions& options) {
  auto values = collect_values(options);
  if (!values) return fail(values.error());
  WEIR_TRY(load_ldap());
  LdapOptions out;
  WEIR_TRY(expand_url(*values, out));
  WEIR_TRY(set_servers(*values, out));
  const bool simple = values->contains("ldapprefix") || values->contains("ldapsuffix");
  WEIR_TRY(simple ? set_simple_bind(*values, out) : set_search(*values, out));
  out.backend_use_passwd = value_of(*values, "backend_use_passwd") == "1";
  return out;
}

Result<LdapOptions> parse_ldap_options(std::string_view text) {
  return split_auth_fields(text).and_then(split_auth_options).and_then(make_ldap_options);
}

} // namespace weir::auth
