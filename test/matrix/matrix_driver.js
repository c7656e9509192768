// Serves node-postgres connections to the matrix. The class Remote in drivers.py describes the protocol.
'use strict';
const { createHash } = require('crypto');
const net = require('net');
const readline = require('readline');
const { Client, Query } = require('pg');

const LISTENER_LOST = 0;

class Session {
  received = [];

  async connect(host, port, database, user, password, name) {
    this.client = new Client({ host, port, database, user, password, application_name: name });
    this.client.on('error', (error) => { this.lost ??= error; });
    this.client.on('notification', (one) => this.received.push(one.payload));
    this.client.on('notice', (one) => { if (one.code === '01000') this.received.push(LISTENER_LOST); });
    await this.client.connect();
  }

  async run(query) {
    if (this.lost) throw this.lost;
    const result = await this.client.query({ ...query, rowMode: 'array' });
    return result.rows.map((row) => row[0]);
  }

  query(text, ...values) { return this.run({ text, values }); }

  prepared(text, ...values) {
    return this.run({ text, values, name: createHash('sha1').update(text).digest('hex') });
  }

  // The driver queues these, and sends each with its own Sync.
  async pipeline(text, ...values) {
    const results = await Promise.allSettled(values.map((value) => this.query(text, value)));
    const failed = results.find((result) => result.status === 'rejected');
    if (failed) throw failed.reason;
  }

  // This is the hook that pg-copy-streams uses.
  copy(text, ...values) {
    return new Promise((resolve, reject) => {
      const query = new Query(text, (error) => (error ? reject(error) : resolve()));
      query.handleCopyInResponse = (connection) => {
        connection.sendCopyFromChunk(Buffer.from(values.join('\n') + '\n'));
        connection.endCopyFrom();
      };
      this.client.query(query);
    });
  }

  notifications() {
    if (this.lost) throw this.lost;
    return this.received.splice(0);
  }

  begin(mode) { return this.query(`BEGIN ${mode}`.trim()); }

  commit() { return this.query('COMMIT'); }

  rollback() { return this.query('ROLLBACK'); }

  closed() { return this.lost ? [1] : []; }
}

async function serve(socket) {
  const session = new Session();
  for await (const line of readline.createInterface({ input: socket })) {
    const [method, ...values] = line.split('\t');
    let reply;
    try {
      reply = ['ok', ...(await session[method](...values) ?? [])];
    } catch (error) {
      reply = ['error', error.code ?? '', error.message.replace(/\s+/g, ' ')];
    }
    socket.write(reply.join('\t') + '\n');
  }
  await session.client?.end();
}

net.createServer((socket) => serve(socket).catch(console.error)).listen(process.argv[2], '127.0.0.1');
