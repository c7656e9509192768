#include "child/session/tracking/catalog_changes.h"

#include <algorithm>

#include "child/routing/catalog_lookup.h"

namespace weir::child {

void CatalogChanges::add(const std::optional<std::vector<std::string>>& objects) {
  constexpr std::size_t kMaxObjects = 1000;
  changed_ = true;
  changed_anything_ |= !objects || objects_.size() > kMaxObjects;
  if (objects && !changed_anything_)
    objects_.insert(objects_.end(), objects->begin(), objects->end());
}

void CatalogChanges::on_command_tag(std::string_view tag) {
  login_change_ = std::max(login_change_, login_change_of(tag));
}

void CatalogChanges::publish(bool unknown_code) {
  const SessionServices& services = client_.services;
  const LoginChange change = std::exchange(login_change_, LoginChange::None);
  if (change == LoginChange::Defaults) services.logins.invalidate();
  if (change >= LoginChange::Access) {
    services.access.invalidate();
  } else if (change == LoginChange::Indirect || suspected_ || unknown_code) {
    services.access.invalidate_soon();
  }
  if (!std::exchange(changed_, false)) return;
  invalidate_facts(change);
  objects_ = {};
  changed_anything_ = false;
}

void CatalogChanges::invalidate_facts(LoginChange change) const {
  Resolver& resolver = client_.services.resolver;
  if (change != LoginChange::None) resolver.catalog().facts().note_shared_change();
  if (changed_anything_) return resolver.catalog().facts().invalidate_all(client_.catalog());
  resolver.catalog().facts().invalidate(client_.catalog(), objects_);
}

void CatalogChanges::on_database_changed(std::string_view name) const {
  client_.services.resolver.catalog().facts().invalidate_all(name);
}

void CatalogChanges::recheck_catalog() const {
  if (client_.identity.key.replication != "true")
    client_.services.catalog_lookup.suspect(client_.catalog());
}

} // namespace weir::child
