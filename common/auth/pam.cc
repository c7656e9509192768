#include "common/auth/pam.h"

#include <pwd.h>
#include <security/pam_appl.h>
#include <unistd.h>

#include <chrono>
#include <cstdlib>
#include <cstring>
#include <memory>
#include <mutex>
#include <system_error>
#include <thread>
#include <vector>

#include "common/base/sqlstate.h"

namespace weir::auth {
namespace {

struct PamExchange {
  const std::string& password;
  std::chrono::microseconds failure_delay{0};
};

// Answers hidden prompts with the password. PAM frees the responses.
int converse(int count, const pam_message** messages, pam_response** out, void* data) {
  if (count <= 0 || count > PAM_MAX_NUM_MSG || out == nullptr) return PAM_CONV_ERR;
  for (int i = 0; i < count; ++i) {
    const int style = messages[i]->msg_style;
    if (style != PAM_PROMPT_ECHO_OFF && style != PAM_ERROR_MSG && style != PAM_TEXT_INFO)
      return PAM_CONV_ERR;
  }
  *out = static_cast<pam_response*>(
      std::calloc(static_cast<std::size_t>(count), sizeof(pam_response)));
  if (*out == nullptr) return PAM_BUF_ERR;
  for (int i = 0; i < count; ++i) {
    if (messages[i]->msg_style == PAM_PROMPT_ECHO_OFF)
      (*out)[i].resp = ::strdup(static_cast<PamExchange*>(data)->password.c_str());
  }
  return PAM_SUCCESS;
}

void record_delay(int status, unsigned microseconds, void* data) {
  if (status != PAM_SUCCESS)
    static_cast<PamExchange*>(data)->failure_delay = std::chrono::microseconds(microseconds);
}

Status run_pam_stacks(const std::string& service, const std::string& user,
                      const std::string& remote_host, PamExchange& exchange) {
  // libpam is thread-safe, but modules need not be.
  static std::mutex mutex;
  const std::lock_guard lock(mutex);

  const std::string directory =
      service.starts_with('/') ? service.substr(0, service.rfind('/') + 1) : "";
  const pam_conv conversation{&converse, &exchange};
  pam_handle_t* handle = nullptr;
  int code = pam_start_confdir(service.c_str() + directory.size(), user.c_str(), &conversation,
                               directory.empty() ? nullptr : directory.c_str(), &handle);
  const auto failure = [&](const std::string& stage) {
    return fail(make_error(sqlstate::kInvalidPassword, "PAM " + stage + " failed for service \"" +
                                                           service +
                                                           "\": " + pam_strerror(nullptr, code)));
  };
  if (code != PAM_SUCCESS) return failure("setup");
  const auto end = [&code](pam_handle_t* started) { pam_end(started, code); };
  const std::unique_ptr<pam_handle_t, decltype(end)> owner(handle, end);

  code = pam_set_item(handle, PAM_FAIL_DELAY, reinterpret_cast<const void*>(&record_delay));
  if (code == PAM_SUCCESS && !remote_host.empty())
    code = pam_set_item(handle, PAM_RHOST, remote_host.c_str());
  if (code != PAM_SUCCESS) return failure("setup");
  code = pam_authenticate(handle, PAM_SILENT | PAM_DISALLOW_NULL_AUTHTOK);
  if (code != PAM_SUCCESS) return failure("authentication");
  code = pam_acct_mgmt(handle, PAM_SILENT | PAM_DISALLOW_NULL_AUTHTOK);
  if (code != PAM_SUCCESS) return failure("account check");
  return {};
}

} // namespace

Status check_pam(const std::string& service, const std::string& user, const std::string& password,
                 const std::string& remote_host) {
  if (user.empty() || password.empty())
    return fail(make_error(sqlstate::kInvalidPassword, "empty user name or password"));
  // libpam leaks memory each time that it cannot read the service file.
  if (service.starts_with('/') && ::access(service.c_str(), R_OK) != 0)
    return fail(
        make_error(sqlstate::kInvalidPassword, "cannot read the PAM service \"" + service + "\""));
  PamExchange exchange{password};
  Status result = run_pam_stacks(service, user, remote_host, exchange);
  // Outside the lock, so that a wrong password does not delay other threads.
  std::this_thread::sleep_for(exchange.failure_delay);
  return result;
}

Result<std::string> system_user_name(uid_t uid) {
  constexpr std::size_t kMaxEntrySize = 65536;
  std::vector<char> buffer(kMaxEntrySize);
  passwd entry{};
  passwd* found = nullptr;
  const int code = ::getpwuid_r(uid, &entry, buffer.data(), buffer.size(), &found);
  if (found != nullptr) return std::string(entry.pw_name);
  return fail(
      make_error(sqlstate::kInvalidAuthorization,
                 "could not look up local user ID " + std::to_string(uid) + ": " +
                     (code == 0 ? "user does not exist" : std::generic_category().message(code))));
}

} // namespace weir::auth
