// Mails a receipt for each order. Run any number of these.

import { writeFile } from "node:fs/promises";
import { Client, type Job, stopOnSignals } from "walle-client";

type Order = { order_id: string; email: string; item: string };

const client = new Client(process.env.CLUSTER_URL);

async function mail({ row: order }: Job<Order>): Promise<void> {
  const id = `receipt-${order.order_id}`; // a job may come twice, so each of its effects has this key
  await writeFile(`mail/${id}.eml`, `To: ${order.email}\nSubject: Your ${order.item} are on their way\n`);
  await client.publish("mails", { id, order_id: order.order_id, kind: "receipt" }, { idempotent: true });
}

await client.work("receipts", mail, { handlers: 8, signal: stopOnSignals() });
client.close();
