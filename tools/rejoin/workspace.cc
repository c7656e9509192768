#include "tools/rejoin/workspace.h"

#include <algorithm>

#include "tools/rejoin/data_names.h"
#include "tools/rejoin/report.h"

namespace weir::rejoin {
namespace {

constexpr const char* kWorkspaceName = "pgweir_rejoin";
constexpr const char* kLentMark = "pgweir_lent"; // in a directory "global" that has no data

bool is_cluster_data(const fs::path& entry) {
  return std::ranges::count(kDataEntries, entry.filename().string()) > 0;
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

int Workspace::version() const {
  return static_cast<int>(number_in(read_text(data_ / "PG_VERSION")));
}

bool Workspace::directory_is_empty() const {
  return std::ranges::all_of(entries_of(data_), [](const fs::path& entry) {
    return entry.filename() == kWorkspaceName || entry.filename() == "lost+found";
  });
}

bool Workspace::directory_has_data() const {
  const bool wal_stays = places().contains("pg_wal");
  return fs::exists(data_ / "PG_VERSION") && !fs::exists(data_ / "global" / kLentMark) &&
         std::ranges::any_of(entries_of(data_), [wal_stays](const fs::path& entry) {
           return is_cluster_data(entry) && !(wal_stays && entry.filename() == "pg_wal");
         });
}

void Workspace::create(const std::string& system_id) const {
  fs::create_directories(root_ / "places");
  write_text(root_ / "system_id", system_id);
}

void Workspace::stage(const DataLayout& layout) const {
  const fs::path moving = root_ / "moving";
  for (const auto& [name, place] : places_of(data_)) set_place(name, place);
  fs::create_directory(moving, data_);
  for (const fs::path& relative : layout.foreign) {
    const fs::path aside = root_ / "foreign" / relative;
    fs::create_directories(aside.parent_path());
    rename_durably(data_ / relative, aside);
  }
  const Settings outside = places();
  for (const std::string_view name : kDataEntries) { // "global" is the first
    if (is_present(data_ / name) && !outside.contains(std::string(name)))
      move_into(data_ / name, moving);
  }
  // A relative link would lead elsewhere from here.
  for (const auto& [name, place] : outside) set_symlink(link_to_place(moving, name), place);
  fs::create_directory(moving / "pg_stat_tmp", data_);
  write_text(moving / "PG_VERSION", read_text(data_ / "PG_VERSION"));
  rename_durably(moving, old_data());
}

fs::path Workspace::annex(const std::string& name, const fs::path& place) {
  return place / fmt::format("{}_{}", kWorkspaceName, name);
}

void Workspace::begin_rewind() const {
  rename_durably(old_data(), scratch());
  for (const auto& [name, place] : places_of(scratch())) {
    set_place(name, place); // crash recovery may have added it
    const fs::path inner = annex(name, place);
    fs::create_directory(inner, data_);
    for (const fs::path& entry : place_contents(name, place, version())) move_into(entry, inner);
    set_symlink(link_to_place(scratch(), name), inner);
  }
}

void Workspace::lend_control_file() const {
  const fs::path lent = root_ / "lent";
  fs::remove_all(lent);
  fs::create_directory(lent, data_);
  fs::copy_file(scratch() / "global/pg_control", lent / "pg_control");
  write_text(lent / kLentMark, "");
  rename_durably(lent, data_ / "global");
}

void Workspace::take_back_control_file() const {
  if (!fs::exists(data_ / "global" / kLentMark)) return;
  rename_durably(data_ / "global", root_ / "lent");
  fs::remove_all(root_ / "lent");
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
  for (const auto& [name, place] : places()) {
    const fs::path inner = annex(name, place);
    for (const fs::path& entry : place_contents(name, inner, version())) move_into(entry, place);
    const fs::path link = link_to_place(ready, name);
    if (fs::is_symlink(link)) set_symlink(link, place);
    fs::remove_all(inner);
  }
  if (fs::is_symlink(ready / "pg_wal") && is_present(data_ / "pg_wal"))
    fs::remove(ready / "pg_wal");
  for (const fs::path& entry : entries_of(ready)) {
    const bool if_missing = take_all || entry.filename() == "pg_stat_tmp";
    const bool wanted = if_missing ? !is_present(data_ / entry.filename()) : is_cluster_data(entry);
    if (wanted && entry.filename() != "global") move_into(entry, data_);
  }
  if (is_present(ready / "global")) move_into(ready / "global", data_);
  restore_foreign();
  fs::remove_all(ready);
}

void Workspace::restore_foreign() const {
  const fs::path aside = root_ / "foreign";
  for (std::vector<fs::path> pending = entries_of(aside); !pending.empty();) {
    const fs::path relative = pending.back().lexically_relative(aside);
    pending.pop_back();
    if (is_postgres_path(relative)) {
      fs::create_directory(data_ / relative, data_);
      std::ranges::copy(entries_of(aside / relative), std::back_inserter(pending));
    } else {
      fs::remove_all(data_ / relative); // a copy of the primary's file of that name
      rename_durably(aside / relative, data_ / relative);
    }
  }
}

void Workspace::recover() const {
  take_back_control_file();
  for (const fs::path& intact : {root_ / "moving", old_data()}) {
    // Releases up to 0.9.0 also staged the user's directories whose names begin with pg_.
    for (const fs::path& entry : entries_of(intact)) {
      if (!is_cluster_data(entry) && fs::is_directory(entry) &&
          !is_present(data_ / entry.filename()))
        move_into(entry, data_);
    }
    if (!fs::exists(root_ / "ready") && fs::exists(intact)) rename_durably(intact, root_ / "ready");
  }
  if (fs::exists(root_ / "ready")) install_ready();
  // The places of complete data must not be taken for those of a partial copy.
  if (!directory_has_data()) return;
  restore_foreign();
  for (const fs::path& entry : entries_of(root_)) {
    if (entry.filename() != "system_id") fs::remove_all(entry);
  }
}

void Workspace::discard_data() const {
  if (fs::exists(old_data())) rename_durably(old_data(), scratch());
  fs::remove_all(scratch());
  fs::remove_all(new_data());
  // Without a version, a place was empty when this workspace took it.
  for (const auto& [name, place] : places()) {
    fs::remove_all(annex(name, place));
    for (const fs::path& entry : place_contents(name, place, version())) fs::remove_all(entry);
  }
}

void Workspace::remove() const {
  restore_foreign();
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

} // namespace weir::rejoin
