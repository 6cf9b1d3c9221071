// What the web server and the worker share: their connection to the queue.
const { setTimeout: sleep } = require("node:timers/promises");
const { Pool } = require("pg");
const { PgBoss } = require("pg-boss");

// By default, pg waits for ever for a reply from a machine that has lost its power.
const database = { host: "db", user: "postgres", connectionTimeoutMillis: 10000, query_timeout: 10000 };
const pool = new Pool(database).on("error", (error) => console.error(error.message));

// Repeats an idempotent statement until the database has confirmed it.
async function execute(statement, values) {
  for (;;) {
    try {
      return await pool.query(statement, values);
    } catch (error) {
      console.error(error.message);
      await sleep(500);
    }
  }
}

async function start() {
  await execute("CREATE TABLE IF NOT EXISTS charges (key text PRIMARY KEY, id text)");
  const boss = new PgBoss({ ...database, max: 2, schedule: false }).on("error", (error) => console.error(error.message));
  await boss.start();
  // By default, a job fails for good after two retries.
  await boss.createQueue("orders", { retryLimit: 20 });
  return boss;
}

module.exports = { execute, start };
