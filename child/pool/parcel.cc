// The bytes of a Parcel: see hand_over.h.
#include "child/backend/carried_connection.h"
#include "child/pool/hand_over.h"
#include "child/protocol/reported_parameters.h"
#include "common/base/record.h"
#include "common/shmem/views/node_view.h"

namespace weir::child {

BOOST_DESCRIBE_STRUCT(Parcel, (),
                      (giver, lease, node, place, database, user, facts, has_statements, has_drawn,
                       connected_ms, sent_ms, parameters, image, route, ignored_replies,
                       has_unknown_image))

namespace {

constexpr std::size_t kMaxSettings = 1000;

bool is_valid_parcel(const Parcel& parcel) {
  const auto is_name = [](const std::string& text) {
    return !text.empty() && text.find('\0') == std::string::npos;
  };
  for (const StateImage::Setting& setting : parcel.image.settings) {
    if (!is_name(setting.parameter) || !is_name(setting.replay)) return false;
  }
  if (parcel.facts.baseline.values.size() != parcel.facts.baseline.statements.size()) return false;
  return parcel.giver >= 0 && parcel.lease >= 0 && parcel.node >= 0 &&
         parcel.node < shmem::kMaxNodes && is_name(parcel.database) && is_name(parcel.user) &&
         parcel.facts.pid > 0 && parcel.connected_ms >= 0 && parcel.sent_ms >= 0 &&
         parcel.parameters.size() <= ReportedParameters::kMaxNames &&
         parcel.image.settings.size() <= kMaxSettings;
}

} // namespace

std::string encode_parcel(const Parcel& parcel) {
  std::string out;
  record::encode(out, parcel);
  return out;
}

std::optional<Parcel> decode_parcel(Bytes bytes) {
  if (bytes.size() > kMaxParcelBytes) return std::nullopt;
  auto parcel = record::decode<Parcel>(bytes);
  if (parcel && !is_valid_parcel(*parcel)) return std::nullopt;
  return parcel;
}

} // namespace weir::child
