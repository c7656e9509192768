#include "child/protocol/signal_request.h"

#include <fmt/format.h>

#include "child/protocol/cancel_key.h"
#include "common/base/sqlstate.h"
#include "common/base/text.h"
#include "common/wire/frontend.h"

namespace weir::child {
namespace {

constexpr std::uint32_t kUnspecifiedOid = 0;
constexpr std::uint32_t kInt8Oid = 20;
constexpr std::uint32_t kInt4Oid = 23;
constexpr std::uint32_t kTextOid = 25;
constexpr std::uint32_t kUnknownOid = 705;
constexpr std::uint32_t kVarcharOid = 1043;
constexpr std::uint32_t kNumericOid = 1700;

bool may_precede_signal(const parser::Statement& statement) {
  return is_begin(statement) || statement.kind == parser::StatementKind::Savepoint;
}

std::optional<std::int32_t> binary_process_id(Bytes value, std::uint32_t type) {
  if (is_one_of(type, kTextOid, kVarcharOid, kUnknownOid))
    return parser::read_process_id(as_text(value));
  ByteReader reader(value);
  const bool wide = type == kInt8Oid || (type == kUnspecifiedOid && value.size() == 8);
  if (type == kNumericOid || (wide && reader.u32() != 0)) return std::nullopt;
  const std::int32_t pid = reader.i32();
  return if_all_read(reader, pid);
}

std::optional<std::int32_t> bound_process_id(const parser::SignalCall& call, Bytes parse_body,
                                             Bytes bind_body) {
  const auto parse = wire::parse_parse(parse_body);
  const auto bind = wire::parse_bind(bind_body);
  const auto index = static_cast<std::size_t>(call.parameter - 1);
  if (!parse || !bind || index >= bind->value_count) return std::nullopt;
  const std::uint32_t type = index < parse->type_count()
                                 ? ByteReader(parse->types.subspan(4 * index)).u32()
                                 : kUnspecifiedOid;
  const bool needs_cast = is_one_of(type, kInt8Oid, kTextOid, kVarcharOid, kNumericOid);
  if (needs_cast ? !call.cast : !is_one_of(type, kUnspecifiedOid, kInt4Oid, kUnknownOid))
    return std::nullopt;

  // No format code means text, and a single one applies to all values.
  ByteReader formats(bind->rest);
  const std::size_t format_count = formats.u16();
  if (format_count > 1) formats.take(2 * index);
  const bool binary = format_count > 0 && formats.u16() == 1;

  ByteReader values(bind->values);
  Bytes value;
  for (std::size_t i = 0; i <= index; ++i)
    value = values.take(static_cast<std::size_t>(std::max(values.i32(), 0)));
  return binary ? binary_process_id(value, type) : parser::read_process_id(as_text(value));
}

std::optional<std::int32_t> process_id_of(const parser::SignalCall& call, const Batch& batch,
                                          const BatchItem& execute) {
  if (call.parameter == 0) return call.pid;
  const BatchItem* bind = nullptr;
  for (const BatchItem* item = batch.items.data(); item != &execute; ++item) {
    if (item->what == Sent::Bind && item->name == execute.name) bind = item;
  }
  if (bind == nullptr) return std::nullopt;
  return bound_process_id(call, as_bytes(execute.statement->parse_message).subspan(5),
                          batch.body(*bind));
}

} // namespace

std::optional<SignalRequest> find_signal_request(const Batch& batch) {
  for (const BatchItem& item : batch.items) {
    if (!item.executes()) continue;
    if (item.text_facts() == nullptr) break;
    const auto& statements = item.text_facts()->facts.statements;
    const auto first = std::ranges::find_if_not(statements, may_precede_signal);
    if (first == statements.end()) continue;
    if (!parser::calls_signal_function(*first)) break;
    const auto call =
        parser::read_signal_call(batch.extended() ? item.statement->text() : batch.query(item),
                                 static_cast<std::size_t>(first - statements.begin()));
    const auto pid = call ? process_id_of(*call, batch, item) : std::nullopt;
    if (!pid || !is_login_id(static_cast<std::uint32_t>(*pid))) break;
    return SignalRequest{call->signal, static_cast<std::uint32_t>(*pid)};
  }
  return std::nullopt;
}

// The role's name is in hexadecimal, so that no setting or encoding changes its meaning. The
// functions are named by their fixed OIDs, because one signature differs between versions.
std::string signal_permission_sql(parser::Signal signal, std::string_view role) {
  return fmt::format(
      "SELECT CASE WHEN NOT pg_catalog.has_function_privilege({}::pg_catalog.oid, 'EXECUTE') "
      "THEN 'execute' WHEN caller.rolsuper THEN 'allowed' WHEN target.rolsuper THEN 'superuser' "
      "WHEN pg_catalog.pg_has_role(target.oid, 'USAGE') "
      "OR pg_catalog.pg_has_role('pg_signal_backend', 'USAGE') THEN 'allowed' ELSE 'member' END "
      "FROM pg_catalog.pg_roles caller, pg_catalog.pg_roles target "
      "WHERE caller.rolname OPERATOR(pg_catalog.=) CURRENT_USER "
      "AND target.rolname OPERATOR(pg_catalog.=) pg_catalog.convert_from("
      "pg_catalog.decode('{}', 'hex'), pg_catalog.getdatabaseencoding())::pg_catalog.name",
      signal == parser::Signal::Cancel ? 2171 : 2096, to_hex(role));
}

std::optional<Error> signal_denial(parser::Signal signal, std::string_view verdict) {
  const bool cancels = signal == parser::Signal::Cancel;
  if (verdict == "superuser")
    return make_error(sqlstate::kInsufficientPrivilege,
                      cancels ? "must be a superuser to cancel superuser query"
                              : "must be a superuser to terminate superuser process");
  if (verdict != "member") return std::nullopt;
  return make_error(
      sqlstate::kInsufficientPrivilege,
      fmt::format("must be a member of the role whose {} or member of "
                  "pg_signal_backend",
                  cancels ? "query is being canceled" : "process is being terminated"));
}

} // namespace weir::child
