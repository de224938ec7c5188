// A worker for a consumer with readers = 'any'. Usage: node worker.cjs CONSUMER URL…

const { setTimeout: sleep } = require("node:timers/promises");
const pg = require("pg");

/** @type {(consumer: string, urls: string[], handle: (entry: pg.QueryResultRow) => unknown) => Promise<never>} */
async function work(consumer, urls, handle) {
  const sql = cluster(urls);
  for (;;) {
    for (const entry of await sql(`RECEIVE FROM ${consumer} WAIT '5s'`)) {
      const receipts = [entry.receipt];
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
  const limits = { connectionTimeoutMillis: 2000, query_timeout: 15000 };
  const pools = urls.map((url) => new pg.Pool({ connectionString: url, ...limits }).on("error", warn));
  let node = 0;
  return async (statement, ...values) => {
    for (let i = node; ; node = i = (i + 1) % pools.length) {
      try {
        return (await pools[i].query(statement, values)).rows;
      } catch (error) {
        if (error instanceof pg.DatabaseError && !/^(08|57P)/.test(error.code ?? "")) throw error;
        warn(error);
        await sleep(200);
      }
    }
  };
}

/** @param {unknown} error */
function warn(error) {
  console.error(`a node has failed: ${error}`);
}

module.exports = { work };

if (require.main?.filename === __filename) {
  const [consumer, ...urls] = process.argv.slice(2);
  const demo = [7432, 7442, 7452].map((port) => `postgres://app@127.0.0.1:${port}/walle`);
  work(consumer, urls.length ? urls : demo, console.log);
}
