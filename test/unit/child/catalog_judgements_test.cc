#include "child/routing/catalog_judgements.h"

#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "parser/classify.h"

namespace weir::child {
namespace {

using lb::Verdict;

struct CatalogJudgementsTest : testing::Test {
  void learn_table(bool is_plain) const {
    const shmem::SchemaFact fact{.schema = "public", .plain = is_plain};
    const lb::ObjectVersion version{{{lb::ObjectKind::Read, 0}, "t"}, 7, 1, true};
    ASSERT_TRUE(facts.insert(facts.epoch(), "db", shmem::FactKind::Relation, "t", {&fact, 1}, now,
                             {}, lb::encode_versions({&version, 1})));
  }
  Verdict verdict(const char* text, std::uint32_t context = 0) {
    catalog.set_now(now);
    uses = {&watch.database("db"), {}};
    const lb::ResolveInput input{"db", {&paths.at(context), 1}, true};
    return judgements.resolve(parser::classify(text), {context, input, now}, policy, uses).verdict;
  }

  std::vector<std::uint64_t> memory = std::vector<std::uint64_t>(1U << 17U);
  shmem::CatalogFacts facts =
      shmem::CatalogFacts::create(std::as_writable_bytes(std::span(memory)));
  shmem::SharedCatalog catalog{facts};
  CatalogWatch watch{facts};
  CatalogJudgements judgements{catalog, watch};
  const std::vector<std::string> paths{"public", "other"};
  lb::ObjectLists policy;
  CatalogWatch::Uses uses;
  std::uint32_t now = 100;
};

TEST_F(CatalogJudgementsTest, ANewStatementReadsNoFactButWatchesTheSameObjects) {
  learn_table(true);
  EXPECT_EQ(verdict("SELECT a FROM t"), Verdict::Plain);
  const CatalogWatch::Objects objects = uses.objects;
  ASSERT_EQ(objects.size(), 1U);
  catalog.find("db", shmem::FactKind::Relation, "absent"); // empties origin()
  EXPECT_EQ(verdict("SELECT b FROM t"), Verdict::Plain);
  EXPECT_TRUE(catalog.origin().versions.empty());
  EXPECT_EQ(uses.objects, objects);
}

TEST_F(CatalogJudgementsTest, OtherSchemasAndPathsAreJudgedOnTheirOwn) {
  learn_table(true);
  EXPECT_EQ(verdict("TABLE t"), Verdict::Plain);
  EXPECT_EQ(verdict("TABLE other.t"), Verdict::Doubt);
  EXPECT_EQ(verdict("TABLE t", 1), Verdict::Doubt);
  EXPECT_EQ(verdict("SELECT t()"), Verdict::Unknown);
}

TEST_F(CatalogJudgementsTest, FollowsLookupsChangesAndExpiry) {
  catalog.set_max_age(5);
  EXPECT_EQ(verdict("TABLE t"), Verdict::Unknown);
  learn_table(true);
  EXPECT_EQ(verdict("TABLE t"), Verdict::Plain);
  facts.invalidate_all("db");
  learn_table(false);
  EXPECT_EQ(verdict("TABLE t"), Verdict::Doubt);
  now += 6;
  EXPECT_EQ(verdict("TABLE t"), Verdict::Unknown);
}

} // namespace
} // namespace weir::child
