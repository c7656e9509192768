// A PAM service in a temporary folder, backed by libpam-wrapper's pam_matrix module.
#pragma once

#include <filesystem>
#include <map>
#include <stdexcept>
#include <string>

#include "test/support/scoped_folder.h"

namespace weir::test {

class PamService {
public:
  // `extra_rules` are appended to the service file.
  explicit PamService(const std::map<std::string, std::string>& passwords,
                      const std::string& extra_rules = {}) {
    std::string users;
    for (const auto& [user, password] : passwords)
      users.append(user).append(":").append(password).append(":pgweir\n");
    folder_.write("users", users);
    const std::string rule =
        " required " + matrix_module() + " passdb=" + folder_.path("users") + "\n";
    folder_.write("pgweir", "auth" + rule + "account" + rule + extra_rules);
  }

  // The value for pamservice=.
  std::string path() const { return folder_.path("pgweir"); }

private:
  static std::string matrix_module() {
    for (const auto& architecture : std::filesystem::directory_iterator("/usr/lib")) {
      const auto file = architecture.path() / "pam_wrapper/pam_matrix.so";
      if (std::error_code ignored; std::filesystem::exists(file, ignored)) return file;
    }
    throw std::runtime_error("libpam-wrapper is not installed");
  }

  ScopedFolder folder_{"pam"};
};

} // namespace weir::test
