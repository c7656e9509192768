#include "child/protocol/prepared.h"

#include <algorithm>
#include <utility>

namespace weir::child {

std::string_view PreparedStatement::text() const {
  if (parse_message.size() < 5 + name.size() + 1) return {};
  const std::string_view rest = std::string_view(parse_message).substr(5 + name.size() + 1);
  return rest.substr(0, rest.find('\0'));
}

PreparedPtr StatementNames::find(std::string_view name) const {
  if (index_ == nullptr) {
    for (auto it = pending_.rbegin(); it != pending_.rend(); ++it) {
      if (!it->hidden && it->name == name) return it->ended ? nullptr : it->statement;
    }
  } else if (const auto it = index_->visible.find(name); it != index_->visible.end()) {
    return it->second->ended ? nullptr : it->second->statement;
  }
  const auto it = names_.find(name);
  return it != names_.end() ? it->second : nullptr;
}

PreparedPtr StatementNames::find_parsed(std::string_view name) const {
  PreparedPtr found = find(name);
  return found != nullptr && found->by_sql ? nullptr : found;
}

bool StatementNames::is_by_sql(std::string_view name) const {
  const PreparedPtr found = find(name);
  return found != nullptr && found->by_sql;
}

bool StatementNames::is_pending(std::string_view name) const {
  if (index_ != nullptr) return index_->own.contains(name);
  for (const Pending& pending : pending_) {
    if (pending.statement != nullptr && !pending.shared && pending.name == name) return true;
  }
  return false;
}

std::size_t PreparedStatement::memory() const {
  constexpr std::size_t kMapEntries = 256;
  // The name is also a key of the session's and the connections' maps.
  return sizeof(*this) + kMapEntries + 3 * name.size() + prepare_text.size() +
         (parse_message.size() + (settings ? settings->size() : 0)) * (shared != nullptr ? 2 : 1) +
         (facts != nullptr ? parser::memory_of(*facts) : 0);
}

void StatementNames::put(std::string_view name, PreparedPtr statement) {
  const auto unrepeatable = [](const PreparedStatement& one) {
    return one.by_sql ? one.prepare_text.empty() || !one.settings : one.parse_message.empty();
  };
  const auto it = names_.find(name);
  const PreparedPtr old = it != names_.end() ? std::move(it->second) : nullptr;
  if (undo_) undo_->emplace_back(name, old);
  if (old != nullptr && !name.empty()) {
    memory_ -= old->memory();
    if (unrepeatable(*old)) --unrepeatable_;
  }
  if (statement != nullptr && !name.empty()) {
    memory_ += statement->memory();
    if (unrepeatable(*statement)) ++unrepeatable_;
  }
  if (statement == nullptr) {
    if (old != nullptr) names_.erase(it);
  } else if (old != nullptr) {
    it->second = std::move(statement);
  } else {
    names_.emplace(std::string(name), std::move(statement));
  }
}

void StatementNames::rollback() {
  auto undo = std::exchange(undo_, std::nullopt);
  for (; undo && !undo->empty(); undo->pop_back()) put(undo->back().first, undo->back().second);
}

void StatementNames::define(PreparedPtr statement) {
  const std::string_view name = statement->name;
  put(name, std::move(statement));
}

void StatementNames::push(Pending pending) {
  constexpr std::size_t kMaxScanned = 128;
  pending_.push_back(std::move(pending));
  if (index_ == nullptr && pending_.size() <= kMaxScanned) return;
  auto added = index_ != nullptr ? pending_.end() - 1 : pending_.begin();
  if (index_ == nullptr) index_ = std::make_unique<Index>();
  for (; added != pending_.end(); ++added) {
    if (!added->hidden) index_->visible[added->name] = &*added;
    if (added->shared) {
      if (!added->closed) index_->shared[added->statement->shared->number] = &*added;
    } else if (added->statement != nullptr) {
      index_->own[added->name] = &*added;
    }
  }
}

StatementNames::Pending StatementNames::pop() {
  Pending& oldest = pending_.front();
  if (index_ != nullptr) {
    const auto remove = [&](auto& map, const auto& key) {
      if (const auto it = map.find(key); it != map.end() && it->second == &oldest) map.erase(it);
    };
    remove(index_->visible, oldest.name);
    remove(index_->own, oldest.name);
    if (oldest.shared) remove(index_->shared, oldest.statement->shared->number);
    if (pending_.size() == 1) index_.reset();
  }
  Pending done = std::move(oldest);
  pending_.pop_front();
  return done;
}

void StatementNames::parse_sent(PreparedPtr statement, bool hidden, bool shared,
                                std::uint64_t catalog) {
  std::string name = statement->name;
  push({std::move(statement), std::move(name), hidden, shared, catalog});
}

bool StatementNames::is_shared_pending(std::uint64_t number) const {
  if (index_ != nullptr) return index_->shared.contains(number);
  return std::any_of(pending_.begin(), pending_.end(), [number](const Pending& pending) {
    return pending.shared && !pending.closed && pending.statement->shared->number == number;
  });
}

std::string StatementNames::name_of_shared(std::uint64_t number) const {
  const auto is = [number](const PreparedPtr& statement) {
    return statement != nullptr && statement->shared != nullptr &&
           statement->shared->number == number;
  };
  const auto sent = std::find_if(pending_.rbegin(), pending_.rend(),
                                 [&](const Pending& pending) { return is(pending.statement); });
  if (sent != pending_.rend()) return sent->name;
  const auto known = std::find_if(names_.begin(), names_.end(),
                                  [&](const auto& entry) { return is(entry.second); });
  if (known != names_.end()) return known->first;
  const auto skipped = std::find_if(skipped_.rbegin(), skipped_.rend(),
                                    [number](const auto& entry) { return entry.first == number; });
  return skipped != skipped_.rend() ? skipped->second : std::string();
}

void StatementNames::close_sent(std::string name, bool hidden) {
  push({nullptr, std::move(name), hidden, false, 0});
}

void StatementNames::renamed_close_sent(std::string name) {
  close_sent(std::move(name), false);
  pending_.back().renamed = true;
}

void StatementNames::shared_close_sent(std::uint64_t number) {
  if (is_shared_pending(number)) {
    for (Pending& pending : pending_)
      pending.closed |= pending.shared && pending.statement->shared->number == number;
    if (index_ != nullptr) index_->shared.erase(number);
  }
  unrelated_sent();
}

void StatementNames::succeeded(ServerStatements& backend) {
  if (pending_.empty()) return;
  Pending done = pop();
  if (done.statement != nullptr) {
    // A Query behind it, sent before this was known, has ended it.
    if (done.shared) {
      if (!done.closed)
        backend.shared.insert_or_assign(
            done.statement->shared->number,
            ServerStatements::SharedStatement{++backend.shared_uses, done.catalog});
    } else if (!done.ended) {
      if (!done.name.empty()) backend.shapes.erase(done.name);
      backend.prepared.insert_or_assign(done.name, done.statement->generation);
    }
    if (!done.hidden && !done.ended) define(std::move(done.statement));
  } else {
    if (!done.renamed) backend.forget_own(done.name);
    if (!done.hidden) forget(done.name);
  }
}

void StatementNames::unnamed_succeeded(ServerStatements& backend) {
  PreparedPtr statement = std::move(pending_.front().statement);
  pending_.pop_front();
  // Most sessions send the same one again and again, and so do most users of a connection.
  const auto known = names_.find(std::string_view());
  if (known == names_.end()) {
    names_.emplace(std::string(), std::move(statement));
  } else if (known->second != statement) {
    known->second = std::move(statement);
  }
  if (backend.prepared.size() == 1 && backend.prepared.begin()->first.empty()) {
    backend.prepared.begin()->second = 0;
  } else {
    backend.prepared.insert_or_assign(std::string(), 0);
  }
}

void StatementNames::skipped(std::uint32_t count, bool first_failed) {
  // A hidden Parse only copies the client's statement to this connection, so that one stays.
  const bool unnamed = first_failed && count > 0 && !pending_.empty() && !pending_.front().hidden &&
                       pending_.front().statement != nullptr && pending_.front().name.empty();
  for (; count > 0 && !pending_.empty(); --count) {
    if (pending_.front().shared)
      skipped_.emplace_back(pending_.front().statement->shared->number, pending_.front().name);
    pop();
  }
  constexpr std::size_t kRemembered = 8;
  if (skipped_.size() > kRemembered) skipped_.erase(skipped_.begin(), skipped_.end() - kRemembered);
  // what stands behind it is another one
  if (unnamed && !names_.empty()) forget({});
}

void StatementNames::forget_unnamed() {
  if (!names_.empty()) forget({});
  for (Pending& pending : pending_) pending.ended = pending.ended || pending.name.empty();
}
void StatementNames::forget(std::string_view name) {
  put(name, nullptr);
}
void StatementNames::forget_all() {
  erase_if(names_, [](const auto& entry) { return !entry.first.empty(); });
  memory_ = unrepeatable_ = 0;
}

} // namespace weir::child
