#include "common/auth/ldap_library.h"

#include <dlfcn.h>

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
  LdapLibrary library{handle};
  if (!library.missing.empty())
    return invalid_setting("the installed libldap has no symbol " + library.missing);
  return library;
}

const Result<LdapLibrary>& opened_library() {
  static const Result<LdapLibrary> library = open_library();
  return library;
}

} // namespace

LdapLibrary::Symbol LdapLibrary::find(const char* name) {
  void* address = ::dlsym(handle, name);
  if (address == nullptr) missing = name;
  return {address};
}

Status load_ldap() {
  return opened_library() ? Status() : fail(opened_library().error());
}

const LdapLibrary& libldap() {
  return *opened_library();
}

} // namespace weir::auth
