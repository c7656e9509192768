"""PostGraphile 5 with row-level security.

Each request is a transaction that first sets the role and the user's ID with
set_config(), from one JSON parameter.
"""
import json

import scenario
from deployment import HOST, PASSWORD
from scenario import PACKAGES, expect_equal

PROGRAM = PACKAGES / "node_modules/.bin/postgraphile"
# Customer N has ten purchases, including purchase N.
SCHEMA = """
CREATE SCHEMA shop;
CREATE TABLE shop.customer (id int PRIMARY KEY, name text);
CREATE TABLE shop.purchase (
  id int PRIMARY KEY, buyer int REFERENCES shop.customer, note text);
CREATE INDEX ON shop.purchase (buyer);
CREATE FUNCTION shop.recent_purchases(n int) RETURNS SETOF shop.purchase
  STABLE LANGUAGE sql AS 'SELECT * FROM shop.purchase ORDER BY 1 DESC LIMIT n';
INSERT INTO shop.customer SELECT i, 'c' || i FROM generate_series(0, 9) i;
INSERT INTO shop.purchase SELECT i, i % 10 FROM generate_series(0, 99) i;
ALTER TABLE shop.purchase ENABLE ROW LEVEL SECURITY;
CREATE POLICY own ON shop.purchase
  USING (buyer = current_setting('shop.buyer')::int);
GRANT USAGE ON SCHEMA shop TO shopper;
GRANT SELECT, UPDATE ON ALL TABLES IN SCHEMA shop TO shopper;
"""
CONFIGURATION = """
import {PostGraphileAmberPreset} from 'postgraphile/presets/amber';
export default {
  extends: [PostGraphileAmberPreset],
  grafserv: {graphiql: false, maskError: error => error},
  grafast: {
    context: ({node}) => ({
      pgSettings: {role: 'shopper', 'shop.buyer': node.req.headers.buyer},
    }),
  },
};
"""


class PostGraphile(scenario.Application):
    name = "postgraphile"
    tables = "customer|purchase|recent_purchases"
    minimum_share = 0.7

    def start(self):
        deployment = self.deployment
        deployment.sql(f"CREATE ROLE shopper ROLE {self.name}",
                       port=deployment.primary)
        deployment.sql(SCHEMA, self.name)
        folder = deployment.folder
        (folder / "node_modules").symlink_to(PACKAGES / "node_modules")
        (folder / "graphile.config.mjs").write_text(CONFIGURATION)
        deployment.serve(self.name, self.port, [
            "node", PROGRAM, "--schema", "shop", "--host", HOST,
            "--port", self.port, "--connection",
            f"postgres://{self.name}:{PASSWORD}@{HOST}:{deployment.port}/"
            f"{self.name}"])
        for user in scenario.USERS:
            self.write(user, "initial")

    def query(self, user, query):
        """Returns the value of the query's only field."""
        reply = json.loads(self.request(
            "POST", "/graphql", json.dumps({"query": query}),
            {"Content-Type": "application/json", "Buyer": str(user)}))
        expect_equal(reply.get("errors"), None)
        (value,) = reply["data"].values()
        return value

    def read(self, user, step):
        # A lost or leaked setting would return other customers' rows.
        cases = [
            ("{allPurchases {totalCount}}", {"totalCount": 10}),
            ("{allPurchases {nodes {customerByBuyer {name}}}}",
             {"nodes": [{"customerByBuyer": {"name": f"c{user}"}}] * 10}),
            ("{recentPurchases(n: 3) {nodes {buyer}}}",
             {"nodes": [{"buyer": user}] * 3}),
            ("{customerByRowId(rowId: 5) {name}}", {"name": "c5"})]
        query, expected = cases[step % len(cases)]
        expect_equal(self.query(user, query), expected)

    def write(self, user, value):
        self.query(user, """mutation {updatePurchaseByRowId(
            input: {rowId: %d, purchasePatch: {note: "%s"}}
        ) {clientMutationId}}""" % (user, value))

    def read_back(self, user):
        query = "{purchaseByRowId(rowId: %d) {note}}" % user
        return self.query(user, query)["note"]


if __name__ == "__main__":
    scenario.require(PROGRAM)
    scenario.main(PostGraphile)
