// One run of server_password_command.
//
// The command gets the host, port and user in its environment. Its standard error is discarded,
// because that is pgweir's log, and a traced script would write the token there.
#pragma once

#include <string>

#include "common/base/result.h"
#include "common/command/command.h"
#include "common/config/config.h"
#include "common/shmem/server_tokens.h"

namespace weir::parent {

command::Order token_order(const config::Config& config, const shmem::TokenKey& key);

// The output without its final line break. An error's message continues the sentence
// "server_password_command ...", and never quotes the output.
Result<std::string> read_token(const command::Outcome& outcome);

// Runs the command and waits for it, without a cache. For `doctor`.
Result<std::string> fetch_token_blocking(const config::Config& config, const shmem::TokenKey& key);

} // namespace weir::parent
