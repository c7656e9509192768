// The part of the shop that all Node.js scenarios share. frameworks_test.cc describes the protocol.
'use strict';
const fs = require('node:fs');
const path = require('node:path');
const { setTimeout: sleep } = require('node:timers/promises');

const CLIENTS = Number(process.env.SHOP_CLIENTS);
const REQUESTS = Number(process.env.SHOP_REQUESTS);

function reportVersion(name, module) {
  const manifest = path.join(process.env.NODE_PATH, module, 'package.json');
  const { version } = JSON.parse(fs.readFileSync(manifest));
  console.log(`version: ${name} ${version}, Node.js ${process.versions.node}`);
}

async function checkpoint(name) {
  console.log(`checkpoint: ${name}`);
  while (!fs.existsSync(path.join(process.env.SHOP_FOLDER, name))) await sleep(20);
}

function describe(error) {
  return `unexpected error: ${error.code ?? error.parent?.code} ${error.message}`;
}

// A client stops at its first error, so that a full pool costs one timeout.
async function runClient(customer, { reads, write }) {
  const lines = [];
  try {
    for (let n = 0; n < REQUESTS; n++) {
      const turn = n + customer;
      const request = turn % 10 === 0 ? write : reads[turn % reads.length];
      lines.push(`${customer}.${n} ${request.name} ${JSON.stringify(await request(customer, n))}`);
    }
  } catch (error) {
    lines.push(`${customer} ${describe(error)}`);
  }
  return lines;
}

// SHOP has setUp(), the requests reads[] and write, and finish(). Optionally, alongside() runs
// once while the clients work.
async function run(shop) {
  try {
    await shop.setUp();
    for (const read of shop.reads) await read(1, 0);
    await checkpoint('ready');
    const clients = Array.from({ length: CLIENTS }, (_, i) => runClient(i + 1, shop));
    const results = await Promise.all([...clients, shop.alongside?.() ?? []]);
    console.log(results.flat().join('\n'));
    console.log(JSON.stringify(await shop.finish()));
  } catch (error) {
    console.log(describe(error));
    process.exit(1);
  }
  await checkpoint('idle');
  process.exit(0);
}

module.exports = { CLIENTS, describe, reportVersion, run };
