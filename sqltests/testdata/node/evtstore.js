// A bank on each of evtstore's providers for PostgreSQL: node evtstore.js DSN DSN. Exits with a trace on surprise.
'use strict';
const assert = require('node:assert');
const { createAggregate, createCommands, createDomain, MemoryBookmark, VersionError } = require('evtstore');
const knex = require('knex');
const { Pool } = require('pg');
const postgres = require('postgres').default;

/** @typedef {import('evtstore').Provider<any>} Provider */

const tables = { events: 'evtstore_events', bookmarks: 'evtstore_bookmarks' };

/** @type {Record<string, (dsn: string) => { migration: object, provider?: object }>} */
const options = {
  pg: (dsn) => ({ migration: { client: new Pool({ connectionString: dsn }), ...tables } }),
  postgres: (dsn) => ({ migration: { sql: postgres(dsn), ...tables } }),
  knex: (dsn) => {
    const client = knex({ client: 'pg', connection: dsn });
    return {
      migration: { client, ...tables },
      provider: { events: () => client(tables.events), bookmarks: () => client(tables.bookmarks) },
    };
  },
};

/** @param {Provider} provider */
function openBank(provider) {
  const account = createAggregate({
    stream: 'accounts',
    create: () => ({ balance: 0 }),
    fold: (event, before) => ({ balance: before.balance + event.amount }),
  });
  const { domain, createHandler } = createDomain({ provider }, { account });
  const { book } = createCommands(domain.account, {
    book: async ({ amounts, loaded }) => {
      await loaded?.();
      return amounts.map((amount) => ({ type: 'booked', amount }));
    },
  });
  return { book, createHandler, load: domain.account.getAggregate };
}

/** @returns {() => Promise<void>} a function that waits until it has been called twice */
function meeting() {
  const waiting = [];
  return () => new Promise((resolve) => {
    if (waiting.push(resolve) === 2) waiting.forEach((wake) => wake());
  });
}

/** @param {Provider[]} providers on two nodes */
async function run(providers) {
  const banks = providers.map(openBank);
  const expected = [];
  for (let i = 0; i < 50; i++) {
    const id = `account ${i}`;
    await banks[0].book(id, { amounts: [60, 40] });
    const loaded = meeting(); // so both see a balance of 100
    const outcomes = await Promise.allSettled(banks.map((bank) => bank.book(id, { amounts: [-70, -1], loaded })));
    const refusals = outcomes.flatMap((outcome) => outcome.reason ?? []);
    assert.strictEqual(refusals.length, 1, `${refusals}`);
    assert.ok(refusals[0] instanceof VersionError);
    assert.match(refusals[0].message, /duplicate key .*version_unique/); // evtstore calls any error a conflict
    assert.deepStrictEqual(await banks[1].load(id), { aggregateId: id, version: 4, balance: 29 });
    expected.push(...[60, 40, -70, -1].map((amount, at) => [id, at + 1, amount]));
  }

  if (providers[1].driver !== 'postgres') { // that provider quotes the stream as the name of a column
    const last = await providers[1].getLastEventFor('accounts');
    assert.deepStrictEqual([last.aggregateId, last.version, last.event.amount], expected.at(-1));
  }
  const seen = [];
  const projection = banks[1].createHandler(MemoryBookmark, ['accounts']);
  projection.handle('accounts', 'booked', (id, event, meta) => seen.push([id, meta.version, event.amount]));
  await projection.runOnce();
  assert.deepStrictEqual(seen, expected);
  await assert.rejects(providers[0].setPosition('report', 1), { code: '0A000' }); // it sends UPDATE
}

async function main() {
  const admin = new Pool({ connectionString: process.argv[2] });
  for (const [name, optionsFor] of Object.entries(options)) {
    console.log(name);
    const { migrate, createProvider } = require(`evtstore/provider/${name}`);
    const nodes = process.argv.slice(2).map(optionsFor);
    await migrate(nodes[0].migration);
    await run(nodes.map((node) => createProvider(node.provider ?? node.migration)));
    await admin.query(`DROP TABLE ${tables.events}, ${tables.bookmarks}`); // the providers' indexes have the same names
  }
  process.exit(0); // a handler's timer never stops
}

main().catch((err) => {
  console.error(err);
  process.exit(1);
});
