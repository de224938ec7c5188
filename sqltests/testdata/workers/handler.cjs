// Runs the example's worker with a handler that does what each entry says.

const { setTimeout: sleep } = require("node:timers/promises");
const { work } = require("../../../examples/workers/worker.cjs");

work(process.argv[2], process.argv.slice(3), async ({ task, attempt, receipt }) => {
  if (task === "crash" && attempt === 1) process.exit(9);
  if (task === "fail") throw new Error("no such address");
  if (task === "slow") await sleep(5000);
  console.log("did", task, receipt);
});
