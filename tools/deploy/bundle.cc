#include "tools/deploy/bundle.h"

#include <algorithm>
#include <boost/json.hpp>
#include <filesystem>

#include "common/base/address.h"
#include "common/base/text_lines.h"
#include "common/etcd/etcd_answers.h"
#include "tools/rejoin/report.h"

namespace weir::deploy {
namespace {

namespace json = boost::json;

constexpr std::int64_t kBundleFormat = 1;

bool stays_below(const std::string& name) {
  const std::filesystem::path path(name);
  const bool is_printable = std::ranges::none_of(name, [](unsigned char c) { return c < ' '; });
  const auto is_name = [](const auto& part) {
    return !part.empty() && part != "." && part != "..";
  };
  return !name.empty() && is_printable && path.is_relative() && std::ranges::all_of(path, is_name);
}

// Throws for a missing field or a wrong type.
Result<Bundle> read_bundle_fields(const json::object& fields) {
  if (fields.at("pgweir_export") != kBundleFormat)
    return rejoin::refusal("the input has an unknown format; it may come from a later release");
  Bundle bundle;
  bundle.target = fields.at("for") == "server" ? Bundle::For::Server : Bundle::For::Proxy;
  for (const json::value& member : fields.at("members").as_array()) {
    const std::string& host = bundle.members.emplace_back(std::string_view(member.as_string()));
    if (!host.empty() && !is_host(host))
      return rejoin::refusal("the input has an invalid host name");
  }
  for (const json::key_value_pair& file : fields.at("files").as_object()) {
    const std::string name(file.key());
    auto text = base64_decode(std::string_view(file.value().as_string()));
    if (!stays_below(name) || !text) return rejoin::refusal("the input has an invalid file");
    bundle.files.emplace(name, *std::move(text));
  }
  return bundle;
}

} // namespace

std::string bundle_text(const Bundle& bundle) {
  json::object files;
  for (const auto& [name, text] : bundle.files) files[name] = base64_encode(text);
  return json::serialize(
             json::object{{"pgweir_export", kBundleFormat},
                          {"for", bundle.target == Bundle::For::Server ? "server" : "proxy"},
                          {"members", json::array(bundle.members.begin(), bundle.members.end())},
                          {"files", std::move(files)}}) +
         '\n';
}

Result<Bundle> read_bundle(std::string_view text) {
  if (text.empty())
    return rejoin::refusal("the input is empty",
                           "Pipe the output of pgweir export to this command.");
  try {
    text = without_bom(text);
    return read_bundle_fields(json::parse({text.data(), text.size()}).as_object());
  } catch (const std::exception&) {
    return rejoin::refusal("the input is not the complete output of pgweir export");
  }
}

} // namespace weir::deploy
