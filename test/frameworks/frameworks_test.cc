// Small shop applications on real frameworks, each run directly on the primary and through pgweir
// in transaction pooling. doc/internals/setup.md describes the method.
//
// A program in this folder connects as the PG* variables say, and runs SHOP_CLIENTS concurrent
// clients of SHOP_REQUESTS requests each. It prints results that do not depend on timing, and:
//   version: TEXT           once
//   unexpected error: TEXT  within a line, for each error
//   checkpoint: ready       after its migrations and one read request of each kind
//   checkpoint: idle        after the last request, with its clients still connected
// At a checkpoint it waits until a file of that name exists in SHOP_FOLDER.
#include <gtest/gtest.h>

#include <algorithm>
#include <cstdio>
#include <map>
#include <regex>
#include <sstream>

#include "test/support/paths.h"
#include "test/support/pgweir.h"

namespace weir::test {
namespace {

using Command = std::vector<std::string>;

constexpr int kClients = 8;
constexpr int kPoolSize = 4;
constexpr std::size_t kMinimumPercentOnStandbys = 90;
constexpr std::chrono::seconds kPhaseTimeout{120};
constexpr const char* kDatabase = "shop";

std::string script(const std::string& name) {
  return source_dir() + "/test/frameworks/" + name;
}

// A temporary folder, which is kept if the test fails.
class WorkFolder {
public:
  WorkFolder() = default;
  WorkFolder(const WorkFolder&) = delete;
  WorkFolder& operator=(const WorkFolder&) = delete;
  ~WorkFolder() {
    if (!::testing::Test::HasFailure()) remove_folder(path_);
  }
  const std::string& path() const { return path_; }

private:
  std::string path_ = make_folder("shop");
};

// A new database with the product catalog. Its commits do not wait for the standbys, so a client
// sees its own writes only because of causal reads.
class ShopDatabase {
public:
  explicit ShopDatabase(const Cluster& cluster)
      : admin_(cluster.conninfo(0, "postgres", "postgres")) {
    admin_.must("SET client_min_messages = warning");
    drop();
    admin_.must("CREATE DATABASE shop OWNER app");
    admin_.must("ALTER ROLE app IN DATABASE shop SET synchronous_commit = local");
    Connection(cluster.conninfo(0, "app", kDatabase))
        .must("CREATE TABLE shop_products (id int PRIMARY KEY, name text, category int, "
              "  price int, added timestamptz DEFAULT '2020-01-01');"
              "INSERT INTO shop_products SELECT i, 'product ' || i, i % 10, 7 * i "
              "  FROM generate_series(1, 500) i");
    cluster.wait_replayed();
  }
  ShopDatabase(const ShopDatabase&) = delete;
  ShopDatabase& operator=(const ShopDatabase&) = delete;
  ~ShopDatabase() { drop(); }

private:
  void drop() { admin_.must("DROP DATABASE IF EXISTS shop WITH (FORCE)"); }

  Connection admin_;
};

// A running program from this folder.
class Application {
public:
  Application(const Command& command, int port, int requests) {
    SpawnOptions options;
    options.argv = {"/usr/bin/env"};
    options.argv.insert(options.argv.end(), command.begin(), command.end());
    options.as_server_user = false;
    options.output = folder_.path() + "/output";
    options.environment = {{"PGHOST", "127.0.0.1"},
                           {"PGPORT", std::to_string(port)},
                           {"PGUSER", "app"},
                           {"PGDATABASE", kDatabase},
                           {"LC_ALL", "C.UTF-8"},
                           {"NODE_PATH", source_dir() + "/build/frameworks/node_modules"},
                           {"SHOP_FOLDER", folder_.path()},
                           {"SHOP_CLIENTS", std::to_string(kClients)},
                           {"SHOP_REQUESTS", std::to_string(requests)}};
    process_ = ChildProcess(options);
  }
  Application(const Application&) = delete;
  Application& operator=(const Application&) = delete;
  ~Application() {
    // The whole process group, because PHP has forked its clients.
    if (process_.running()) ::kill(-process_.pid(), SIGKILL);
  }

