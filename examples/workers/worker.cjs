// A worker for a consumer with readers = 'any'. Usage: node worker.cjs CONSUMER URL…

const { setTimeout: sleep } = require("node:timers/promises");
const pg = require("pg");

// The stream's columns come last, so the handler gets them even if one is named attempt.
const columns = 'delivery.receipt AS "delivery.receipt", delivery.attempt, *';

const stopping = new AbortController(); // makes work return after its present entry

/** @type {(consumer: string, urls: string[], handle: (entry: pg.QueryResultRow) => unknown) => Promise<void>} */
async function work(consumer, urls, handle) {
  const sql = cluster(urls);
  while (!stopping.signal.aborted) {
    for (const row of await sql(`RECEIVE ${columns} FROM ${consumer} WAIT '2s'`)) {
      const { "delivery.receipt": receipt, ...entry } = row;
      const receipts = [receipt];
      const renewal = setInterval(sql, 1000, `RENEW CONSUMER ${consumer} RECEIPTS $1`, receipts);
      await Promise.resolve(entry).then(handle).finally(() => clearInterval(renewal)).then(
        () => sql(`ACK CONSUMER ${consumer} RECEIPTS $1`, receipts),
        (error) => sql(`RETRY CONSUMER ${consumer} RECEIPTS $1 ERROR $2`, receipts, String(error)),
      );
    }
  }
}

/**
 * Returns a function that runs a statement, and repeats it on the next node if one fails.
 * @param {string[]} urls
 * @returns {(statement: string, ...values: unknown[]) => Promise<pg.QueryResultRow[]>}
 */
function cluster(urls) {
  const limits = { connectionTimeoutMillis: 2000, query_timeout: 10000, allowExitOnIdle: true };
  /** @type {(client: pg.PoolClient, done: (error?: Error) => void) => void} */
  const verify = (client, done) => client.query("SET strict = on", done); // on each new connection
  const pools = urls.map((url) => new pg.Pool({ connectionString: url, verify, ...limits }).on("error", warn));
  let node = 0;
  return async (statement, ...values) => {
    for (let i = node; ; node = i = (i + 1) % pools.length) {
      try {
        return (await pools[i].query(statement, values)).rows;
      } catch (error) {
        if (error instanceof pg.DatabaseError && !isTemporary(error)) throw error;
        warn(error);
        await sleep(200);
      }
    }
  };
}

/**
 * Reports whether the node has failed, or the stream's columns have changed during the statement.
 * @param {pg.DatabaseError} error
 */
function isTemporary(error) {
  return /^(08|57P|53300|40001)/.test(error.code ?? "") || error.routine === "RevalidateCachedQuery";
}

/** @param {unknown} error */
function warn(error) {
  console.error(`trying the next node: ${error}`);
}

module.exports = { work, stopping };

if (require.main?.filename === __filename) {
  process.once("SIGTERM", () => stopping.abort());
  const [consumer, ...urls] = process.argv.slice(2);
  const demo = [7432, 7442, 7452].map((port) => `postgres://app@127.0.0.1:${port}/walle`);
  work(consumer, urls.length ? urls : demo, console.log);
}
