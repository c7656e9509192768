#include "child/session/prepared/bound_values.h"

#include <algorithm>
#include <vector>

#include "common/base/byte_reader.h"
#include "common/wire/frontend.h"
#include "parser/settings/bound_sets.h"

namespace weir::child {
namespace {

constexpr std::uint32_t kBool = 16, kText = 25, kJson = 114, kUnknown = 705, kTextArray = 1009,
                        kVarcharArray = 1015, kVarchar = 1043, kJsonb = 3802;

// A cast from that type keeps the list's values and their order.
bool is_list_type(parser::SetConfigCall::List list, std::uint32_t type) {
  using enum parser::SetConfigCall::List;
  if (is_one_of(type, 0U, kText, kUnknown, kVarchar)) return true;
  if (list == Arrays) return is_one_of(type, kTextArray, kVarcharArray);
  return type == kJson || (type == kJsonb && list != JsonObject);
}

// The bytes of a bound value are its text only if the parameter has a text type. Without a declared
// type it gets that of its first use, so it must not also be a call's is_local.
bool binds_plain_text(const PreparedStatement& statement) {
  const auto message = wire::parse_parse(as_bytes(statement.parse_message).subspan(5));
  const auto type_of = [&](const parser::SetConfigCall::Argument& argument) -> std::uint32_t {
    const auto number = static_cast<std::size_t>(argument.parameter);
    if (number == 0 || number > message->type_count()) return 0;
    return ByteReader(message->types.subspan(4 * (number - 1))).u32();
  };
  const auto& calls = only_statement(statement.facts)->bound_sets;
  const auto is_text = [&](const parser::SetConfigCall::Argument& argument) {
    const auto is_also_scope = [&](auto& call) { return call.is_local == argument; };
    return is_one_of(type_of(argument), 0U, kText, kUnknown, kVarchar) &&
           (argument.parameter == 0 || std::ranges::none_of(calls, is_also_scope));
  };
  return std::ranges::all_of(calls, [&](const parser::SetConfigCall& call) {
    if (call.is_list())
      return is_list_type(call.list, type_of(call.name)) &&
             is_list_type(call.list, type_of(call.value));
    return is_text(call.name) && is_text(call.value) &&
           is_one_of(type_of(call.is_local), 0U, kBool, kText, kUnknown, kVarchar);
  });
}

// The facts of set_config($1, $2, ...) with the values of its Bind, so that it is tracked like SET.
// Null if they are not known; the statement's own facts then lead to a probe.
FactsPtr bound_facts(Resolver& resolver, const Batch& batch, const BatchItem* bind) {
  if (bind == nullptr || batch.is_oversize(*bind)) return nullptr;
  if (bind->statement->parse_message.empty() || !binds_plain_text(*bind->statement)) return nullptr;
  const wire::BindMessage message = *wire::parse_bind(batch.body(*bind));
  std::vector<parser::BoundValue> values(message.value_count);
  ByteReader reader(message.values);
  for (parser::BoundValue& value : values) {
    if (const std::int32_t length = reader.i32(); length >= 0)
      value = as_text(reader.take(static_cast<std::size_t>(length)));
  }
  return resolver.bound_facts(bind->statement->facts, values);
}

} // namespace

// Only the Execute has an effect. A row limit could stop that in the middle of a list.
FactsPtr facts_with_values(Resolver& resolver, const Batch& batch, const BatchItem& item,
                           const BatchItem* bind) {
  if (!item.executes()) return resolver.facts("SELECT");
  const bool may_stop =
      item.limited && only_statement(item.statement->facts)->bound_sets.front().is_list();
  return may_stop ? nullptr : bound_facts(resolver, batch, bind);
}

} // namespace weir::child
