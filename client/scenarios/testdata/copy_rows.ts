// Copies all rows of one stream to another, for tools/oracle/roundtrip: URL SOURCE publish|lead TARGET.

import { Client, type Row } from "walle-client";

const [url, source, verb, target] = process.argv.slice(2);
const client = new Client(url);
const rows: Row[] = [];
for await (const { row } of client.follow(source, { wait: false })) rows.push(row);
if (verb === "publish") await client.publish(target, rows);
else await client.lead(target, (claim) => claim.append(rows));
client.close();
