import { hostname } from "node:os";
import { basename } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { Unavailable } from "./errors.js";
import { now } from "./lease.js";
import type { Address } from "./probe.js";
import { checkSettings, Endpoint } from "./tls.js";
import type { ClientOptions } from "./types.js";

const DEMO = "postgres://app@127.0.0.1:7432,127.0.0.1:7442,127.0.0.1:7452/walle";

const program = `${basename(process.argv[1] ?? "node").slice(0, 20)}@${hostname()}`.replace(/[^ -~]/g, "?");

/** The default name of sessions, leaders and workers. It fits the 63 ASCII characters of an application_name. */
export const PROGRAM_NAME = `${program.slice(0, 55)}:${process.pid}`;

/** A failure that another attempt, on another node, may cure. It is never thrown to the user. */
export class Temporary extends Error {}

/** Returns a URL for each host, because node-postgres takes only one. */
function split(url: string): string[] {
  const { PGHOST = "", PGPORT = "", PGDATABASE = "walle" } = process.env;
  url ||= PGHOST || PGPORT ? "postgres://" : DEMO;
  const parts = /^(postgres(?:ql)?:\/\/(?:[^/?]*@)?)([^/?]*)\/?([^?]*)(.*)$/.exec(url);
  if (!parts) throw new TypeError("the URL must look like postgres://app@db1:7432,db2:7432/walle");
  const [, start, listed, database, query] = parts;
  const ports = PGPORT.split(",");
  const address = (host: string, i: number): string =>
    `${host.includes(":") ? `[${host}]` : encodeURIComponent(host || "localhost")}:${ports[i] || ports[0] || 5432}`;
  const hosts = listed ? listed.split(",") : PGHOST.split(",").map(address);
  const urls = hosts.map((host) => `${start}${host}/${database || PGDATABASE}${query}`);
  if (!urls.every((each) => URL.canParse(each))) throw new TypeError("the URL has an invalid host, port or password");
  return urls;
}

function addressOf(url: string): Address {
  const { hostname, port, searchParams } = new URL(url);
  const host = searchParams.get("host") || hostname.replace(/^\[|\]$/g, "");
  return { host, port: Number(searchParams.get("port") || port || process.env.PGPORT || 5432) };
}

/** The nodes of a cluster, and which of them all sessions of a client try first. */
export class Nodes {
  readonly endpoints: Endpoint[];
  readonly addresses: Address[];
  preferred = 0;

  constructor(url: string, readonly options: ClientOptions) {
    const urls = split(url);
    checkSettings(urls[0]!);
    this.endpoints = urls.map((each) => new Endpoint(each, options.ssl));
    this.addresses = urls.map(addressOf);
  }

  avoid(node: number): void {
    if (this.preferred === node) this.preferred = (node + 1) % this.endpoints.length;
  }

  warn(message: string, ...cause: [unknown?]): void {
    (this.options.warn ?? console.warn)(`walle: ${message}`, ...cause);
  }

  info(message: string): void {
    (this.options.info ?? console.error)(`walle: ${message}`);
  }

  /** Repeats an attempt until its error is not Temporary. Throws Unavailable once giveUp is true. */
  async retry<T>(attempt: () => Promise<T>, giveUp: () => boolean): Promise<T> {
    let last = "the time is up";
    for (let pause = 2, warnAt = now() + 2000; !giveUp(); pause = Math.min(2 * pause, 200)) {
      try {
        return await attempt();
      } catch (error) {
        if (!(error instanceof Temporary)) throw error;
        last = error.message;
      }
      if (now() > warnAt) {
        this.warn(`retrying: ${last}`);
        warnAt = now() + 30_000;
      }
      await delay(pause);
    }
    throw new Unavailable(`the cluster is unavailable: ${last}`);
  }

  /** Is like retry, but to be stopped is no error. */
  async persist<T>(attempt: () => Promise<T>, stopped: () => boolean): Promise<T | undefined> {
    try {
      return await this.retry(attempt, stopped);
    } catch (error) {
      if (!(error instanceof Unavailable)) throw error;
    }
  }
}
