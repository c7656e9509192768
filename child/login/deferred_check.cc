#include "child/login/deferred_check.h"

#include "child/login/auth_policy.h"

namespace weir::child {

DeferredCheck::DeferredCheck(const LoginServices& services, const ClientIdentity& client,
                             const std::optional<auth::Secret>& secret, Done done)
    : check_(services, client.key, secret,
             [&credentials = services.credentials, target = client.key.target(), user = client.user,
              secret, done = std::move(done)](const Result<AccessVerdict>& verdict) {
               if (!verdict) return done(fail(verdict.error()));
               if (!verdict->accepted) return done(fail(no_password_for_server(user)));
               if (secret && verdict->method != auth::AskedMethod::Trust)
                 credentials.accepted(target, *secret, verdict->began);
               done({});
             }) {}

} // namespace weir::child
