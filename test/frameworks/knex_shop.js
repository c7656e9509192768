// knex: migrations, the query builder, transactions, and a timeout that cancels an UPDATE.
'use strict';
const { CLIENTS, describe, reportVersion, run } = require('./shop');

const knex = require('knex')({ client: 'pg', connection: {}, pool: { min: CLIENTS, max: CLIENTS } });

const migrations = {
  '1_orders': {
    up: (db) => db.schema.createTable('shop_orders', (table) => {
      table.increments();
      table.integer('customer').notNullable().index();
      table.integer('product_id').references('shop_products.id');
      table.timestamps(true, true);
    }),
    down: (db) => db.schema.dropTable('shop_orders'),
  },
  '2_accounts': {
    async up(db) {
      await db.schema.createTable('shop_accounts', (table) => {
        table.integer('customer').primary();
        table.integer('balance').defaultTo(0);
      });
      await db('shop_accounts').insert(
        Array.from({ length: CLIENTS + 1 }, (_, customer) => ({ customer })));
    },
    down: (db) => db.schema.dropTable('shop_accounts'),
  },
};
const migrationSource = {
  getMigrations: async () => Object.keys(migrations),
  getMigrationName: (name) => name,
  getMigration: async (name) => migrations[name],
};

async function migrate() {
  for (const step of ['latest', 'down', 'latest'])
    console.log(step, JSON.stringify(await knex.migrate[step]({ migrationSource })));
}

async function productPage(customer, n) {
  const product = await knex('shop_products').where({ id: customer + n }).first();
  const related = await knex('shop_products')
    .where({ category: product.category }).orderBy('id').limit(3).pluck('name');
  return [product, related];
}

function orderHistory(customer) {
  return knex('shop_orders as o').join('shop_products as p', 'p.id', 'o.product_id')
    .where({ customer }).orderBy('o.id').pluck('p.name');
}

function categoryReport(customer) {
  return knex.transaction(async (db) => [
    await db('shop_products').where({ category: customer }).count(),
    await db('shop_products').where({ category: customer }).sum('price'),
  ], { readOnly: true });
}

async function placeOrder(customer, n) {
  await knex.transaction(async (db) => {
    await db('shop_orders').insert({ customer, product_id: customer + n }).returning('id');
    await db('shop_accounts').where({ customer }).decrement('balance', n + 1);
  });
  return knex('shop_accounts').where({ customer }).first();
}

// knex calls pg_cancel_backend() with the process ID from the login. The first UPDATE locks the
// row before it sleeps, so the second one waits for its outcome.
async function cancelSlowUpdate() {
  const account = () => knex('shop_accounts').where({ customer: 0 });
  const outcome = await account().update({ balance: 1000 }).returning(knex.raw('pg_sleep(15)'))
    .timeout(500, { cancel: true })
    .then(() => 'finished', (error) => error.name === 'KnexTimeoutError' ? 'timeout' : describe(error));
  const [{ balance }] = await account().increment('balance').returning('balance');
  return `slow UPDATE: ${outcome}, balance ${balance}`;
}

reportVersion('knex', 'knex');
run({
  setUp: migrate,
  reads: [productPage, orderHistory, categoryReport],
  write: placeOrder,
  alongside: cancelSlowUpdate,
  finish: () => knex('shop_orders').count(),
});
