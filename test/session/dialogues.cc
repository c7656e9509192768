#include "test/session/dialogues.h"

namespace weir::test {
namespace {

using model::Sql;
using model::Statement;
using model::Step;

std::string new_value() {
  static int last = 0;
  return std::to_string(++last);
}

std::string value_for(const Statement& statement) {
  return statement.takes_value() ? new_value() : "";
}

// Builds an Exchange of the extended protocol.
class Batch {
public:
  Batch& parse(const std::string& name, const Statement& statement) {
    return add({Step::Parse, name, statement},
               msg::parse(name, statement.text("$1", kModelParameter)));
  }
  Batch& describe(const std::string& name) {
    return add({Step::Describe, name}, msg::describe('S', name));
  }
  Batch& execute(const std::string& name, const std::string& value) {
    std::vector<std::optional<std::string>> values;
    if (!value.empty()) values.emplace_back(value);
    add({Step::Bind, name, {}, value}, msg::bind("", name, values));
    add({Step::DescribePortal}, msg::describe('P', ""));
    return add({Step::Execute}, msg::execute(""));
  }
  Batch& run(const Statement& statement) {
    return parse("", statement).execute("", value_for(statement));
  }
  Batch& close(const std::string& name) { return add({Step::Close, name}, msg::close('S', name)); }
  // The client goes on when it has the description, or an error.
  Batch& flush() {
    exchange_.bytes += msg::flush();
    exchange_.continues_at = "TnE";
    return *this;
  }
  Exchange sync() { return add({Step::Sync}, msg::sync()).exchange_; }

private:
  Batch& add(const model::Request& request, const std::string& bytes) {
    exchange_.requests.push_back(request);
    (exchange_.continues_at.empty() ? exchange_.bytes : exchange_.rest) += bytes;
    return *this;
  }

  Exchange exchange_;
};

Exchange copy_in() {
  const std::string value = new_value();
  const Statement copy{Sql::CopyIn};
  return {{{Step::Simple, "", copy, value}, {Step::Sync}},
          msg::query(copy.text("", kModelParameter)),
          "G",
          msg::copy_data(value + "\n") + msg::copy_done()};
}

// The client sends both before it reads a reply.
Exchange pipelined(Exchange first, const Exchange& second) {
  first.requests.insert(first.requests.end(), second.requests.begin(), second.requests.end());
  first.bytes += second.bytes;
  return first;
}

// One Query message for each.
std::vector<Exchange> one_by_one(const std::vector<Statement>& statements) {
  std::vector<Exchange> exchanges;
  exchanges.reserve(statements.size());
  for (const Statement& statement : statements) exchanges.push_back(simple({statement}));
  return exchanges;
}

} // namespace

Exchange simple(const std::vector<Statement>& statements) {
  Exchange exchange;
  std::string sql;
  for (const Statement& statement : statements) {
    const std::string value = value_for(statement);
    exchange.requests.push_back({Step::Simple, "", statement, value});
    sql += (sql.empty() ? "" : "; ") + statement.text(value, kModelParameter);
  }
  exchange.requests.push_back({Step::Sync});
  exchange.bytes = msg::query(sql);
  return exchange;
}

std::vector<Dialogue> typical_dialogues() {
  using enum Dialogue::Kind;
  const Statement read{Sql::Read, "1"};
  const Statement read_setting{Sql::Read, "2"};
  const Statement long_read{Sql::Read, "3"};
  const Statement write{Sql::Write};
  const Statement begin{Sql::Begin};
  const Statement commit{Sql::Commit};
  const Statement error{Sql::DivisionByZero};
  const Statement set{Sql::Set, std::string(kLoginSetting) + "d"};
  const Statement set_local{Sql::SetLocal, std::string(kLoginSetting) + "e"};
  const Statement savepoint{Sql::Savepoint, "one"};
  const Statement roll_back{Sql::RollbackTo, "one"};
  return {
      {"read", PlainReads, {simple({read})}},
      {"extended_read", PlainReads, {Batch().run(read).sync()}},
      {"prepared_read",
       PlainReads,
       {Batch().parse("r", read).describe("r").sync(), Batch().execute("r", new_value()).sync()}},
      {"prepared_write",
       Other,
       {Batch().parse("w", write).sync(), Batch().execute("w", new_value()).sync(),
        Batch().close("w").sync()}},
      {"long_read", Other, {simple({long_read})}},
      {"write_then_read", Other, one_by_one({write, read})},
      {"described_write",
       Other,
       {Batch().parse("", write).describe("").flush().execute("", new_value()).sync()}},
      {"reading_transaction", Other, one_by_one({begin, read, read, commit})},
      {"read_then_write", Other, one_by_one({begin, read, write, read, commit})},
      {"begin_with_first_read",
       Other,
       {Batch().run(begin).run(read).sync(), Batch().run(write).sync(),
        Batch().run(commit).sync()}},
      {"transaction_in_one_query", Other, {simple({begin, write, commit})}},
      {"failed_transaction", Other, one_by_one({begin, read, error, {Sql::Rollback}})},
      {"savepoints", Other,
       one_by_one({begin, read, savepoint, write, error, roll_back, write, commit})},
      {"setting", Other, one_by_one({set, read_setting})},
      {"tenant", Other, one_by_one({begin, set_local, read_setting, write, read_setting, commit})},
      // Routine statements of each form, between statements that take the general path.
      {"routine_statements",
       Other,
       {Batch().parse("u", write).sync(), simple({begin}), Batch().execute("u", new_value()).sync(),
        Batch().execute("u", new_value()).sync(), simple({savepoint}), simple({set}),
        Batch().run(read_setting).sync(), simple({roll_back}), Batch().run(set_local).sync(),
        simple({{Sql::Release, "one"}}), Batch().run(commit).sync(), Batch().close("u").sync()}},
      {"pipeline",
       Other,
       {pipelined(Batch().run(write).run(write).sync(), Batch().run(read).sync())}},
      {"copy_in", Other, {copy_in()}},
      {"copy_in_transaction",
       Other,
       {simple({begin}), simple({read}), copy_in(), simple({commit})}},
      {"copy_out", Other, {simple({{Sql::CopyOut}})}},
  };
}

} // namespace weir::test
