#include "test/support/sized_requests.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <cmath>
#include <stdexcept>

namespace weir::test {
namespace {

using namespace msg;
using Turns = std::vector<Turn>;
using TypedValue = SizedRequests::TypedValue;

// The inputs of one request.
struct Draw {
  std::size_t size;
  std::mt19937_64& random;
  const std::vector<TypedValue>& values;

  bool flip() const { return random() % 2 == 0; }
  template <typename List> const auto& one_of(const List& list) const {
    return list[random() % std::size(list)];
  }
  // Divides the size into rows. Their number is bounded, to keep the test quick.
  std::pair<std::size_t, std::size_t> rows_and_width() const {
    const std::size_t width =
        std::max(size / 5000, one_of(std::array<std::size_t, 4>{1, 40, 900, 9000}));
    return {size / width, width};
  }
  std::string rows_query() const {
    const auto [rows, width] = rows_and_width();
    return fmt::format("SELECT g, repeat('r', {}) FROM generate_series(1, {}) g", width, rows);
  }
  // `piece` repeated to the size, with {} as its number.
  std::string list(std::string_view piece, std::size_t most) const {
    std::string text;
    for (std::size_t i = 0; text.size() < size && i < most; ++i)
      text += fmt::format(fmt::runtime(piece), i, std::string(size / most, 'p'));
    return text;
  }
};

std::string bind_one(std::string_view statement, const std::string& value, bool binary,
                     bool binary_result) {
  return tagged('B', cstring("") + cstring(statement) + int16(1) + int16(binary ? 1 : 0) +
                         int16(1) + int32(static_cast<std::int64_t>(value.size())) + value +
                         int16(1) + int16(binary_result ? 1 : 0));
}

std::string run_portal() {
  return describe('P', "") + execute("") + msg::sync();
}

// In either protocol. It must be one statement.
Turn statement(const Draw& draw, const std::string& sql) {
  return {draw.flip() ? query(sql) : parse("", sql) + msg::bind("", "") + run_portal()};
}

// As an unnamed statement, or a named one that is prepared first and closed afterwards.
Turns with_parameter(const Draw& draw, const std::string& sql, int oid, const std::string& value,
                     bool binary) {
  const bool binary_result = draw.flip();
  if (draw.flip())
    return {{parse("", sql, {oid}) + bind_one("", value, binary, binary_result) + run_portal()}};
  return {{parse("s", sql, {oid}) + describe('S', "s") + msg::sync()},
          {bind_one("s", value, binary, binary_result) + run_portal()},
          {msg::close('S', "s") + msg::sync()}};
}

Turns many_rows(const Draw& draw) {
  return {statement(draw, draw.rows_query())};
}

Turns one_value(const Draw& draw) {
  // chr(233) has one byte in LATIN1 and two in UTF8.
  return {statement(draw, fmt::format("SELECT repeat('v', {}) || chr(233)", draw.size))};
}

Turns fetched_rows(const Draw& draw) {
  const int limit = static_cast<int>(1 + (draw.random() % 50));
  return {{query("BEGIN")},
          {parse("", draw.rows_query()) + msg::bind("p", "") + execute("p", limit) + msg::sync()},
          {execute("p") + msg::sync()},
          {query("COMMIT")}};
}

Turns pipeline(const Draw& draw) {
  const std::string read = parse("", draw.rows_query()) + msg::bind("", "") + run_portal();
  return {{read + query("SELECT 1") + read, 'Z', 3}};
}

Turns late_error(const Draw& draw) {
  const auto [rows, width] = draw.rows_and_width();
  return {statement(
      draw, fmt::format("SELECT repeat('r', {}), 1 / ({} - g) FROM generate_series(0, {}) g", width,
                        rows, rows))};
}

Turns long_error(const Draw& draw) {
  return {statement(draw, fmt::format("SELECT repeat('e', {})::int", draw.size))};
}

Turns long_notice(const Draw& draw) {
  return {{query(fmt::format("DO $$BEGIN RAISE NOTICE '%', repeat('n', {}); END$$", draw.size))}};
}

Turns long_literal(const Draw& draw) {
  const std::string text(draw.size, 'l');
  const std::string forms[] = {"'" + text + "'", "E'\\'" + text + "'", "$q$" + text + "$q$",
                               "'' /*" + text + "*/"};
  return {statement(draw, "SELECT md5(" + draw.one_of(forms) + ")")};
}

Turns long_list(const Draw& draw) {
  return {statement(draw, "SELECT count(*) FROM generate_series(1, 99) g WHERE g::text IN (''" +
                              draw.list(", '{}{}'", 5000) + ")")};
}

Turns bulk_insert(const Draw& draw) {
  const std::string rows = draw.list(", ({}, '{}'::text), (NULL, DEFAULT)", 2000);
  return {{query("BEGIN")},
          statement(draw, "INSERT INTO sized VALUES (0, '')" + rows + " RETURNING id, md5(body)"),
          {query("ROLLBACK")}};
}

Turns many_statements(const Draw& draw) {
  return {{query(draw.list("SELECT {}, length('{}');", 500))}};
}

Turns copy_out(const Draw& draw) {
  return {{query("COPY (" + draw.rows_query() + ") TO STDOUT")}};
}

Turns copy_in(const Draw& draw) {
  const std::string lines = draw.list("{}\t{}\n", 5000);
  const std::size_t piece =
      std::max(draw.size / 500, draw.one_of(std::array<std::size_t, 3>{7, 8192, 100'000}));
  std::string data;
  for (std::size_t at = 0; at < lines.size(); at += piece)
    data += copy_data(lines.substr(at, piece));
  return {{query("BEGIN")},
          {query("COPY sized FROM STDIN"), 'G'},
          {data + (draw.random() % 4 == 0 ? copy_fail("on purpose") : copy_done())},
          {query("SELECT count(*), sum(id), sum(length(body)) FROM sized")},
          {query("ROLLBACK")}};
}

Turns long_parameter(const Draw& draw) {
  constexpr int kBytea = 17;
  constexpr int kText = 25;
  return with_parameter(draw, draw.flip() ? "SELECT $1" : "SELECT md5($1)",
                        draw.flip() ? kText : kBytea, std::string(draw.size, 'b'), draw.flip());
}

Turns typed_parameter(const Draw& draw, std::string_view sql) {
  const TypedValue& value = draw.one_of(draw.values);
  const bool binary = draw.flip();
  return with_parameter(draw, std::string(sql), value.oid, binary ? value.binary : value.text,
                        binary);
}

Turns typed_value(const Draw& draw) {
  return typed_parameter(draw, "SELECT $1, $1::text");
}

// The read may run on another connection, which then needs the server's text of the value.
Turns typed_setting(const Draw& draw) {
  Turns turns = typed_parameter(draw, "SELECT set_config('sized.value', $1::text, false)");
  turns.push_back(statement(draw, "SELECT current_setting('sized.value')"));
  return turns;
}

Turns style(const Draw& draw) {
  const char* const settings[] = {"client_encoding = UTF8",    "client_encoding = LATIN1",
                                  "client_encoding = WIN1252", "DateStyle = 'German, DMY'",
                                  "DateStyle = 'ISO, MDY'",    "DateStyle = 'SQL, YMD'",
                                  "TimeZone = 'Asia/Tokyo'",   "IntervalStyle = iso_8601",
                                  "bytea_output = escape",     "extra_float_digits = -3"};
  return {statement(draw, std::string("SET ") + draw.one_of(settings))};
}

struct Kind {
  const char* name;
  Turns (*make)(const Draw&);
};
constexpr Kind kKinds[] = {{"many rows", many_rows},
                           {"one value", one_value},
                           {"fetched rows", fetched_rows},
                           {"pipeline", pipeline},
                           {"late error", late_error},
                           {"long error", long_error},
                           {"long notice", long_notice},
                           {"long literal", long_literal},
                           {"long list", long_list},
                           {"bulk insert", bulk_insert},
                           {"many statements", many_statements},
                           {"COPY out", copy_out},
                           {"COPY in", copy_in},
                           {"long parameter", long_parameter},
                           {"typed value", typed_value},
                           {"typed setting", typed_setting},
                           {"style", style}};

} // namespace

std::size_t SizedRequests::kinds() {
  return std::size(kKinds);
}

SizedRequests::SizedRequests(std::uint64_t seed, RawClient& server)
    : random_(seed), values_{{"bool", "yes"},
                             {"int2", "12594"}, // its two bytes spell "12"
                             {"int4", "007"},
                             {"int8", "-9007199254740993"},
                             {"float4", "1.5e3"},
                             {"float8", "0.1234567890123"},
                             {"numeric", "1.50"},
                             {"text", "it's \\ text"},
                             {"varchar", ""},
                             {"bpchar", "padded  "},
                             {"name", "a_name"},
                             {"bytea", "\\x00ff27"},
                             {"uuid", "11111111-2222-3333-4444-55555555555A"},
                             {"date", "2024-02-29"},
                             {"time", "23:59:59.999"},
                             {"timestamp", "2024-02-29 01:02:03"},
                             {"timestamptz", "2024-02-29 01:02:03+05"},
                             {"interval", "1 year 2 hours"},
                             {"json", R"({"a":  1})"},
                             {"jsonb", R"({"a":  1})"},
                             {"inet", "192.0.2.1"},
                             {"varbit", "10101"},
                             {"point", "(1,2)"},
                             {"int4range", "[1,5]"},
                             {"int4[]", "{1,NULL}"},
                             {"text[]", R"({a,"b c"})"}} {
  for (TypedValue& value : values_) {
    const std::string sql = fmt::format("SELECT $1::{0}, '{0}'::regtype::oid::text", value.type);
    const std::vector<Message> reply =
        server.ask(parse("", sql) + bind_one("", value.text, false, true) + run_portal());
    const auto row = std::ranges::find(reply, 'D', &Message::tag);
    if (row == reply.end()) throw std::runtime_error(sql + ": " + outline(reply));
    value.binary = row->values().at(0).value();
    value.oid = std::stoi(row->values().at(1).value());
  }
}

SizedRequest SizedRequests::make(std::size_t kind, std::size_t size) {
  return {fmt::format("{} of {} bytes", kKinds[kind].name, size),
          kKinds[kind].make({size, random_, values_})};
}

SizedRequest SizedRequests::next() {
  const auto draw = random_() % 100;
  std::size_t size = 0;
  if (draw < 60) {
    // The headers and the rest of a message take up to this much of a buffer.
    constexpr std::size_t kSlack = 120;
    const std::size_t buffer = std::size_t{1024} << (random_() % 8);
    size = buffer + 8 - (random_() % kSlack);
  } else {
    const double most = draw < 98 ? 300'000 : kLargest;
    size =
        static_cast<std::size_t>(std::pow(most, std::uniform_real_distribution<>()(random_))) - 1;
  }
  return make(random_() % kinds(), size);
}

} // namespace weir::test
