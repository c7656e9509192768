// Reads JSON with a PostgreSQL server, which also rejects invalid JSON and invalid UTF-8.
#pragma once

#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "test/support/cluster.h"
#include "test/support/connection.h"

namespace weir::test {

class JsonQuery {
public:
  explicit JsonQuery(const Cluster& cluster, int node = 0) : server_(cluster.conninfo(node)) {}

  // The first column of `sql`, in which $1 is the document. An HTTP header before it is ignored.
  std::vector<std::string> select(const std::string& sql, const std::string& document) {
    const std::size_t body = document.starts_with("HTTP/") ? document.find("\r\n\r\n") : 0;
    const Answer answer = server_.exec_params(sql, {document.substr(body)});
    EXPECT_TRUE(answer.ok()) << answer.text() << '\n' << document;
    std::vector<std::string> values;
    values.reserve(answer.rows.size());
    for (const Row& row : answer.rows) values.push_back(row.at(0).value_or("null"));
    return values;
  }
  // The matches of an SQL/JSON path, as text. The path must not contain a single quote.
  std::vector<std::string> all(const std::string& document, const std::string& path) {
    return select("SELECT jsonb_path_query($1::jsonb, '" + path + "') #>> '{}'", document);
  }
  // The same, separated by blanks.
  std::string joined(const std::string& document, const std::string& path) {
    std::string text;
    for (const std::string& value : all(document, path)) text += (text.empty() ? "" : " ") + value;
    return text;
  }

private:
  Connection server_;
};

} // namespace weir::test
