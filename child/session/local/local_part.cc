#include "child/session/local/local_part.h"

#include "parser/own_command.h"

namespace weir::child {

Step LocalPart::answer(Batch& batch) {
  resolve(batch);
  if (core_.exchange.replies().skipping()) return Step::Next;
  routing_.router.note_begin(batch); // it decides whether a BEGIN is deferred
  std::string& out = client_.services.runtime.message_room();
  out.clear();
  if (commands.handles(batch)) return run_own_commands(batch, out);
  if (!core_.exchange.at_sync_point()) return Step::Next;
  if (statements.execute(batch, out) == LocalReply::Done) {
    core_.timers.schedule(); // a SET may have changed a limit
    return send_reply(batch, LocalReply::Done, out);
  }
  if (!transaction.may_handle(batch)) return Step::Next;
  if (auto error = transaction.fatal_loss(batch)) return Step::disconnect(std::move(*error));
  const LocalReply reply = transaction.execute(batch, out);
  return reply == LocalReply::NeedsServer ? Step::Next : send_reply(batch, reply, out);
}

Step LocalPart::run_own_commands(const Batch& batch, std::string& out) {
  constexpr std::chrono::seconds kSamplePatience{5};
  if (!core_.exchange.idle()) return core_.await_replies();
  // Before its Sync, a server does not report whether it has a snapshot. So that server answers.
  if (!core_.exchange.at_sync_point() && batch.any_executed(parser::waits_for_lsn))
    return Step::Next;
  if (commands.awaits_sample(batch) && !core_.has_waited(kSamplePatience))
    return routing_.replay_wait.await();
  if (auto error = commands.refusal(batch)) return core_.reject(std::move(*error));
  // The server needs the Sync to commit the earlier part of the batch.
  if (!core_.exchange.at_sync_point() && batch.extended() && batch.complete())
    core_.reader.split_sync();
  const bool had_overrides = client_.overrides.config() != nullptr;
  const LocalReply reply = commands.execute(batch, out);
  core_.timers.schedule(); // PGPOOL SET may have changed a limit
  if (client_.overrides.config() != nullptr || had_overrides)
    prepared_.statements.match_patterns_again();
  if (batch.more_follows || reply == LocalReply::Partial) scheduler_.yield();
  return send_reply(batch, reply, out);
}

Step LocalPart::send_reply(const Batch& batch, LocalReply reply, std::string& out) {
  if (reply != LocalReply::Partial && batch.ends_exchange())
    wire::encode_ready_for_query(out, core_.transaction.status());
  if (reply == LocalReply::Failed && !batch.ends_exchange()) core_.reader.skip_to_sync();
  core_.output.write_soon(as_bytes(out));
  return reply == LocalReply::Partial ? Step::PartlyAnswered : Step::Answered;
}

} // namespace weir::child
