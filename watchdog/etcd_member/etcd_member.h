// The etcd member that pgweir runs on this machine (wd_etcd = managed): its certificates, its place
// in the cluster, its process. What it does next is decided by member_plan.
//
// An etcd that somebody else runs on this machine, such as Debian's service on port 2379, is
// another one and is left alone.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "common/base/clock.h"
#include "common/base/io/event.h"
#include "common/base/result.h"
#include "common/command/command.h"
#include "common/etcd/http_client.h"
#include "common/etcd/trust.h"
#include "watchdog/etcd_member/lead_transfer.h"
#include "watchdog/etcd_member/member_folder.h"
#include "watchdog/etcd_member/member_plan.h"
#include "watchdog/etcd_member/member_process.h"
#include "watchdog/etcd_member/member_settings.h"
#include "watchdog/etcd_names.h"

namespace weir::watchdog {

// Where the members serve clients, this machine's first.
std::vector<Endpoint> client_endpoints(const MemberSettings& settings);

class EtcdMember {
public:
  EtcdMember(EventLoop& loop, MemberSettings settings)
      : loop_(loop), settings_(std::move(settings)), folder_(settings_.folder), http_(loop),
        lead_transfer_(http_), process_(loop) {}
  // Kills it: it loses nothing by that.
  ~EtcdMember() = default;

  // Makes certificates, which takes a moment, and begins. An error is one of the configuration.
  Status start();
  // For an upgrade. release() returns no process unless that has worked, and nothing may be called
  // afterwards. adopt() follows start().
  command::Command::Running release();
  void adopt(command::Command::Running process);
  // Ends it. If it is etcd's leader, it first tries for up to LeadTransfer::kLimit to hand over.
  // DONE is called once, never before this returns.
  void stop(std::function<void()> done);
  // New addresses of the other machines. Their number and this machine's entry must be the same.
  void move_others(std::vector<MemberMachine> machines) {
    settings_.machines = std::move(machines);
  }

  // Where clients of the cluster are served, this machine first, and what they show there. Known
  // after start().
  std::vector<Endpoint> endpoints() const { return client_endpoints(settings_); }
  const Credentials& credentials() const { return credentials_; }
  bool secure() const { return !settings_.authkey.empty(); }

  // It belongs to a cluster that works.
  bool works() const { return works_; }
  // In words, for people: why it does not, or that it does.
  const std::string& state() const { return state_; }
  // Takes members off the cluster's list whose machines are neither configured here nor answer:
  // while they count, so does their absence. One that answers may be new, and only this machine's
  // list old. For one machine at a time: the leader.
  void drop_unlisted();
  // For the leading pgweir: if etcd's own leader died with it, the election would begin all leases
  // anew and delay the successor.
  void leave_lead_to_another();

private:
  enum class Phase : std::uint8_t { Idle, Running, MovingAside, Stopping }; // of the process

  std::string peer_url(int machine) const;
  Endpoint peer(int machine) const;
  Endpoint client(int machine) const;
  Status make_certificates();
  Status write_files(const MemberName& name) const;

  void look();
  void see(int machine, const HttpAnswer& answer);
  void saw(Sight sight);
  void decide();
  std::vector<ListedMember> all_machines(const ClusterToken& token) const;
  void found(const ClusterToken& token, std::vector<ListedMember> cluster, bool existing);
  void rejoin(MemberStep step);
  void add(const MemberStep& step);
  void ask(const Endpoint& endpoint, std::string path, std::string body, Milliseconds limit,
           HttpClient::Done take);
  bool is_configured(const ListedMember& member) const;
  void drop_if_silent(std::uint64_t id, const std::string& url);
  void launch(const MemberName& name, std::vector<ListedMember> cluster, bool existing);
  void run(const MemberLaunch& launch);
  void ended(const command::Outcome& outcome);
  void check();
  void checked(const HttpAnswer& answer);
  void move_aside();
  void begin_anew();
  void pause(const std::string& why, MemberEnd::Cause cause = MemberEnd::Cause::Other);
  void say(std::string state, bool warn = true);

  EventLoop& loop_;
  MemberSettings settings_;
  const MemberFolder folder_;
  Credentials credentials_;
  Credentials of_machine_; // what its etcd shows
  bool told_of_key_ = false;
  bool knows_nobody_ = false; // this machine's etcd answers, but has no list of members
  HttpClient http_;
  LeadTransfer lead_transfer_;
  command::Command process_;
  std::vector<std::string> lines_; // the output that judge_member_end() needs
  Timer tick_{loop_, [this] { phase_ == Phase::Running ? check() : look(); }};
  Phase phase_ = Phase::Idle;
  std::string state_ = "not started";
  bool works_ = false;
  bool has_worked_ = false; // since it was started
  Monotonic alone_since_{}; // without a leader
  Monotonic silent_since_{};
  Monotonic looking_since_{};
  Milliseconds backoff_{0};
  // Answers to questions of an earlier round come to nothing.
  std::uint64_t round_ = 0;
  int answers_due_ = 0;
  std::vector<Sight> sights_;
  std::optional<Sight> own_;
  std::function<void()> stopped_;
};

} // namespace weir::watchdog
