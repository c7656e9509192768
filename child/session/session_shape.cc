// Drivers ask once for the columns of a prepared statement, and rely on the server to refuse it
// when they have changed. One that is prepared anew on a lent connection would run, and its rows be
// misread. So what the client was told is compared with what the connection has: see
// client_session.h.
#include <algorithm>

#include "child/backend/internal_query.h"
#include "child/session/client_session.h"
#include "child/state/parse_settings.h"
#include "common/wire/encode.h"

namespace weir::child {
namespace {

ResultShape shape_at(const Backend& backend, const PreparedStatement& statement) {
  const auto there = backend.shared.find(statement.shared->number);
  return there != backend.shared.end() ? there->second.shape : 0;
}

// That item is a Bind by a client that knows the columns, and does not ask for them again.
bool relies_on_shape(const Batch& batch, std::size_t index) {
  const BatchItem& bind = batch.items[index];
  if (bind.what != Sent::Bind || bind.statement == nullptr || bind.statement->shape == 0 ||
      bind.statement->shared == nullptr)
    return false;
  const auto describes = [&](std::size_t at, Sent what) {
    return at < batch.items.size() && batch.items[at].what == what &&
           batch.items[at].statement == bind.statement;
  };
  return !describes(index + 1, Sent::DescribePortal) &&
         !describes(index - 1, Sent::DescribeStatement);
}

// What stands behind ITEM in its batch could as well be prepared before it.
bool leaves_texts_alone(const BatchItem& item) {
  if (item.what != Sent::Execute) return true;
  if (item.statement == nullptr || item.statement->facts == nullptr) return false;
  const parser::StatementFacts& facts = item.statement->facts->facts;
  const bool sets_modes = !facts.statements.empty() &&
                          facts.statements.front().kind == parser::StatementKind::SetTransaction;
  return !sets_modes && !may_change_parse_settings(facts, true);
}

} // namespace

// MESSAGE answers the Describe that the tracker has just ticked off.
void ClientSession::note_shape(Backend& backend, Bytes message) {
  if (described_.size() <= tracker_.describing()) return; // it took the short way
  const PreparedPtr& statement = described_[described_.size() - tracker_.describing() - 1];
  if (statement == nullptr || statement->shared == nullptr || statement->name.empty()) return;
  statement->shape = shape_of(message.subspan(5));
  const auto there = backend.shared.find(statement->shared->number);
  if (there != backend.shared.end() && !backend.prepared.contains(statement->name))
    there->second.shape = statement->shape;
}

// A server keeps the types that it has once found for the parameters, and the client encodes its
// values by them: wherever the statement is prepared again they are said.
void ClientSession::note_parameter_types(Bytes message) {
  if (described_.size() < tracker_.describing()) return;
  PreparedPtr& statement = described_[described_.size() - tracker_.describing()];
  if (statement == nullptr || statement->name.empty() || statement->parse_message.empty() ||
      names_.find(statement->name) != statement)
    return;
  std::string parse = with_parameter_types(as_bytes(statement->parse_message), message.subspan(5));
  if (parse == statement->parse_message) return;
  auto typed = std::make_shared<PreparedStatement>(*statement);
  typed->parse_message = std::move(parse);
  if (typed->shared != nullptr)
    typed->shared = share(as_bytes(typed->parse_message), typed->text(), typed->settings);
  names_.define(statement = typed);
}

void ClientSession::note_describe(const PreparedPtr& statement) {
  described_.push_back(statement);
  if (described_.size() >= 2 * std::size_t{tracker_.describing()})
    described_.erase(described_.begin(), described_.end() - tracker_.describing());
}

bool ClientSession::has_other_shape(const Backend& backend, std::size_t index) const {
  if (!relies_on_shape(batch_, index)) return false;
  const PreparedStatement& statement = *batch_.items[index].statement;
  const ResultShape there = shape_at(backend, statement);
  return there != 0 && there != statement.shape;
}

// The next item for which BACKEND has to be asked first.
std::optional<std::size_t> ClientSession::shape_in_doubt(const Backend& backend) const {
  if (!renames() || batch_.shows_prepared || status_ == 'E') return std::nullopt;
  for (std::size_t i = 0; i < batch_.items.size(); ++i) {
    const BatchItem& item = batch_.items[i];
    const bool doubt = i >= batch_.shapes_asked && relies_on_shape(batch_, i) &&
                       shape_at(backend, *item.statement) != item.statement->shape;
    if (doubt && !backend.prepared.contains(item.statement->name))
      return std::all_of(batch_.items.data(), &item, leaves_texts_alone) ? std::optional(i)
                                                                         : std::nullopt;
  }
  return std::nullopt;
}

// True if there is nothing (left) to ask. It is prepared anew for that: the connection's may be the
// older one.
bool ClientSession::ask_shapes(Backend& backend) {
  const std::optional<std::size_t> index = shape_in_doubt(backend);
  if (!index) return true;
  batch_.shapes_asked = *index + 1;
  const PreparedStatement& statement = *batch_.items[*index].statement;
  const bool lacks_block = status_ != 'I' && backend.status == 'I';
  if (lacks_block && !statement.settings) return ask_shapes(backend);
  const std::uint64_t number = statement.shared->number;
  std::string messages;
  for (std::uint64_t goes = number; goes != 0; goes = statement_to_evict(backend)) {
    wire::encode_close(messages, 'S', services_.backends.statements().server_name(goes));
    backend.shared.erase(goes);
    std::erase(backend.unusable, goes);
  }
  std::string question;
  encode_renamed(question, as_bytes(statement.parse_message), statement.shared->server_name);
  wire::encode_describe(question, 'S', statement.shared->server_name);
  traffic_.count(shmem::Traffic::ServerParses);
  const bool block_has_set =
      lacks_block && (state_of_session_.has_local() ||
                      state_of_session_.version() != state_of_session_.block_version());
  if (statement.settings && (block_has_set || parse_settings() != statement.settings)) {
    question = as_then(question, *statement.settings, backend.status == 'T', !lacks_block);
    backend.prepared.erase(std::string());
  } else {
    wire::encode_sync(question);
  }
  start_internal(
      backend, messages + question, 1, [this, raw = &backend, number](InternalResult& result) {
        if (result.lost || (result.error && result.status != 'I')) {
          giving_names_.clear();
          batch_.shapes_asked = 0;
          return names_given(*raw, result);
        }
        // Outside of a block the batch itself will meet an error in its place.
        if (!result.error)
          raw->shared.insert_or_assign(
              number, Backend::SharedStatement{++raw->shared_uses,
                                               services_.resolver.catalog().epoch(), result.shape});
        pump();
      });
  return false;
}

} // namespace weir::child
