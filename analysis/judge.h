// What the catalogue says of one name: its part in whether a read is plain, and in what the
// session's state may become.
#pragma once

#include <string_view>

#include "analysis/object_lists.h"
#include "analysis/reason.h"
#include "analysis/resolve.h"
#include "common/shmem/views/catalog_view.h"

namespace weir::lb {

// What one name means for a read on a standby (`verdict`, `reason`) and for the session's state
// (`effect`).
struct Judgement {
  Verdict verdict = Verdict::Plain;
  Reason reason = Reason::PlainRead;
  Verification effect = Verification::Harmless;
  bool must_ask = false; // the catalogue has not been asked for it
  bool late = false;     // names are looked up when it runs: temporary objects may be met
  bool clock = false;    // the time of the transaction may be told by what runs with it
  bool varies = false;   // see shmem::SchemaFact
  // it may reach relations that the text does not name (which it reads, unless it is no plain read)
  bool beyond = false;
  bool locks_late = false;   // see shmem::SchemaFact
  bool user_defined = false; // DDL or a change of privileges can alter what it does
  parser::CodeEffects code;  // of what runs with it
  TableSet reads;
  TableSet writes;
  std::vector<std::string> row_functions; // of a relation
  std::string cause;                      // another object that is behind `reason`
};

// Judges names for one text. INPUT, POLICY and CATALOG must outlive it.
class Judge {
public:
  Judge(const ResolveInput& input, const ObjectLists& policy, const shmem::CatalogView& catalog)
      : input_(input), policy_(policy), catalog_(catalog) {}

  Judgement judge(NameUse use, const parser::Name& name) const;

private:
  bool cannot_ask(const parser::Name& name) const;
  bool may_mean(const parser::Name& name, std::string_view schema) const;
  bool catalog_first(const parser::Name& name) const;
  bool on_path(std::string_view schema) const;
  // The schemas in which a name may find the object of a fact; empty if they could be any.
  using Homes = std::vector<std::string_view>;
  Homes homes_of(const parser::Name& name, const shmem::CatalogAnswer& answer,
                 const shmem::SchemaFact& fact) const;
  Judgement user_fact(const shmem::SchemaFact& fact, Reason reason, const Homes& homes = {}) const;
  Judgement user_relation(const shmem::SchemaFact& fact, const std::string& name, bool written,
                          const Homes& homes) const;
  Reason encoding_or(Reason reason) const {
    return input_.foreign_encoding ? Reason::ForeignEncoding : reason;
  }

  Judgement relation(const parser::Name& name, bool written) const;
  Judgement function(const parser::Name& name) const;
  Judgement function_by_catalog(const parser::Name& name) const;
  Judgement user_objects(shmem::FactKind kind, const parser::Name& name, Reason reason) const;
  Judgement operator_(const parser::Name& name) const;
  Judgement type(const parser::Name& name) const;
  Judgement pseudo_function(std::string_view name) const;

  const ResolveInput& input_;
  const ObjectLists& policy_;
  const shmem::CatalogView& catalog_;
};

// Gives what Judge::judge() would.
class JudgementSource {
public:
  // The result lives until the next call.
  virtual const Judgement& judge(NameUse use, const parser::Name& name) = 0;

protected:
  ~JudgementSource() = default;
};

} // namespace weir::lb
