// What "pgweir init" finds on the primary, and what its role may do there.
#pragma once

#include "tools/init/init_files.h"
#include "tools/setup_connection.h"

namespace weir::tools {

Result<ExistingObjects> find_existing_objects(const SetupConnection& primary);

// Managed services change the rules of PostgreSQL with extensions, so the catalog cannot answer
// this. The statements are tried on a throwaway role, in transactions that are rolled back.
// Privileges for promotion and rejoining are tried only with `promotion`.
Result<InitPrivileges> test_privileges(const SetupConnection& primary, bool promotion);

// Random, and with the character classes that password policies demand.
std::string new_role_password();
std::string scram_verifier_of(const SetupConnection& server, const std::string& password);

} // namespace weir::tools
