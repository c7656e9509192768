#include "common/security/inputs.h"

#include <sys/stat.h>

#include <algorithm>
#include <cerrno>
#include <filesystem>
#include <span>
#include <utility>

#include "common/base/bytes.h"

namespace weir::security {
namespace {

constexpr const char* kPassphraseKey = "passphrase";
constexpr const char* kConsoleKey = "console";
constexpr const char* kDiscoveredKey = "discovered";

void put_field(std::string& out, std::string_view field) {
  const std::size_t size = field.size();
  out.append(as_text(std::as_bytes(std::span(&size, 1)))).append(field);
}

std::string take_field(std::string_view& rest) {
  std::size_t size = 0;
  rest.remove_prefix(rest.copy(reinterpret_cast<char*>(&size), sizeof size));
  std::string field(rest.substr(0, size));
  rest.remove_prefix(field.size());
  return field;
}

} // namespace

Inputs Inputs::replay(std::string_view record) {
  Inputs inputs;
  inputs.replaying_ = true;
  while (!record.empty()) {
    std::string key = take_field(record);
    const std::string state = take_field(record);
    std::string text = take_field(record);
    if (state == "ok") {
      inputs.values_.emplace(std::move(key), std::move(text));
    } else {
      inputs.values_.emplace(std::move(key), fail(make_error(state, std::move(text))));
    }
  }
  return inputs;
}

std::string Inputs::record() const {
  std::string out;
  for (const auto& [key, value] : values_) {
    put_field(out, key);
    put_field(out, value ? "ok" : value.error().sqlstate);
    put_field(out, value ? *value : value.error().message);
  }
  return out;
}

Result<std::string> Inputs::fetch(const std::string& key,
                                  const std::function<Result<std::string>()>& get) {
  if (const auto known = values_.find(key); known != values_.end()) return known->second;
  if (replaying_) return invalid_setting("the parent process has not read it");
  return values_.emplace(key, get()).first->second;
}

bool Inputs::fetch_flag(const std::string& key, const std::function<bool()>& get) {
  return fetch(key, [&] { return std::string(get() ? "yes" : "no"); }).value_or("") == "yes";
}

Result<std::string> Inputs::file(const std::string& path) {
  return fetch("file " + path, [&] { return config::read_file(path); });
}

std::map<std::string, std::string> Inputs::files() const {
  constexpr std::string_view kFile = "file ";
  std::map<std::string, std::string> found;
  for (const auto& [key, value] : values_) {
    if (key.starts_with(kFile) && value) found.emplace(key.substr(kFile.size()), *value);
  }
  return found;
}

void Inputs::forget_file(const std::string& path) {
  for (const char* kind : {"file ", "missing ", "unsafe "}) values_.erase(kind + path);
}

config::ReadFile Inputs::reader() {
  return [this](const std::string& path) { return file(path); };
}

Result<std::string> Inputs::variable(const std::string& name) {
  return fetch("variable " + name, [&] { return config::pgweir_environment()[name]; });
}

bool Inputs::is_missing(const std::string& path) {
  return fetch_flag("missing " + path, [&] {
    struct stat status {};
    return ::stat(path.c_str(), &status) != 0 && errno == ENOENT;
  });
}

bool Inputs::has_unsafe_permissions(const std::string& path) {
  return fetch_flag("unsafe " + path, [&] {
    struct stat status {};
    return ::stat(path.c_str(), &status) == 0 &&
           (status.st_mode & (status.st_uid == 0 ? 0037U : 0077U)) != 0;
  });
}

Result<std::vector<std::string>> Inputs::directory(const std::string& path) {
  const auto listing = fetch("directory " + path, [&]() -> Result<std::string> {
    std::string out;
    std::error_code error;
    for (std::filesystem::directory_iterator it(path, error), end; !error && it != end;
         it.increment(error))
      put_field(out, it->path().filename().string());
    if (error) return invalid_setting(error.message());
    return out;
  });
  if (!listing) return fail(listing.error());
  std::vector<std::string> names;
  for (std::string_view rest = *listing; !rest.empty();) names.push_back(take_field(rest));
  std::sort(names.begin(), names.end());
  return names;
}

Result<std::vector<IpNetwork>> Inputs::networks(const std::string& name) {
  const auto bytes = fetch("networks " + name, [&]() -> Result<std::string> {
    const auto found = auth::resolve_networks(name);
    if (!found) return fail(found.error());
    return std::string(as_text(std::as_bytes(std::span(*found))));
  });
  if (!bytes) return fail(bytes.error());
  std::vector<IpNetwork> found(bytes->size() / sizeof(IpNetwork));
  bytes->copy(reinterpret_cast<char*>(found.data()), std::span(found).size_bytes());
  return found;
}

void Inputs::set_passphrase(std::string passphrase) {
  values_.insert_or_assign(kPassphraseKey, std::move(passphrase));
}

std::optional<std::string> Inputs::passphrase() const {
  const auto known = values_.find(kPassphraseKey);
  if (known == values_.end()) return std::nullopt;
  return known->second.value_or("");
}

void Inputs::set_console_settings(const config::SettingPairs& settings) {
  std::string out;
  for (const auto& [name, value] : settings) {
    put_field(out, name);
    put_field(out, value);
  }
  values_.insert_or_assign(kConsoleKey, std::move(out));
}

config::SettingPairs Inputs::console_settings() const {
  config::SettingPairs settings;
  const auto known = values_.find(kConsoleKey);
  if (known == values_.end()) return settings;
  for (std::string_view rest = *known->second; !rest.empty();) {
    std::string name = take_field(rest);
    settings.emplace_back(std::move(name), take_field(rest));
  }
  return settings;
}

void Inputs::set_discovered(std::string text) {
  values_.insert_or_assign(kDiscoveredKey, std::move(text));
}

std::string Inputs::discovered() const {
  const auto known = values_.find(kDiscoveredKey);
  return known != values_.end() ? *known->second : "";
}

} // namespace weir::security