  // False if the program ends or hangs before CHECKPOINT.
  bool reaches(const std::string& checkpoint) {
    const auto reached = [&] {
      return output().find("checkpoint: " + checkpoint) != std::string::npos;
    };
    wait_until([&] { return reached() || !process_.running(); }, kPhaseTimeout);
    return reached();
  }
  void pass(const std::string& checkpoint) const {
    write_file(folder_.path() + "/" + checkpoint, "");
  }
  void finish() {
    pass("idle");
    EXPECT_EQ(process_.wait(), 0) << output();
  }
  std::string output() const { return read_file(folder_.path() + "/output"); }

private:
  WorkFolder folder_;
  ChildProcess process_;
};

std::vector<std::string> lines_of(const std::string& text) {
  std::vector<std::string> lines;
  std::istringstream stream(text);
  for (std::string line; std::getline(stream, line);) lines.push_back(line);
  return lines;
}

// The first lines of TEXT that OTHER lacks.
std::string lines_only_in(const std::string& text, const std::string& other) {
  constexpr std::size_t kShownBytes = 1500;
  std::string result;
  for (const std::string& line : lines_of(text)) {
    if (result.size() < kShownBytes && other.find(line + "\n") == std::string::npos)
      result += line + "\n";
  }
  return result;
}

std::string version_in(const std::string& output) {
  std::smatch match;
  return std::regex_search(output, match, std::regex("version: (.*)")) ? match.str(1) : "unknown";
}

constexpr int kShortRequests = 10;

// Where the application's reads ran. A read is a SELECT that names one of the shop's tables.
struct ReadCounts {
  std::size_t total = 0;
  std::size_t on_standbys = 0;
  std::size_t during_lookups = 0; // on the primary
  std::map<std::string, int> on_primary_by_reason;
};

ReadCounts count_reads(const std::vector<NodeStatement>& statements, std::size_t first) {
  const std::regex read("(Execute: )?SELECT ", std::regex::icase);
  const std::regex reason(R"( \(([A-Z]\w+( by \w+)?): )");
  ReadCounts counts;
  bool follows_lookup = false; // a transaction stays on the node of its first read
  for (std::size_t i = first; i < statements.size(); ++i) {
    const std::string& text = statements[i].text;
    if (!std::regex_search(text, read, std::regex_constants::match_continuous)) continue;
    ++counts.total;
    std::smatch match;
    if (statements[i].node > 0) {
      ++counts.on_standbys;
      follows_lookup = false;
    } else {
      const std::string why = std::regex_search(text, match, reason) ? match.str(1) : "?";
      ++counts.on_primary_by_reason[why];
      follows_lookup = why == "CatalogPending" || why.starts_with("Unverified") ||
                       (why == "InTransaction" && follows_lookup);
      if (follows_lookup) ++counts.during_lookups;
    }
  }
  return counts;
}

void print_share(const std::string& title, const ReadCounts& counts) {
  std::string reasons;
  for (const auto& [reason, count] : counts.on_primary_by_reason)
    reasons += "; " + reason + " " + std::to_string(count);
  std::printf("%s: %zu %% of reads on standbys (%zu of %zu%s)\n", title.c_str(),
              100 * counts.on_standbys / counts.total, counts.on_standbys, counts.total,
              reasons.c_str());
}

std::size_t column_of(const Answer& answer, const std::string& name) {
  return static_cast<std::size_t>(std::find(answer.columns.begin(), answer.columns.end(), name) -
                                  answer.columns.begin());
}

// The reasons that pin a client now, with their counts.
std::string current_pins(Connection& console) {
  const Answer pins = console.exec("SHOW PINS");
  if (!pins.ok()) return pins.text();
  std::string result;
  for (const Row& row : pins.rows) {
    const std::string clients = row.at(column_of(pins, "clients")).value_or("");
    if (clients != "0")
      result += row.at(column_of(pins, "reason")).value_or("") + " " + clients + "; ";
  }
  return result;
}

void expect_idle_clients_without_pins(const Pgweir& weir) {
  Connection console(weir.conninfo("postgres", "pgweir"));
  wait_until([&] { return current_pins(console).empty(); });
  EXPECT_EQ(current_pins(console), "");
  const Answer clients = console.exec("SHOW CLIENTS");
  const auto in_shop = [&](const Row& row) {
    return row.at(column_of(clients, "database")) == kDatabase;
  };
  EXPECT_GT(std::count_if(clients.rows.begin(), clients.rows.end(), in_shop), kPoolSize);
}

// Reads stay on the primary until pgweir has looked up their tables, which takes longer on a busy
// machine.
void await_catalog_lookups(Pgweir& weir) {
  Connection client(weir.conninfo("app", kDatabase));
  const std::string tables = client.value(
      "SELECT string_agg(tablename, ', ') FROM pg_tables WHERE starts_with(tablename, 'shop_')");
  EXPECT_TRUE(weir.reaches_standby(client, "SELECT 1 FROM " + tables + " LIMIT 1"));
}

// Whether a read waits for a standby that is behind. Without waiting, which is pgweir's default,
// the share of reads on standbys depends on the machine's load, so it is only printed.
enum class Reads { Wait, DoNotWait };

Settings settings_for(Reads reads) {
  Settings settings{{"pool_mode", "transaction"},
                    {"default_pool_size", std::to_string(kPoolSize)},
                    {"causal_reads", "global"},
                    {"query_wait_timeout", "30"},
                    {"admin_users", "'postgres'"}};
  if (reads == Reads::Wait) {
    settings["causal_reads_timeout"] = "20s";
    settings["standby_wait_timeout"] = "20s";
  }
  return settings;
}

void run_directly(const Command& command, int requests, std::string& output) {
  const Cluster& cluster = Cluster::shared();
  const ShopDatabase database(cluster);
  Application application(command, cluster.port(0), requests);
  application.pass("ready");
  ASSERT_TRUE(application.reaches("idle")) << application.output();
  application.finish();
  output = application.output();
  ASSERT_EQ(output.find("unexpected error"), std::string::npos) << output;
}

void run_through_pgweir(const Command& command, int requests, Reads reads,
                        const std::string& direct) {
  const ShopDatabase database(Cluster::shared());
  Pgweir weir(Cluster::shared(), settings_for(reads));
  Application application(command, weir.port(), requests);
  ASSERT_TRUE(application.reaches("ready")) << application.output();
  await_catalog_lookups(weir);
  const std::size_t statements_of_setup = weir.statements("shop_").size();
  application.pass("ready");

  const bool completed = application.reaches("idle");
  const std::string through = application.output();
  EXPECT_TRUE(through == direct) << "only through pgweir:\n"
                                 << lines_only_in(through, direct) << "only directly:\n"
                                 << lines_only_in(direct, through);
  const ReadCounts counts = count_reads(weir.statements("shop_"), statements_of_setup);
  ASSERT_GT(counts.total, 0U);
  print_share(version_in(direct) + (reads == Reads::Wait ? ", waiting" : ", not waiting"), counts);
  if (reads == Reads::Wait) {
    // How many reads pass while a lookup runs depends on the machine's load. In a short run they
    // would decide the result.
    const std::size_t judged =
        counts.total - (requests == kShortRequests ? counts.during_lookups : 0);
    ASSERT_GT(2 * judged, counts.total);
    EXPECT_GE(100 * counts.on_standbys / judged, kMinimumPercentOnStandbys);
  }
  ASSERT_TRUE(completed);
  expect_idle_clients_without_pins(weir);
  application.finish();
}

enum class Form { Short, Long };

class FrameworksTest : public ::testing::TestWithParam<Form> {
protected:
  static void compare(const Command& command) {
    const int requests = GetParam() == Form::Short ? kShortRequests : 200;
    std::string direct;
    ASSERT_NO_FATAL_FAILURE(run_directly(command, requests, direct));
    run_through_pgweir(command, requests, Reads::Wait, direct);
    if (GetParam() == Form::Long) run_through_pgweir(command, requests, Reads::DoNotWait, direct);
  }
};

Output run_tool(Command command) {
  SpawnOptions options;
  options.argv = std::move(command);
  options.argv.insert(options.argv.begin(), "/usr/bin/env");
  options.as_server_user = false;
  return run(options);
}

TEST_P(FrameworksTest, pdo) {
  compare({"php", script("pdo_shop.php")});
}

TEST_P(FrameworksTest, laravel) {
  compare({"php", script("laravel_shop.php")});
}

TEST_P(FrameworksTest, sequelize) {
  compare({"node", script("sequelize_shop.js")});
}

TEST_P(FrameworksTest, knex) {
  compare({"node", script("knex_shop.js")});
}

TEST_P(FrameworksTest, pg_boss_10) {
  compare({"node", script("pg_boss_shop.js"), "pg-boss-10"});
}

TEST_P(FrameworksTest, pg_boss_12) {
  compare({"node", script("pg_boss_shop.js"), "pg-boss-12"});
}

TEST_P(FrameworksTest, jdbc) {
  const WorkFolder classes;
  const Output compiled = run_tool({"javac", "-J-XX:TieredStopAtLevel=1", "-J-XX:+UseSerialGC",
                                    "-d", classes.path(), script("JdbcShop.java")});
  ASSERT_EQ(compiled.code, 0) << compiled.out;
  compare({"java", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-cp",
           "/usr/share/java/postgresql.jar:" + classes.path(), "JdbcShop"});
}

INSTANTIATE_TEST_SUITE_P(Forms, FrameworksTest, ::testing::Values(Form::Short, Form::Long),
                         [](const auto& form) {
                           return form.param == Form::Short ? "short" : "long";
                         });

} // namespace
} // namespace weir::test
