// What code may leave in its session, told by its text: a DO block, the body of a function, the
// query of a view, a statement that calls one. Words count wherever they stand, in strings and
// comments too, since a text may run what it has put together. Pure.
#pragma once

#include <set>
#include <string>
#include <string_view>
#include <vector>

namespace weir::child {

struct CodeTraces {
  // Nothing in it can change what the session has: there is no need to ask.
  bool quiet = true;
  // Parameters of applications ("app.tenant") that it may set, in lower case. A server does not
  // list these, and must be asked for each by its name.
  std::vector<std::string> parameters;
  // the name of a parameter that it sets is one of its own parameters ($1)
  bool bound_names = false;
  bool unclear_names = false; // ... or is made up while it runs
  bool any_relation = false;  // it runs what relations do whose names are made up: see kAnyRelation
  bool ends = false;          // it may end what keeps the connection: DROP, an unlock, CLOSE, ...
  bool runs_texts = false;    // EXECUTE and its kin: what it is given may be run as a statement
  bool runs_given = false; // ... and that is a parameter of its own, as its caller has written it
  bool composed = false; // of what a client gives to code: it may be put together in the statement
  bool names_statements = false; // it may read pg_prepared_statements
  // What it does to its connection no query shows and no reset takes back: setseed(), LOAD, a named
  // connection of dblink.
  bool unseen = false;

  // It may tell which statements are prepared on its connection.
  bool may_tell_statements() const { return names_statements || runs_texts || unseen; }

  bool operator==(const CodeTraces&) const = default;
};

void add_traces(std::string_view text, CodeTraces& out);
// Its words, as names are looked up by them.
void add_words(std::string_view text, std::set<std::string>& out);
// Of what a function calls or a statement is given: whatever looks like the name of such a
// parameter.
void add_dotted_names(std::string_view text, std::vector<std::string>& out);
void add_all(const CodeTraces& other, CodeTraces& out);

} // namespace weir::child
