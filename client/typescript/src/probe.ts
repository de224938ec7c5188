// Probes tell a frozen node from a slow statement, and from a cluster in which all nodes stall.

import { lookup } from "node:dns/promises";
import { connect, type Socket } from "node:net";
import { setTimeout as delay } from "node:timers/promises";
import { settles } from "./signals.js";

export type Address = { host: string; port: number };

const STEADY_FOR = 120; // longer than a container runs at a time once it has used up its quota of processor time

/** Asks a node for GSS encryption on a new connection, which it declines before any login. */
async function probe(address: Address, ms: number): Promise<"answered" | "refused" | "silent"> {
  const link = connect(address);
  link.write(Buffer.from("0000000804d21630", "hex"));
  const reply = new Promise((resolve) => link.on("data", resolve).on("error", resolve).on("close", resolve));
  if (!(await settles(reply, ms).finally(() => link.destroy()))) return "silent";
  return Buffer.isBuffer(await reply) ? "answered" : "refused";
}

/** Only silence counts: a node that shuts down refuses new connections while it still serves the old ones. */
export async function isFrozen({ remoteAddress: host, remotePort: port }: Socket, ms: number): Promise<boolean> {
  return host !== undefined && port !== undefined && (await probe({ host, port }, ms)) === "silent";
}

/** Reports whether some node answers twice, a moment apart. Only then does it pay to leave a silent one. */
export function hasWitness(hosts: Address[], ms: number): Promise<boolean> {
  const demandAnswers = async (address: Address): Promise<void> => {
    for (const pause of [0, STEADY_FOR]) {
      await delay(pause);
      if ((await probe(address, ms)) !== "answered") throw new Error("no witness");
    }
  };
  const anyAddress = async ({ host, port }: Address): Promise<void> =>
    Promise.any((await lookup(host, { all: true })).map(({ address }) => demandAnswers({ host: address, port })));
  return Promise.any(hosts.map(anyAddress)).then(() => true, () => false);
}
