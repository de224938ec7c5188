// libpq's sslmode and certificate files. Unlike in libpq, every mode verifies the node, unless the user turns that off.

import { readFileSync } from "node:fs";
import type { ClientOptions } from "./types.js";

type SSL = ClientOptions["ssl"];
type Connect = (url: string, ssl: SSL) => Promise<void>;

const FILES = { sslrootcert: "ca", sslcert: "cert", sslkey: "key" };
const PARAMETERS = ["sslmode", ...Object.keys(FILES)];
const MODES = ["disable", "prefer", "require", "verify-ca", "verify-full", "no-verify"];

/** libpq's settings that this package cannot keep to: the variable, and the values that demand nothing. */
const UNSUPPORTED: Record<string, [variable: string, ...harmless: string[]]> = {
  channel_binding: ["PGCHANNELBINDING", "disable", "prefer"],
  require_auth: ["PGREQUIREAUTH"],
  gssencmode: ["PGGSSENCMODE", "disable", "prefer"],
  requiressl: ["PGREQUIRESSL", "0"],
  requirepeer: ["PGREQUIREPEER"],
  sslcertmode: ["PGSSLCERTMODE", "allow"],
  sslcrl: ["PGSSLCRL"],
  sslcrldir: ["PGSSLCRLDIR"],
  ssl_min_protocol_version: ["PGSSLMINPROTOCOLVERSION", "TLSv1", "TLSv1.1", "TLSv1.2"],
  ssl_max_protocol_version: ["PGSSLMAXPROTOCOLVERSION", "TLSv1.3"],
  hostaddr: ["PGHOSTADDR"],
  service: ["PGSERVICE"],
};

/** Throws if a URL or the environment has a setting that libpq would enforce or refuse, and the driver would ignore. */
export function checkSettings(url: string): void {
  const given = new Map(new URL(url).searchParams);
  for (const [parameter, [variable, ...harmless]] of Object.entries(UNSUPPORTED)) {
    const inURL = given.has(parameter);
    const value = inURL ? given.get(parameter) : process.env[variable];
    if (!value || harmless.includes(value)) continue;
    const advice = inURL ? "remove it" : `unset it, or override it with ${parameter}=${harmless[0] ?? ""} in the URL`;
    throw new TypeError(`${inURL ? parameter : variable}=${value} is not supported: ${advice}`);
  }
  if (given.get("passfile")) throw new TypeError("passfile is not supported: remove it, and set PGPASSFILE");
  const [name, mode] = given.get("sslmode") ? ["sslmode", given.get("sslmode")] : ["PGSSLMODE", process.env.PGSSLMODE];
  if (mode && ![...MODES, "allow"].includes(mode)) {
    throw new TypeError(`${name}=${mode} is not one of ${MODES.join(", ")}`);
  }
}

/** Reports whether the two sides have not agreed on TLS, which another attempt would not change. */
export const isTLSFailure = (error: unknown): boolean =>
  /certificate|support SSL|sslnegotiation|(SSL|PEM|DECODER|Provider|encoding) routines|, open '/.test(String(error));

/** A node's URL and TLS settings. The URL takes precedence over the client's option, and that over the variables. */
export class Endpoint {
  readonly direct: boolean; // the URL has sslnegotiation=direct
  readonly #url: string; // without the parameters that are handled here
  readonly #parameters: Map<string, string>; // of a repeated parameter the last one counts, as in libpq
  readonly #option: SSL;
  readonly #mode?: string;
  readonly #optional: boolean; // a node without TLS will do

  constructor(url: string, option: SSL) {
    const given = (this.#parameters = new Map(new URL(url).searchParams));
    this.direct = given.get("sslnegotiation") === "direct";
    if (this.direct) url = url.replace(/(?<=[?&])sslnegotiation=[^&]*/g, ""); // with it, the driver discards `ssl`
    const demanded = ["true", "1"].includes(given.get("ssl") ?? "");
    const inURL = demanded || PARAMETERS.some((name) => given.get(name));
    const handled = new RegExp(`(?<=\\?(.*&)?)(${[...PARAMETERS, "ssl"].join("|")})=[^&]*`, "g");
    [this.#url, this.#option] = inURL ? [url.replace(handled, ""), undefined] : [url, option];
    if (inURL) this.#mode = given.get("sslmode") || "verify-full";
    else if (this.direct) this.#mode = "verify-full";
    else if (option !== undefined) this.#mode = option ? "verify-full" : "disable";
    else this.#mode = MODES.find((mode) => mode === process.env.PGSSLMODE);
    this.#optional = (this.#mode === "prefer" || this.#mode === "allow") && !demanded && !this.direct && !option;
  }

  /** Calls connect, and calls it again with other settings where the mode allows a second choice. */
  async negotiate(connect: Connect): Promise<void> {
    if (this.#mode === "disable") return connect(this.#url, false);
    try {
      await (this.#mode ? this.#encrypt(connect) : connect(this.#url, undefined));
    } catch (error) {
      if (this.#optional && /does not support SSL/.test(String(error))) return connect(this.#url, false);
      if (!this.#mode && /TLS|no encryption/.test(String(error))) return this.#encrypt(connect);
      throw error;
    }
  }

  async #encrypt(connect: Connect): Promise<void> {
    try {
      await connect(this.#url, this.#settings());
    } catch (error) {
      if (/unable to (verify|get)|self.signed/.test(String(error))) {
        (error as Error).message += ": name the cluster's ca.crt in sslrootcert or PGSSLROOTCERT";
      } else if (String(error).includes("bad decrypt")) {
        (error as Error).message += ": give sslpassword, or override PGSSLKEY with sslcert=&sslkey= in the URL";
      }
      throw error;
    }
  }

  /** Reads the files for each connection, since certificates are renewed. An empty parameter overrides its variable. */
  #settings(): SSL {
    if (typeof this.#option === "object") return this.#option;
    const files: Record<string, Buffer | string> = {};
    for (const [parameter, field] of Object.entries(FILES)) {
      const path = this.#parameters.get(parameter) ?? process.env[`PG${parameter.toUpperCase()}`];
      if (path && path !== "system") files[field] = readFileSync(path);
    }
    const passphrase = this.#parameters.get("sslpassword");
    if (passphrase) files.passphrase = passphrase;
    const mode = this.#mode;
    const lax = this.#parameters.get("uselibpqcompat") === "true" && (mode === "prefer" || mode === "require");
    if (files.ca && (mode === "verify-ca" || (lax && mode === "require"))) {
      return { ...files, checkServerIdentity: () => undefined };
    }
    return lax || mode === "no-verify" ? { ...files, rejectUnauthorized: false } : files;
  }
}
