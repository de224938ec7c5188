// A candidate: URL STREAM FILE. It creates the file when it leads, and exits when it no longer does.

import { writeFileSync } from "node:fs";
import { Client } from "walle-client";

const [url, stream, file] = process.argv.slice(1);
const stop = new AbortController();
process.once("SIGTERM", () => stop.abort());

await new Client(url).lead(stream, async (claim) => {
  writeFileSync(file, "");
  while (await claim.sleep(1000));
  stop.abort();
}, { signal: stop.signal });
