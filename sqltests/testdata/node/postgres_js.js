// An application on postgres.js: node postgres_js.js DSN OTHER_DSN. Exits with a trace on surprise.
'use strict';
const assert = require('node:assert');
const postgres = require('postgres').default;

const [dsn, otherDSN] = process.argv.slice(2);

async function fails(code, query) {
  const err = await query.then(() => null, (e) => e);
  assert.ok(err, `succeeded, expected ${code}`);
  assert.strictEqual(err.code, code, err.message);
  return err;
}

async function main() {
  // A claim belongs to a session, so whoever appends has a pool of one.
  const sql = postgres(dsn, { max: 1, types: { bigint: postgres.BigInt }, onnotice: () => {} });
  const other = postgres(otherDSN, { max: 2 });
  await sql`CREATE STREAM postgres_js WITH (lease = '2s')`;
  await fails('55000', sql`INSERT INTO postgres_js (data) VALUES ('x')`);
  const [claim] = await sql`CLAIM STREAM postgres_js WITH (writer = 'js')`;
  assert.deepStrictEqual([claim.writer, claim.tail_entry_id], ['js', 0n]);

  const [one] = await sql`INSERT INTO postgres_js (data) VALUES (${Buffer.from([0, 255])}) RETURNING entry_id, data`;
  assert.deepStrictEqual({ ...one }, { entry_id: 1n, data: Buffer.from([0, 255]) });
  const rows = ['a', 'b', 'c'].map((s) => ({ data: Buffer.from(s) }));
  assert.strictEqual((await sql`INSERT INTO postgres_js ${sql(rows)}`).count, 3);
  const flying = Array.from({ length: 50 }, () => sql`INSERT INTO postgres_js (data) VALUES ('piped') RETURNING entry_id`);
  assert.deepStrictEqual((await Promise.all(flying)).map(([r]) => Number(r.entry_id)), Array.from({ length: 50 }, (_, i) => i + 5));

  await sql.begin(async (tx) => {
    await tx`INSERT INTO postgres_js (data) VALUES ('kept')`;
    await tx.savepoint(async (s) => {
      await s`INSERT INTO postgres_js (data) VALUES ('dropped')`;
      throw new Error('back');
    }).catch((e) => assert.strictEqual(e.message, 'back'));
  });
  const exists = await fails('23505', sql`INSERT INTO postgres_js (entry_id, data) VALUES (55, 'x')`);
  assert.match(exists.detail, /55/);
  await fails('0A000', sql`DELETE FROM postgres_js`);

  // Read on the other node: in parts, and with an array as a parameter.
  await other.unsafe("SET read_consistency = 'linearizable'");
  let n = 0;
  for await (const part of sql`SELECT entry_id FROM postgres_js ORDER BY entry_id`.cursor(10)) n += part.length;
  assert.strictEqual(n, 55);
  const some = await sql`SELECT entry_id, appended_at FROM postgres_js WHERE entry_id IN ${sql([2, 3, 99])} OR entry_id = ANY(${[4]})`;
  assert.ok(some.length === 3 && some[0].appended_at instanceof Date);

  // COPY out, LISTEN, and a tail that is cancelled.
  let copied = '';
  for await (const chunk of await sql`COPY (SELECT entry_id FROM postgres_js WHERE entry_id > 53) TO STDOUT`.readable()) copied += chunk;
  assert.strictEqual(copied, '54\n55\n');
  const told = new Promise((resolve) => other.listen('postgres_js', resolve, () => sql`INSERT INTO postgres_js (data) VALUES ('heard of')`.execute()));
  assert.strictEqual(await told, '56');
  const tail = other`SELECT entry_id FROM tail('postgres_js', 56)`;
  await tail.cursor(1, ([row]) => {
    assert.strictEqual(Number(row.entry_id), 56);
    return other.CLOSE;
  });

  await other`CLAIM STREAM postgres_js FORCE`;
  await fails('WA001', sql`INSERT INTO postgres_js (data) VALUES ('lost')`);
  await Promise.all([sql.end(), other.end()]);
}

main().catch((err) => {
  console.error(err);
  process.exit(1);
});
