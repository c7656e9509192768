#include <gtest/gtest.h>

#include <array>
#include <boost/algorithm/string.hpp>
#include <cstdio>
#include <cstdlib>
#include <fstream>

#include "analysis/catalog/catalog_graph.h"
#include "analysis/catalog/object_version.h"
#include "lb/policy.h"
#include "test/support/paths.h"

namespace weir::lb {
namespace {

using parser::Effect;
using shmem::FactKind;
using Rows = std::vector<CatalogRow>;

const CatalogRow kEnd = {"end"};

CatalogRow function_row(const std::string& oid, const std::string& name, const std::string& traits,
                        const std::string& source) {
  return {"f", oid, name, name, "public", traits, std::nullopt, source, ""};
}

// Runs the rounds of a lookup. `server` answers the requests of one.
std::vector<CatalogFact> look_up(const std::vector<Missing>& names,
                                 const std::function<Rows(std::span<const CatalogRequest>)>& server,
                                 const Policy& policy = {}) {
  CatalogGraph graph;
  for (const Missing& name : names) graph.want(name);
  std::vector<CatalogFact> facts;
  for (;;) {
    std::ranges::move(graph.take_facts(), std::back_inserter(facts));
    if (graph.requests().empty()) return facts;
    auto objects = parse_catalog_rows(server(graph.requests()), policy);
    if (!objects) {
      ADD_FAILURE() << "invalid rows";
      return facts;
    }
    graph.add(std::move(*objects));
  }
}

CatalogFact function_fact(const Rows& catalog, const std::string& name, const Policy& policy = {}) {
  const auto server = [&](std::span<const CatalogRequest> requests) {
    Rows rows;
    for (const CatalogRow& row : catalog) {
      if (std::ranges::count(requests, row[2], &CatalogRequest::name) > 0) rows.push_back(row);
    }
    rows.push_back(kEnd);
    return rows;
  };
  return std::move(look_up({{FactKind::Function, name}}, server, policy).at(0));
}

TEST(CatalogQuery, NamesStayText) {
  const std::vector<CatalogRequest> requests = {{{ObjectKind::Read, 0}, "a'b\\c"},
                                                {{ObjectKind::Function, 16384}}};
  EXPECT_EQ(catalog_query(requests), "EXECUTE weir_objects ('{r,f}'::text[], "
                                     "ARRAY[E'a''b\\\\c', E'']::text[], '{0,16384}'::oid[])");
}

TEST(CatalogQuery, RejectsUnexpectedRows) {
  const CatalogRow good = function_row("20000", "f", "fs-sql", "SELECT 1");
  EXPECT_TRUE(parse_catalog_rows(Rows{good, kEnd}, {}));
  EXPECT_FALSE(parse_catalog_rows(Rows{good}, {})) << "the result was cut off";
  for (const auto& [column, value] :
       {std::pair{0U, "x"}, {1U, "0"}, {4U, ""}, {5U, "f"}, {6U, "?1"}}) {
    CatalogRow row = good;
    row[column] = value;
    EXPECT_FALSE(parse_catalog_rows(Rows{row, kEnd}, {})) << column;
  }
}

TEST(CatalogGraph, FollowsCallsThroughCycles) {
  const Rows catalog = {function_row("20001", "a", "fv-sql", "SELECT public.b()"),
                        function_row("20002", "b", "fv-sql", "SELECT public.a(); SET App.X = 1")};
  const CatalogFact fact = function_fact(catalog, "a");
  ASSERT_EQ(fact.schemas.size(), 1U);
  EXPECT_FALSE(fact.schemas[0].plain || fact.schemas[0].quiet);
  EXPECT_EQ(fact.schemas[0].on_use.parameters, "app.x");
  EXPECT_EQ(fact.schemas[0].cause, "function public.b");
  EXPECT_EQ(fact.dependencies, (std::vector<std::string>{"a", "b"}));
}

TEST(CatalogGraph, TrustsKnownLibrariesAndListedFunctions) {
  const Rows catalog = {function_row("20001", "stamp", "fvtc", "$libdir/moddatetime"),
                        function_row("20002", "mine", "fvtc", "$libdir/mine"),
                        function_row("20003", "script", "fs-plperl", "return 1")};
  const auto outlives = [&](const std::string& name, const Policy& policy) {
    const CatalogFact fact = function_fact(catalog, name, policy);
    return parser::CodeEffects(fact.schemas.at(0).on_use.effects).has(Effect::OutlivesReset);
  };
  config::Config settings;
  settings.session_safe_function_list = {"public\\.mine", "script"};
  const Policy listed(settings);
  EXPECT_FALSE(outlives("stamp", {}));
  for (const char* name : {"mine", "script"}) {
    EXPECT_TRUE(outlives(name, {})) << name;
    EXPECT_FALSE(outlives(name, listed)) << name;
  }
}

// The rest needs a server: PGWEIR_TEST_CONNINFO names a database in which objects may be made. psql
// must be on the path.
std::string run_psql(const std::string& conninfo, const std::string& file) {
  const std::string command =
      "psql -X -q -A -t -v ON_ERROR_STOP=1 -P null='\x1D' -F '\x1F' -R '\x1E' -d '" + conninfo +
      "' -f '" + file + "' 2>&1";
  std::string output;
  FILE* pipe = popen(command.c_str(), "r");
  if (pipe == nullptr) return "psql cannot be started";
  std::array<char, 4096> buffer{};
  while (const std::size_t n = fread(buffer.data(), 1, buffer.size(), pipe))
    output.append(buffer.data(), n);
  return pclose(pipe) == 0 ? output : "psql failed: " + output;
}

std::vector<std::string> split(const std::string& text, char separator) {
  std::vector<std::string> parts;
  return boost::split(parts, text, [=](char c) { return c == separator; });
}

Rows ask_server(const std::string& conninfo, const std::string& strings,
                std::span<const CatalogRequest> requests) {
  const std::string question = testing::TempDir() + "/catalog_question.sql";
  std::ofstream(question) << "SET standard_conforming_strings = " << strings << ";\n\\o /dev/null\n"
                          << catalog_preparation() << ";\n\\o\n"
                          << catalog_query(requests) << ";\n";
  const std::string output = run_psql(conninfo, question);
  EXPECT_FALSE(output.starts_with("psql")) << output;
  Rows rows;
  for (const std::string& line : split(output, '\x1E')) {
    CatalogRow& row = rows.emplace_back();
    for (const std::string& value : split(line, '\x1F'))
      row.push_back(value == "\x1D" ? std::nullopt : std::optional(value));
  }
  return rows;
}

std::string flags(std::initializer_list<bool> values) {
  std::string text;
  for (const bool value : values) text += value ? " t" : " f";
  return text;
}

std::string commas(std::string_view lines) {
  return boost::replace_all_copy(std::string(lines), "\n", ",");
}

std::string cell(const std::vector<shmem::SchemaFact>& schemas) {
  std::string text;
  for (const shmem::SchemaFact& one : schemas) {
    text += (text.empty() ? "" : "|") + std::string(one.schema) +
            flags({one.plain, one.plain_to_write, one.builtin, one.quiet, one.late});
    if (!one.path_doubts.empty()) text += " " + commas(one.path_doubts);
    if (one.tells_time) text += " time";
  }
  return text.empty() ? "-" : text;
}

// reads_itself, writes_itself, the tables read and the tables written.
const std::map<std::string, std::string> kReach = {
    {"plain", " t t plain plain"},
    {"a_view", " f f plain plain"},
    {"part", " f f part part"},
    {"part_1", " t t part part"},
    {"grandchild", " t t parent_of_secured parent_of_secured"},
    {"referenced", " t f referenced referenced,cascading"},
    {"referenced_strictly", " t t referenced_strictly referenced_strictly"},
    {"audited", " t f audited audited,audit_log"},
    {"stamped", " t t stamped stamped"},
    {"v_nested", " f f mat,plain mat,plain"},
    {"only_reads", " f f plain "},
    {"only_writes", " f f  parent"},
    {"atomic_writes", " f f part part"},
};

std::string reach_cell(const shmem::SchemaFact& fact) {
  return flags({fact.reads_itself, fact.writes_itself}) + " " + commas(fact.on_use.tables_read) +
         " " + commas((fact.on_write.known ? fact.on_write : fact.on_use).tables_written);
}

TEST(CatalogServer, FindsWhatTheTableSays) {
  const char* conninfo = std::getenv("PGWEIR_TEST_CONNINFO");
  if (conninfo == nullptr) GTEST_SKIP() << "PGWEIR_TEST_CONNINFO is not set";
  const std::string tables = test::source_dir() + "/test/tables/";
  ASSERT_EQ(run_psql(conninfo, tables + "catalog_objects.sql"), "");

  std::vector<Missing> names;
  std::map<std::pair<FactKind, std::string>, std::string> expected;
  std::ifstream in(tables + "catalog_facts.tsv");
  for (std::string line; std::getline(in, line);) {
    if (line.empty() || line[0] == '#') continue;
    const std::vector<std::string> fields = split(line, '\t');
    names.push_back({static_cast<FactKind>(std::string("rfot").find(line[0])), fields.at(1)});
    expected[{names.back().kind, names.back().name}] = fields.at(2);
  }
  for (const char* strings : {"on", "off"}) {
    const auto facts =
        look_up(names, [&](auto requests) { return ask_server(conninfo, strings, requests); });
    ASSERT_EQ(facts.size(), expected.size());
    std::size_t reached = 0;
    for (const CatalogFact& fact : facts) {
      const auto& [kind, name] = fact.name;
      EXPECT_EQ(cell(fact.schemas), expected.at({kind, name}))
          << "rfot"[static_cast<int>(kind)] << '\t' << name;
      if (!kReach.contains(name) || kind == FactKind::Type) continue;
      EXPECT_EQ(reach_cell(fact.schemas.at(0)), kReach.at(name)) << name;
      ++reached;
    }
    EXPECT_EQ(reached, kReach.size());
  }
}

TEST(ObjectVersions, SurviveTheirEncoding) {
  const std::vector<ObjectVersion> versions = {
      {}, {{{ObjectKind::Function, UINT32_MAX}, "f"}, -5'000'000'000, 7, true}};
  const std::string bytes = encode_versions(versions);
  EXPECT_EQ(decode_versions(bytes), versions);
  EXPECT_TRUE(decode_versions(bytes.substr(0, bytes.size() - 1)).empty());
  EXPECT_TRUE(decode_versions(encode_versions({})).empty());
}

} // namespace
} // namespace weir::lb
