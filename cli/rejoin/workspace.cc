#include "cli/rejoin/workspace.h"

#include <algorithm>

#include "cli/rejoin/report.h"

namespace weir::rejoin {
namespace {

constexpr const char* kWorkspaceName = "pgweir_rejoin";

bool is_cluster_data(const fs::path& entry) {
  const std::string name = entry.filename();
  const bool internal_directory =
      name.starts_with("pg_") && name != "pg_log" && (name == "pg_wal" || fs::is_directory(entry));
  return internal_directory || name == "base" || name == "global" || name == "backup_label" ||
         name == "tablespace_map";
}

bool is_present(const fs::path& path) {
  return fs::exists(fs::symlink_status(path));
}

void move_into(const fs::path& entry, const fs::path& directory) {
  rename_durably(entry, directory / entry.filename());
}

} // namespace

Workspace::Workspace(const fs::path& data_directory)
    : data_(data_directory), root_(data_directory / kWorkspaceName) {}

bool Workspace::directory_is_empty() const {
  return std::ranges::all_of(entries_of(data_), [](const fs::path& entry) {
    return entry.filename() == kWorkspaceName || entry.filename() == "lost+found";
  });
}

bool Workspace::directory_has_data() const {
  return fs::exists(data_ / "PG_VERSION") &&
         std::ranges::any_of(entries_of(data_), is_cluster_data);
}

void Workspace::create(const std::string& system_id) const {
  fs::create_directories(root_ / "places");
  write_text(root_ / "system_id", system_id);
}

void Workspace::stage() const {
  const fs::path moving = root_ / "moving";
  for (const auto& [name, place] : places_of(data_)) {
    set_place(name, place);
    if (name == "pg_wal") set_symlink(data_ / name, place); // a relative link would break
  }
  fs::create_directory(moving, data_);
  if (is_present(data_ / "global")) move_into(data_ / "global", moving);
  for (const fs::path& entry : entries_of(data_)) {
    if (is_cluster_data(entry)) move_into(entry, moving);
  }
  write_text(moving / "PG_VERSION", read_text(data_ / "PG_VERSION"));
  rename_durably(moving, old_data());
}

void Workspace::install(const fs::path& finished) const {
  // A server without configuration takes the primary's. Any other keeps its own.
  if (!fs::exists(data_ / "PG_VERSION")) write_text(root_ / "take_all", "");
  for (const char* name : {"backup_manifest", "backup_label.old", "recovery.signal", "start.log"})
    fs::remove(finished / name);
  rename_durably(finished, root_ / "ready");
  install_ready();
}

void Workspace::install_ready() const {
  const fs::path ready = root_ / "ready";
  const bool take_all = fs::exists(root_ / "take_all");
  write_text(data_ / "standby.signal", "");
  for (const fs::path& entry : entries_of(ready)) {
    const bool wanted = take_all ? !is_present(data_ / entry.filename()) : is_cluster_data(entry);
    if (wanted && entry.filename() != "global") move_into(entry, data_);
  }
  if (is_present(ready / "global")) move_into(ready / "global", data_);
  fs::remove_all(ready);
}

void Workspace::recover() const {
  for (const fs::path& intact : {root_ / "moving", old_data()}) {
    if (!fs::exists(root_ / "ready") && fs::exists(intact)) rename_durably(intact, root_ / "ready");
  }
  if (fs::exists(root_ / "ready")) install_ready();
  // The places of complete data must not be taken for those of a partial copy.
  if (!directory_has_data()) return;
  for (const fs::path& entry : entries_of(root_)) {
    if (entry.filename() != "system_id") fs::remove_all(entry);
  }
}

void Workspace::discard_data() const {
  if (fs::exists(old_data())) rename_durably(old_data(), scratch());
  fs::remove_all(scratch());
  fs::remove_all(new_data());
  const std::string version = read_text(data_ / "PG_VERSION");
  for (const auto& [name, place] : places()) {
    for (const fs::path& entry :
         name == "pg_wal" ? entries_of(place) : tablespace_contents(place, version)) {
      if (entry.filename() != "lost+found") fs::remove_all(entry);
    }
  }
}

void Workspace::remove() const {
  fs::remove_all(root_);
}

Settings Workspace::places() const {
  Settings found;
  for (const fs::path& link : entries_of(root_ / "places")) {
    if (!link.has_extension()) found[link.filename()] = fs::read_symlink(link);
  }
  return found;
}

void Workspace::set_place(const std::string& name, const fs::path& directory) const {
  set_symlink(root_ / "places" / name, directory);
}

Settings places_of(const fs::path& directory) {
  std::vector<fs::path> links = entries_of(directory / "pg_tblspc");
  links.push_back(directory / "pg_wal");
  Settings found;
  for (const fs::path& link : links) {
    if (fs::is_symlink(link))
      found[link.filename()] = fs::weakly_canonical(link.parent_path() / fs::read_symlink(link));
  }
  return found;
}

// Without a version, the place was empty when this workspace took it.
std::vector<fs::path> tablespace_contents(const fs::path& place, const std::string& version) {
  const std::string prefix = version.empty() ? "PG_" : fmt::format("PG_{}_", number_in(version));
  std::vector<fs::path> entries = entries_of(place);
  std::erase_if(entries, [&prefix](const fs::path& entry) {
    return !entry.filename().string().starts_with(prefix);
  });
  return entries;
}

} // namespace weir::rejoin
