// pg-boss on the application's node-postgres pool. The argument is the module's name.
'use strict';
const { setTimeout: sleep } = require('node:timers/promises');
const { Pool } = require('pg');
const { CLIENTS, describe, reportVersion, run } = require('./shop');

const MODULE = process.argv[2];
const QUEUE = 'confirm-order';
const pool = new Pool({ max: CLIENTS, idleTimeoutMillis: 0 });
const rows = async (sql, ...values) => (await pool.query(sql, values)).rows;
let boss;
let unconfirmed = 0;

async function startBoss() {
  const exported = require(MODULE);
  const PgBoss = exported.PgBoss ?? exported;
  boss = new PgBoss({ db: { executeSql: (sql, values) => pool.query(sql, values) } });
  boss.on('error', (error) => console.log(describe(error)));
  await boss.start();
  await boss.createQueue(QUEUE);
}

async function confirmOrders(jobs) {
  for (const { data } of jobs) {
    const [order] = await rows('SELECT id FROM shop_orders WHERE id = $1', data.order);
    if (!order) console.log('unexpected error: the order of a job is missing');
    await rows('UPDATE shop_orders SET confirmations = confirmations + 1 WHERE id = $1', data.order);
    unconfirmed--;
  }
}

// The first start installs pg-boss's schema. The second is a restart of the application.
async function setUp() {
  await rows(`CREATE TABLE shop_orders (id serial PRIMARY KEY, customer int,
    product_id int REFERENCES shop_products, confirmations int DEFAULT 0)`);
  await startBoss();
  await boss.stop();
  await startBoss();
  await boss.work(QUEUE, { batchSize: 100, pollingIntervalSeconds: 0.5 }, confirmOrders);
}

async function productPage(customer, n) {
  const [product] = await rows('SELECT * FROM shop_products WHERE id = $1', customer + n);
  const related = await rows(
    'SELECT name FROM shop_products WHERE category = $1 ORDER BY id LIMIT 3', product.category);
  return [product, related];
}

function search(customer, n) {
  return rows('SELECT count(*) FROM shop_products WHERE name LIKE $1', `%${customer + n}%`);
}

function orderHistory(customer) {
  return rows('SELECT product_id FROM shop_orders WHERE customer = $1 ORDER BY id', customer);
}

async function placeOrder(customer, n) {
  const [{ id }] = await rows(
    'INSERT INTO shop_orders (customer, product_id) VALUES ($1, $2) RETURNING id',
    customer, customer + n);
  const job = await boss.send(QUEUE, { order: id });
  unconfirmed++;
  return typeof job;
}

async function finish() {
  while (unconfirmed > 0) await sleep(20);
  await boss.stop();
  // pg-boss 10 does not wait for its statement that completes the jobs, not even in stop().
  const active = "SELECT 1 FROM pgboss.job WHERE name = $1 AND state = 'active'";
  while ((await rows(active, QUEUE)).length > 0) await sleep(20);
  return [
    await rows('SELECT confirmations, count(*) FROM shop_orders GROUP BY 1 ORDER BY 1'),
    await rows('SELECT state, count(*) FROM pgboss.job WHERE name = $1 GROUP BY 1', QUEUE),
  ];
}

reportVersion('pg-boss', MODULE);
run({ setUp, reads: [productPage, search, orderHistory], write: placeOrder, finish });
