// The settings by which a server reads the text of a statement: what its literals and names are
// taken for when it is parsed. Pure.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "child/state/session_state.h"

namespace weir::child {

// Those that STATE has set, a line each; nothing if the value of one is not known.
std::optional<std::string> settings_for_parse(const SessionState& state);

// A SELECT of them, from whose rows settings_of_rows() makes such lines; nothing if they are not of
// the kind.
std::string ask_settings_for_parse();
std::optional<std::string>
settings_of_rows(const std::vector<std::vector<std::optional<std::string>>>& rows);

// MESSAGES, which prepare something, and a Sync: a server reads them by the settings THEN. These go
// with the transaction, or with a savepoint of the open block (IN_BLOCK); what was prepared stays.
// One ReadyForQuery.
//
// NAMES_AS_NOW: search_path, role and the like stay as they are. A server looks names up again by
// those of now before it runs the statement, so this is no other one; but the role or schema of
// THEN may be gone.
std::string as_then(std::string_view messages, std::string_view then, bool in_block,
                    bool names_as_now = false);

// A server reads texts by that parameter.
bool is_parse_setting(std::string_view parameter);
// Behind a text of these FACTS a server may read others differently. IN_LOCAL: a SET LOCAL is in
// effect.
bool may_change_parse_settings(const parser::StatementFacts& facts, bool in_local);

} // namespace weir::child
