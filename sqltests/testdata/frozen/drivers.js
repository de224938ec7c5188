// See TestFrozenNode_Slow: node drivers.js DRIVER URL …
'use strict';
const [driver, ...urls] = process.argv.slice(2);
const show = 'SHOW walle.node';
const deadlines = { connectionTimeoutMillis: 2000, query_timeout: 5000 };

// Each returns a function that runs the statement, and one that closes the connection.
const drivers = {
  async 'node-postgres'(url) {
    const client = new (require('pg').Client)({ connectionString: url, ...deadlines });
    await client.connect();
    return [async () => (await client.query(show)).rows, () => client.end()];
  },
  async Knex(url) {
    const log = { warn: console.error };
    const knex = require('knex')({ client: 'pg', connection: { connectionString: url, ...deadlines }, log });
    return [async () => (await knex.raw(show)).rows, () => knex.destroy()];
  },
  async Sequelize(url) {
    const sequelize = new (require('sequelize').Sequelize)(url, { dialectOptions: deadlines, logging: false });
    return [() => sequelize.query(show, { type: 'SELECT' }), () => sequelize.close()];
  },
  async 'postgres.js'(url) {
    const sql = require('postgres').default(url, { query_timeout: 5 });
    return [() => sql.unsafe(show), () => sql.end()];
  },
};

async function firstThatAnswers() {
  for (const url of urls) {
    try {
      const [ask, close] = await drivers[driver](url);
      console.log((await ask())[0]['walle.node']);
      return [ask, close];
    } catch (error) {
      console.error(error.message);
    }
  }
  process.exit(1);
}

(async () => {
  const [ask, close] = await firstThatAnswers();
  await process.stdin.toArray();
  await ask().catch(async () => {
    await close();
    console.log('gave up');
  });
  await firstThatAnswers();
  process.exit(0);
})();
