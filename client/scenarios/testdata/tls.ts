// Checks which settings connect to a node with TLS, and to one without.

import { match } from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { createPrivateKey } from "node:crypto";
import { readFileSync, writeFileSync } from "node:fs";
import { Client } from "walle-client";
import { startNode } from "walle-client/testing";

const walle = process.env.WALLE_PROGRAM ?? "walle";
process.chdir(process.argv[2]);
for (const args of ["ca", "node n1 127.0.0.1", "user walle", "ca --dir other"]) {
  execFileSync(walle, ["cert", ...args.split(" ")]);
}
writeFileSync("secure", '#!/bin/sh\nexec "$PROGRAM" "$@" --certs certs\n', { mode: 0o700 });
process.env.PROGRAM = walle;
const nodes = await Promise.all([startNode({ program: "./secure" }), startNode()]);
const [secure, plain] = nodes.map((node) => node.url.replace("sslmode=disable", ""));
const misnamed = secure.replace("127.0.0.1", "127.1"); // the same address, under a name that the certificate lacks

const user = { PGSSLCERT: "certs/user.walle.crt", PGSSLKEY: "certs/user.walle.key" };
const trusting = { ...user, PGSSLROOTCERT: "certs/ca.crt" };
const foreign = { ...user, PGSSLROOTCERT: "other/ca.crt" };

// The variables may be meant for PostgreSQL, with a key that only libpq can open.
const encryption = { type: "pkcs8", format: "pem", cipher: "aes-128-cbc", passphrase: "secret" } as const;
writeFileSync("locked.key", createPrivateKey(readFileSync(user.PGSSLKEY)).export(encryption));
const admin = new Client(`${secure}sslrootcert=certs/ca.crt&sslcert=${user.PGSSLCERT}&sslkey=${user.PGSSLKEY}`);
await admin.execute("CREATE ROLE app LOGIN PASSWORD 'only-for-this-test'");
admin.close();
const withPassword = secure.replace("walle@", "app:only-for-this-test@");

const CASES: [url: string, variables: Record<string, string>, want: RegExp, ssl?: boolean][] = [
  [secure, trusting, /^TLS$/],
  [secure, { ...trusting, PGSSLMODE: "verify-full" }, /^TLS$/],
  [`${secure}sslmode=require`, trusting, /^TLS$/],
  [`${secure}sslmode=prefer`, trusting, /^TLS$/],
  [`${secure}sslmode=verify-full&sslrootcert=certs/ca.crt`, foreign, /^TLS$/],
  [`${misnamed}sslmode=verify-ca`, trusting, /^TLS$/],
  [`${secure}sslmode=no-verify`, user, /^TLS$/],
  [`${secure}sslmode=require&uselibpqcompat=true`, user, /^TLS$/],
  [`${secure}sslrootcert=certs/ca.crt&sslnegotiation=direct`, user, /^TLS$/],
  [`${secure}sslnegotiation=direct`, trusting, /^TLS$/],
  [`${secure}sslnegotiation=direct`, user, /PGSSLROOTCERT/],
  [`${secure}ssl=true`, trusting, /^TLS$/],
  [`${withPassword}sslrootcert=certs/ca.crt`, { ...user, PGSSLKEY: "locked.key" }, /routines.*sslcert=&sslkey=/],
  [`${secure}sslpassword=secret`, { ...trusting, PGSSLKEY: "locked.key" }, /^TLS$/],
  [`${withPassword}sslrootcert=certs/ca.crt&sslcert=&sslkey=`, { ...user, PGSSLKEY: "locked.key" }, /^TLS$/],
  [`${secure}sslmode=no-verify&sslmode=verify-full`, user, /PGSSLROOTCERT/],
  [`${misnamed}sslrootcert=certs/ca.crt`, { ...user, PGSSLMODE: "verify-ca" }, /does not match/],
  [secure, user, /PGSSLROOTCERT/],
  [`${secure}sslmode=prefer`, user, /PGSSLROOTCERT/],
  [`${secure}sslmode=require`, user, /PGSSLROOTCERT/],
  [`${secure}sslmode=verify-ca`, foreign, /certificate/],
  [`${secure}sslrootcert=other/ca.crt`, { ...trusting, PGSSLMODE: "no-verify" }, /certificate/],
  [`${misnamed}sslmode=require`, trusting, /does not match/],
  [`${misnamed}sslmode=verify-full`, trusting, /does not match/],
  [`${secure}sslmode=disable`, trusting, /only connections with TLS/],
  [`${secure}sslrootcert=missing`, user, /^Error: ENOENT/],
  [plain, foreign, /^plain$/],
  [plain, { PGSSLMODE: "prefer" }, /^plain$/],
  [`${plain}sslmode=allow`, {}, /^plain$/],
  [`${plain}sslmode=require`, {}, /does not support SSL/],
  [`${plain}ssl=true`, { PGSSLMODE: "prefer" }, /does not support SSL/],
  [`${plain}ssl=true&sslmode=prefer`, {}, /does not support SSL/],
  [`${plain}sslmode=prefer`, {}, /does not support SSL/, true],
  [`${plain}sslmode=disable&sslmode=require`, {}, /does not support SSL/],
  [`${plain}channel_binding=require`, {}, /^TypeError: channel_binding=require is not supported: remove it$/],
  [plain, { PGCHANNELBINDING: "require" }, /^TypeError: .* with channel_binding=disable in the URL$/],
  [`${plain}channel_binding=disable&gssencmode=disable`, { PGCHANNELBINDING: "require" }, /^plain$/],
  [secure, { ...trusting, PGSSLCRL: "revoked" }, /^TypeError: PGSSLCRL=revoked .* with sslcrl= in the URL$/],
  [`${secure}sslcrl=`, { ...trusting, PGSSLCRL: "revoked" }, /^TLS$/],
  [plain, { PGREQUIRESSL: "1" }, /^TypeError: PGREQUIRESSL=1/],
  [plain, { PGSSLMODE: "verify_full" }, /^TypeError: PGSSLMODE=verify_full is not one of/],
  [`${plain}sslmode=required`, {}, /^TypeError: sslmode=required is not one of/],
  [`${plain}passfile=pgpass`, {}, /^TypeError: passfile/],
];

async function encryptionOf(url: string, ssl?: boolean): Promise<string> {
  const client = new Client(url, { ssl });
  try {
    const [row] = await client.query("SELECT ssl FROM pg_stat_ssl WHERE pid = pg_backend_pid()");
    return row.ssl ? "TLS" : "plain";
  } finally {
    client.close();
  }
}

for (const [url, variables, want, ssl] of CASES) {
  Object.assign(process.env, variables);
  const got = await encryptionOf(url, ssl).catch(String);
  match(got, want, `${url} with ${JSON.stringify(variables)}: ${got}`);
  for (const name of Object.keys(variables)) delete process.env[name];
}
await Promise.all(nodes.map((node) => node.close()));
