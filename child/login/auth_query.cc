#include "child/login/auth_query.h"

#include <fmt/format.h>

#include "common/auth/citext_comparison.h"
#include "common/base/sqlstate.h"
#include "common/config/parameter.h"

namespace weir::child {
namespace {

bool is_default_query(std::string_view sql) {
  static const std::string_view default_query = config::find_parameter("auth_query")->default_text;
  return sql == default_query;
}

} // namespace

ServiceQuery make_auth_query(const config::EffectiveAuthQuery& settings, const std::string& user) {
  ServiceQuery query{{settings.database, settings.user, {}, {}}, settings.query, {user}};
  query.may_need_role_path = !is_default_query(settings.query);
  if (query.may_need_role_path) query.if_empty = auth::with_citext_comparison(settings.query);
  return query;
}

Result<StoredUser> read_auth_query(const Result<QueryRows>& rows, const std::string& user) {
  const auto unknown = [](std::string problem) {
    return StoredUser{false, std::nullopt, std::move(problem)};
  };
  if (!rows) {
    // An unauthenticated client must not learn which databases exist.
    if (rows.error().sqlstate == sqlstate::kInvalidCatalogName)
      return unknown("auth_query could not run: " + rows.error().message);
    return fail(rows.error());
  }
  if (rows->size() > 1)
    return fail(
        make_error(sqlstate::kInternalError,
                   fmt::format("expected at most 1 row from auth_query, not {}", rows->size())));
  if (rows->empty())
    return unknown(
        "auth_query did not return the user. The lookup that pgweir init installs leaves out superusers and pgweir's own roles");
  const auto& row = rows->front();
  if (row.size() != 2)
    return fail(make_error(sqlstate::kInternalError,
                           fmt::format("expected 2 columns from auth_query, not {}", row.size())));
  if (row[0] != user) return unknown("auth_query did not return the user");
  const std::string password = row[1].value_or("");
  if (password.empty())
    return StoredUser{true, std::nullopt, "auth_query returned no password; it may have expired"};
  auth::Secret secret = auth::Secret::from_stored(password);
  // The prefixes of pool_passwd have no meaning here.
  if (secret.kind() == auth::Secret::Kind::Plain) secret = auth::Secret::from_plain(password);
  return StoredUser{true, std::move(secret), {}};
}

auth::AskedMethod method_of_role_password(const config::EffectiveAuthQuery& settings,
                                          const StoredUser& stored) {
  constexpr std::string_view kQueryOfInit = "SELECT * FROM pgweir_auth.lookup($1)";
  const bool reads_catalog = is_default_query(settings.query) || settings.query == kQueryOfInit;
  if (!reads_catalog || !stored.secret || stored.secret->kind() == auth::Secret::Kind::Plain)
    return auth::AskedMethod::Unknown;
  return stored.secret->kind() == auth::Secret::Kind::Scram ? auth::AskedMethod::Scram
                                                            : auth::AskedMethod::Md5;
}

} // namespace weir::child
