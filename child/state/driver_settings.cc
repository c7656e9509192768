#include "child/state/driver_settings.h"

#include <algorithm>
#include <span>

#include "common/base/ascii.h"

namespace weir::child {
namespace {

// As the server spells it. Empty for any other parameter.
std::string_view driver_parameter(std::string_view parameter) {
  static constexpr std::string_view kNames[] = {"application_name", "client_encoding",
                                                "DateStyle",        "extra_float_digits",
                                                "IntervalStyle",    "standard_conforming_strings",
                                                "TimeZone"};
  const auto* name = std::ranges::find_if(
      kNames, [parameter](std::string_view one) { return is_same_word(one, parameter); });
  return name != std::end(kNames) ? *name : std::string_view();
}

std::span<const StateImage::Setting> settings_in(const StateImage* image) {
  if (image == nullptr) return {};
  return image->settings;
}

// A role is always set again.
bool shares_other_settings(const StateImage* image, const StateImage* with) {
  return std::ranges::all_of(settings_in(image), [with](const StateImage::Setting& setting) {
    if (!driver_parameter(setting.parameter).empty()) return true;
    return !is_identity(setting.parameter) && std::ranges::count(settings_in(with), setting) > 0;
  });
}

} // namespace

bool differ_only_in_driver_settings(const StateImage* from, const StateImage* to) {
  return from != unknown_image().get() && shares_other_settings(from, to) &&
         shares_other_settings(to, from);
}

std::optional<StateImage>
with_repeated_defaults(const StateImage* from, const StateImage* to,
                       const std::function<bool(std::string_view)>& is_default) {
  const auto own = settings_in(to);
  StateImage image;
  for (const StateImage::Setting& setting : settings_in(from)) {
    const std::string_view name = driver_parameter(setting.parameter);
    const bool is_own =
        std::ranges::count(own, setting.parameter, &StateImage::Setting::parameter) > 0;
    if (!name.empty() && !is_own && is_default(name)) image.settings.push_back(setting);
  }
  if (image.settings.empty()) return std::nullopt;
  image.settings.insert(image.settings.end(), own.begin(), own.end());
  return image;
}

} // namespace weir::child
