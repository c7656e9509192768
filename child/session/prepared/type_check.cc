#include "child/session/prepared/type_check.h"

#include <utility>

#include "child/session/prepared/statement_mapper.h"
#include "common/wire/encode.h"

namespace weir::child {
namespace {

// A Bind whose client will decode the rows by an earlier Describe.
bool relies_on_columns(const Batch& batch, const BatchItem& item) {
  if (item.what != Sent::Bind || item.statement == nullptr || item.statement->shape == 0)
    return false;
  const auto describes = [&](const BatchItem* other, Sent what) {
    return other->what == what && other->statement == item.statement;
  };
  return (&item == &batch.items.back() || !describes(&item + 1, Sent::DescribePortal)) &&
         (&item == &batch.items.front() || !describes(&item - 1, Sent::DescribeStatement));
}

} // namespace

void drop_copies_with_other_columns(ServerStatements& server, const Batch& batch) {
  for (const BatchItem& item : batch.items) {
    if (!item.uses_statement() || item.shared_number() == 0 || item.statement->shape == 0) continue;
    const auto copy = server.shared.find(item.shared_number());
    if (copy != server.shared.end() &&
        !is_one_of(copy->second.shape, ResultShape{0}, item.statement->shape)) {
      server.shared.erase(copy);
      server.unusable.push_back(item.shared_number());
    }
  }
}

bool TypeCheck::needs_check(const ServerStatements& server, const Batch& batch,
                            const BatchItem& item) const {
  if (item.follows_parse() || !relies_on_columns(batch, item)) return false;
  const PreparedStatement& statement = *item.statement;
  if (withheld_ != nullptr && withheld_->checked.contains(statement.generation)) return false;
  if (item.naming == Naming::Shared) {
    const auto copy = server.shared.find(item.shared_number());
    return copy == server.shared.end() || copy->second.shape != statement.shape;
  }
  if (!has_own_copy(server, statement)) return true;
  if (statement.name.empty()) return false;
  const auto copy = server.shapes.find(statement.name);
  return copy == server.shapes.end() || copy->second != statement.shape;
}

void TypeCheck::add_check(const BatchItem& bind, std::string& out) {
  describe(bind, true, out);
  wire::encode_flush(out);
  if (withheld_ == nullptr) withheld_ = std::make_unique<Withheld>();
  withheld_->starts.push_back(out.size());
  withheld_->checked[bind.statement->generation] = true;
  core_.exchange.injected(Sent::Close); // send_next_part() writes it
  core_.names.unrelated_sent();
}

void TypeCheck::on_sent(const BatchItem& item) {
  if (is_one_of(item.what, Sent::DescribeStatement, Sent::DescribePortal))
    expect({item.statement, item.shared_number()});
}

bool TypeCheck::needs_description(const Batch& batch, const BatchItem& item) {
  if (!item.parses_named() || !item.statement->infers_types) return false;
  const BatchItem* next = &item != &batch.items.back() ? &item + 1 : nullptr;
  return next == nullptr || next->what != Sent::DescribeStatement ||
         next->statement != item.statement;
}

void TypeCheck::add_description(const BatchItem& parse, std::string& out) {
  describe(parse, false, out);
}

void TypeCheck::describe(const BatchItem& item, bool is_check, std::string& out) {
  const std::uint64_t shared = item.naming == Naming::AsSent ? 0 : item.shared_number();
  wire::encode_describe(out, 'S',
                        shared != 0 ? item.statement->shared->server_name : item.statement->name);
  core_.exchange.injected(Sent::DescribeStatement, shared);
  expect({item.statement, shared, is_check});
}

void TypeCheck::expect(Describe describe) {
  described_.push_back(std::move(describe));
  if (const std::uint32_t open = core_.exchange.replies().describing();
      described_.size() / 2 >= open)
    described_.erase(described_.begin(), described_.end() - open);
}

void TypeCheck::withhold(std::string& out) {
  if (withheld_ == nullptr) return;
  withheld_->bytes = out;
  out.resize(withheld_->starts.front());
}

void TypeCheck::send_next_part(Backend& backend, std::string_view closed) {
  std::deque<std::size_t>& starts = withheld_->starts;
  std::string part;
  wire::encode_close(part, 'S', closed);
  part.append(withheld_->bytes, starts[0],
              starts.size() > 1 ? starts[1] - starts[0] : std::string::npos);
  backend.send_soon(as_bytes(part));
  starts.pop_front();
  if (starts.empty()) withheld_.reset();
}

void TypeCheck::on_parameter_types(Bytes body) {
  const std::size_t open = core_.exchange.replies().describing();
  if (described_.size() < open) return;
  Describe& describe = described_[described_.size() - open];
  if (describe.statement != nullptr && !describe.is_check)
    describe.statement = statements_.state_parameter_types(describe.statement, body);
}

void TypeCheck::on_columns(Backend& backend, ResultShape shape) {
  const std::size_t open = core_.exchange.replies().describing(); // without this one
  if (described_.size() <= open) return;
  const Describe& describe = described_[described_.size() - open - 1];
  if (describe.statement == nullptr) return;
  const PreparedStatement& statement = *describe.statement;
  if (!describe.is_check) statement.shape = shape;
  if (shape != statement.shape) return reject(backend, describe);
  if (!statement.name.empty() && backend.prepared.contains(statement.name)) {
    backend.shapes[statement.name] = shape;
  } else if (const auto copy = backend.shared.find(describe.shared); copy != backend.shared.end()) {
    copy->second.shape = shape;
  }
  if (describe.is_check) send_next_part(backend, kNoStatement);
}

void TypeCheck::reject(Backend& backend, const Describe& check) {
  has_rejected_ = true;
  if (check.shared != 0) {
    backend.shared.erase(check.shared);
    send_next_part(backend, check.statement->shared->server_name);
  } else {
    backend.forget_own(check.statement->name);
    send_next_part(backend, check.statement->name);
  }
}

bool TypeCheck::on_error(Backend& backend, const Progress& failed) {
  // The server skips to the Sync. The checks remain if the error is that of an earlier batch.
  while (withheld_ != nullptr && core_.exchange.replies().describing() == 0)
    send_next_part(backend, kNoStatement);
  return std::exchange(has_rejected_, false) && failed.of == Sent::Bind;
}

void TypeCheck::on_finished() {
  if (!core_.exchange.idle()) return;
  described_.clear();
  withheld_.reset();
  has_rejected_ = false;
}

} // namespace weir::child
