// A throw-away node for the tests of a program: import { startNode } from "walle-client/testing".

import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtemp } from "node:fs/promises";
import type { Socket } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Readable } from "node:stream";
import { WalleError } from "./errors.js";
import { settles } from "./signals.js";

const START_WITHIN = 60_000;

// The shell waits for the end of its input. So the node and its data go even if the tests are killed, or run in Jest,
// which calls no exit handlers. The shell closes its own copy of the log, which therefore ends if the node does.
const SUPERVISE = `"$1" start --data "$2/data" --sql 127.0.0.1:0 --peer 127.0.0.1:0 --min-free 16MiB \
  --query-memory 256MiB --clock-hold 0 --for-tests & exec 2>/dev/null; read -r _; kill -9 $!; wait; rm -rf "$2"`;

/** An empty cluster of one node on loopback. */
export interface TestNode {
  /** For new Client, or any driver. */
  readonly url: string;
  /** Kills the node, and removes its data. The end of this process does so too. */
  close(): Promise<void>;
}

/** Starts a node, and waits until it serves. The default program is $WALLE_PROGRAM, or else walle in PATH. */
export async function startNode({ program = process.env.WALLE_PROGRAM || "walle" } = {}): Promise<TestNode> {
  const directory = await mkdtemp(join(tmpdir(), "walle-test-"));
  // Variables such as WALLE_JOIN are flags to the node, and could lead it to a real cluster.
  const env = Object.fromEntries(Object.entries(process.env).filter(([name]) => !name.startsWith("WALLE_")));
  const args = ["-c", SUPERVISE, "sh", program, directory];
  const shell = spawn("/bin/sh", args, { env, detached: true, stdio: ["pipe", "ignore", "pipe"] });
  await once(shell, "spawn");
  const exited = once(shell, "exit");
  const close = async (): Promise<void> => {
    shell.ref();
    shell.stdin.destroy();
    await exited;
  };
  try {
    const url = `postgres://walle@${await servedAddress(shell.stderr)}/walle?sslmode=disable`;
    for (const handle of [shell, shell.stderr as Socket]) handle.unref();
    return { url, close };
  } catch (error) {
    await close();
    throw error;
  }
}

async function servedAddress(stderr: Readable): Promise<string> {
  let log = "";
  // A new node serves a moment before it raises the cluster's version, which most statements need.
  const address = (): string | undefined =>
    log.includes("cluster_version=") ? /msg="node serves".* sql=(\S+) /.exec(log)?.[1] : undefined;
  const decided = new Promise<void>((resolve) => {
    stderr.setEncoding("utf8").on("close", resolve).on("data", (text: string) => {
      log += text;
      if (address()) resolve();
    });
  });
  await settles(decided, START_WITHIN);
  stderr.removeAllListeners("data").resume();
  const found = address();
  if (!found) throw new WalleError(`the node has not started; is walle in PATH, or WALLE_PROGRAM set?\n${log}`);
  return found;
}
