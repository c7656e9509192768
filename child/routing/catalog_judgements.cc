#include "child/routing/catalog_judgements.h"

#include <array>
#include <bit>
#include <optional>
#include <utility>

namespace weir::child {

// Judges the names of one statement, and reports each fact that it reads to the watch.
class CatalogJudgements::Source final : public lb::JudgementSource, private shmem::CatalogView {
public:
  Source(CatalogJudgements& owner, const Request& request, const lb::ObjectLists& policy,
         CatalogWatch::Uses& uses)
      : owner_(owner), context_(request.context), judge_(request.input, policy, *this),
        uses_(uses) {}

  const lb::Judgement& judge(lb::NameUse use, const parser::Name& name) override {
    const std::string& key = make_key(use, name);
    CatalogWatch::Objects& objects = uses_.objects;
    if (const auto found = owner_.kept_.find(key); found != owner_.kept_.end()) {
      for (const auto& object : found->second.objects) objects.push_back(object);
      return found->second.judgement;
    }
    const auto before = std::ssize(objects);
    lb::Judgement judgement = judge_.judge(use, name);
    // A lookup adds a fact without changing the epoch.
    if (judgement.must_ask || judgement.effect == lb::Verification::Unknown)
      return unknown_.emplace(std::move(judgement));
    Kept& kept = owner_.kept_[key];
    kept = {std::move(judgement), {objects.begin() + before, objects.end()}};
    return kept.judgement;
  }

private:
  shmem::CatalogAnswer find(std::string_view database, shmem::FactKind kind,
                            std::string_view name) const override {
    shmem::CatalogAnswer answer = owner_.catalog_.find(database, kind, name);
    const auto [versions, learnt] = owner_.catalog_.origin();
    owner_.watch_.add(uses_, versions, Monotonic(std::chrono::seconds(learnt)), owner_.epoch_);
    return answer;
  }

  // No identifier contains a zero byte.
  const std::string& make_key(lb::NameUse use, const parser::Name& name) {
    const auto context = std::bit_cast<std::array<char, sizeof context_>>(context_);
    std::string& key = owner_.key_;
    key.clear();
    key.append(context.data(), context.size()) += static_cast<char>(use);
    key += name.name;
    if (!name.schema.empty()) (key += '\0') += name.schema;
    return key;
  }

  CatalogJudgements& owner_;
  std::uint32_t context_;
  lb::Judge judge_;
  CatalogWatch::Uses& uses_;
  std::optional<lb::Judgement> unknown_;
};

lb::Resolved CatalogJudgements::resolve(const parser::StatementFacts& facts, const Request& request,
                                        const lb::ObjectLists& policy, CatalogWatch::Uses& uses) {
  constexpr std::size_t kMaxKept = 2000;
  const std::uint64_t epoch = catalog_.epoch();
  if (epoch != epoch_ || request.now != second_ || kept_.size() >= kMaxKept) clear();
  epoch_ = epoch;
  second_ = request.now;
  Source source(*this, request, policy, uses);
  return lb::resolve(facts, policy, source);
}

} // namespace weir::child
