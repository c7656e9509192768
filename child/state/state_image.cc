#include "child/state/state_image.h"

#include <algorithm>
#include <utility>

#include "common/base/sql_literal.h"

namespace weir::child {
namespace {

const StateImage::Setting* find(const StateImage* image, std::string_view parameter) {
  if (image == nullptr) return nullptr;
  const auto it = std::ranges::find(image->settings, parameter, &StateImage::Setting::parameter);
  return it != image->settings.end() ? &*it : nullptr;
}

std::size_t key_of(const StateImage& image) {
  std::size_t key = 0;
  for (const StateImage::Setting& setting : image.settings)
    key = key * 31 + std::hash<std::string>()(setting.replay);
  return key;
}

} // namespace

bool is_identity(std::string_view parameter) {
  return parameter == "role" || parameter == "session_authorization";
}

std::string reset_text(const std::string& parameter) {
  if (parameter == "session_authorization") return "RESET SESSION AUTHORIZATION";
  return "RESET " + double_quoted(parameter);
}

const StateImagePtr& unknown_image() {
  static const StateImagePtr image = std::make_shared<const StateImage>();
  return image;
}

Replay difference(const StateImage* from, const StateImage* to) {
  Replay replay;
  if (from == to) return replay;
  replay.reset_all = from == unknown_image().get();
  replay.reset_identity = replay.reset_all || find(from, "role") != nullptr ||
                          find(from, "session_authorization") != nullptr;
  if (from != nullptr) {
    for (const auto& setting : from->settings) {
      if (!is_identity(setting.parameter) && find(to, setting.parameter) == nullptr)
        replay.statements.push_back(reset_text(setting.parameter));
    }
  }
  if (to == nullptr) return replay;
  for (const auto& setting : to->settings) {
    const auto* had = find(from, setting.parameter);
    if (!is_identity(setting.parameter) && had != nullptr && had->replay == setting.replay)
      continue;
    // A value may name its style or its order alone: the other half would stay what somebody else
    // has set.
    if (had != nullptr && setting.parameter == "datestyle")
      replay.statements.push_back(reset_text(setting.parameter));
    replay.statements.push_back(setting.replay);
  }
  return replay;
}

StateImagePtr StateImages::intern(StateImage image) {
  if (image.settings.empty()) return nullptr;
  std::weak_ptr<const StateImage>& slot = images_[key_of(image)];
  if (StateImagePtr known = slot.lock(); known != nullptr && known->settings == image.settings)
    return known;
  auto made = std::make_shared<const StateImage>(std::move(image));
  slot = made;
  if (images_.size() > swept_at_) { // remove those that nobody has any more
    std::erase_if(images_, [](const auto& entry) { return entry.second.expired(); });
    swept_at_ = std::max<std::size_t>(64, 2 * images_.size());
  }
  return made;
}

} // namespace weir::child
