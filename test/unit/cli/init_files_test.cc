#include "tools/init/init_files.h"

#include <gtest/gtest.h>

namespace weir::tools {
namespace {

constexpr InitPrivileges kSuperuser{true, true, true, true, true, true, true};

InitPlan plan_without(bool InitPrivileges::*privilege) {
  InitPlan plan;
  plan.nodes = {{"primary", 5432, "", true}};
  plan.server_version = 170000;
  plan.wants_promotion = true;
  plan.privileges = kSuperuser;
  if (privilege != nullptr) plan.privileges.*privilege = false;
  return plan;
}

TEST(InitFilesTest, the_sql_needs_no_privilege_that_the_role_lacks) {
  struct Case {
    bool InitPrivileges::*privilege;
    const char* statement;
  };
  for (const auto& [privilege, statement] :
       {Case{&InitPrivileges::create_roles, "CREATE ROLE"},
        Case{&InitPrivileges::grant_monitor, "pg_monitor"},
        Case{&InitPrivileges::grant_promotion, "pg_promote"},
        Case{&InitPrivileges::grant_promotion, "ROLE pgweir_rejoin"},
        Case{&InitPrivileges::grant_rejoin, "ROLE pgweir_rejoin"},
        Case{&InitPrivileges::read_passwords, "pg_authid"},
        Case{&InitPrivileges::create_schema, "CREATE SCHEMA"}}) {
    EXPECT_NE(init_sql(plan_without(nullptr), {}).find(statement), std::string::npos);
    EXPECT_EQ(init_sql(plan_without(privilege), {}).find(statement), std::string::npos)
        << statement;
  }
}

TEST(InitFilesTest, a_superusers_lookup_serves_a_role_that_could_not_install_it) {
  InitPlan plan = plan_without(&InitPrivileges::read_passwords);
  plan.existing = {true, true, true, false};
  EXPECT_FALSE(plan.has_lookup());
  plan.existing.superuser_lookup = true;
  EXPECT_TRUE(plan.has_lookup());
}

TEST(InitFilesTest, without_wal_positions_it_states_the_choices_and_makes_none) {
  InitPlan plan = plan_without(nullptr);
  EXPECT_EQ(init_config(plan).find("causal_reads"), std::string::npos);
  plan.has_wal_positions = false;
  EXPECT_EQ(init_config(plan).find("causal_reads"), std::string::npos);
  EXPECT_TRUE(std::ranges::any_of(init_notes(plan), [](const std::string& note) {
    return note.find("choose one of these") != std::string::npos;
  }));
}

TEST(InitFilesTest, the_option_chooses_the_mode_of_causal_reads) {
  InitPlan plan = plan_without(nullptr);
  for (const std::string mode : {"off", "session", "global", "strict"}) {
    plan.causal_reads = mode;
    EXPECT_NE(init_config(plan).find("\ncausal_reads = " + mode + " "), std::string::npos) << mode;
  }
}

TEST(InitFilesTest, promotion_needs_wal_positions) {
  InitPlan plan = plan_without(nullptr);
  EXPECT_TRUE(plan.promotes());
  plan.has_wal_positions = false;
  EXPECT_FALSE(plan.promotes());
}

} // namespace
} // namespace weir::tools
