// Runs with the condition "module", under which bundlers resolve packages. They must get ES modules that work.

import { deepEqual } from "node:assert/strict";
import { createRequire } from "node:module";
import { Client } from "walle-client";
import { startNode } from "walle-client/testing";

const commonJS = Object.keys(createRequire(import.meta.url).cache);
deepEqual(commonJS.filter((path) => path.includes("walle-client")), []);

const node = await startNode();
const client = new Client(node.url);
deepEqual(await client.query("SELECT 1 AS one"), [{ one: 1 }]);
client.close();
await node.close();
