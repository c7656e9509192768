#include "common/auth/ldap_library.h"

#include <dlfcn.h>

#include "common/auth/auth_lexer.h"

namespace weir::auth {
namespace {

Result<LdapLibrary> open_library() {
  void* handle = nullptr;
  for (const char* file : {"libldap.so.2", "libldap-2.5.so.0"}) {
    if (handle == nullptr) handle = ::dlopen(file, RTLD_NOW | RTLD_LOCAL);
  }
  if (handle == nullptr)
    return invalid_setting("LDAP authentication needs libldap.so.2 or libldap-2.5.so.0; install "
                           "OpenLDAP's client library and restart pgweir");
  LdapLibrary library;
  std::string missing;
  const auto resolve = [&]<typename Pointer>(Pointer& symbol, const char* name) {
    symbol = reinterpret_cast<Pointer>(::dlsym(handle, name));
    if (symbol == nullptr) missing = name;
  };
  resolve(library.option_on, "ber_pvt_opt_on");
  resolve(library.sockbuf_ctrl, "ber_sockbuf_ctrl");
  resolve(library.count_entries, "ldap_count_entries");
  resolve(library.err2string, "ldap_err2string");
  resolve(library.first_entry, "ldap_first_entry");
  resolve(library.free_urldesc, "ldap_free_urldesc");
  resolve(library.get_dn, "ldap_get_dn");
  resolve(library.get_option, "ldap_get_option");
  resolve(library.initialize, "ldap_initialize");
  resolve(library.memfree, "ldap_memfree");
  resolve(library.msgfree, "ldap_msgfree");
  resolve(library.sasl_bind_s, "ldap_sasl_bind_s");
  resolve(library.search_ext_s, "ldap_search_ext_s");
  resolve(library.set_option, "ldap_set_option");
  resolve(library.start_tls_s, "ldap_start_tls_s");
  resolve(library.unbind_ext, "ldap_unbind_ext");
  resolve(library.url_parse, "ldap_url_parse");
  if (!missing.empty()) return invalid_setting("the installed libldap has no symbol " + missing);
  return library;
}

const Result<LdapLibrary>& opened_library() {
  static const Result<LdapLibrary> library = open_library();
  return library;
}

} // namespace

Status load_ldap() {
  return opened_library() ? Status() : fail(opened_library().error());
}

const LdapLibrary& libldap() {
  return *opened_library();
}

} // namespace weir::auth
