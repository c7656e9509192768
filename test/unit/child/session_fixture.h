// A child process without a parent or servers. Its clients are socket pairs.
#pragma once

#include <gtest/gtest.h>
#include <sys/socket.h>

#include "child/worker.h"
#include "common/config/loader.h"
#include "common/shmem/mapping.h"

namespace weir::child {

class SessionFixture : public testing::Test {
protected:
  process::RoleContext& configure(const std::string& settings, std::string_view passwords = {}) {
    context_.config = config::load_with({"test.conf", {}, {}}, [&](const std::string&) {
                        return settings;
                      }).config;
    auto security = std::make_shared<security::Settings>();
    security->passwords = auth::parse_password_file("", passwords, "");
    context_.security = security;
    context_.mapping = mapping_.get();
    context_.ledger = &ledger_;
    context_.slot = 0;
    context_.wakes = &wakes_;
    return context_;
  }

  // Created at the first call, which must follow configure().
  Worker& worker() {
    if (worker_ == nullptr) worker_ = std::make_unique<Worker>(context_);
    return *worker_;
  }

  UniqueFd connect() {
    std::array<int, 2> ends{-1, -1};
    EXPECT_EQ(::socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, ends.data()), 0);
    worker().sessions().add(UniqueFd(ends[0]), "[local]", 0);
    return UniqueFd(ends[1]);
  }

  // Sends the bytes, runs one turn of the loop and returns the reply.
  std::string exchange(const UniqueFd& client, std::string_view bytes) {
    EXPECT_EQ(::send(client.get(), bytes.data(), bytes.size(), MSG_NOSIGNAL), std::ssize(bytes));
    worker().loop().turn();
    std::array<char, 4096> reply{};
    const ssize_t count = ::recv(client.get(), reply.data(), reply.size(), 0);
    return {reply.data(), count > 0 ? static_cast<std::size_t>(count) : 0};
  }

  const shmem::ChildRow& row() const { return mapping_->child_row(0); }

private:
  static constexpr ledger::LedgerPlan kLedgerPlan = {1, 4};
  std::unique_ptr<shmem::Mapping> mapping_ = shmem::Mapping::create({1, 4, 4, 1U << 20U}).value();
  std::vector<std::byte> region_ = std::vector<std::byte>(ledger::Ledger::bytes(kLedgerPlan));
  ledger::Ledger ledger_ = ledger::Ledger::create(region_, kLedgerPlan);
  std::vector<Wake> wakes_ = std::vector<Wake>(process::RoleContext::kFirstChildWake + 1);
  process::RoleContext context_;
  std::unique_ptr<Worker> worker_;
};

} // namespace weir::child
