// @slow
/** A new certificate for clients that is valid for none of the advertised URLs. */
import assert from "node:assert/strict";
import { X509Certificate } from "node:crypto";
import { afterEach, beforeEach, it } from "node:test";
import { loadConfig } from "../../../../../node/base/config/config.ts";
import type { Credentials } from "../../../../../node/base/tls/credentials.ts";
import { openTls } from "../../../../../node/server/boot/open-tls.ts";
import { issueRevocationList } from "../../../../../src/x509/revocation-list.ts";
import { issue } from "../../../../support/tls.ts";
import { until } from "../../../../support/tools.ts";
import { HOUR_MS, Scene, URLS } from "./fixture.ts";

let scene: Scene;
beforeEach(() => (scene = new Scene()));
afterEach(() => scene.close());

/** Replaces the member's certificate, and returns the fingerprint of the new one. */
function install(names: readonly string[], lifetimeMs = 100 * HOUR_MS): string {
  const notAfter = new Date(Date.now() + lifetimeMs);
  const pair = issue(scene.pki.authority, { commonName: "m", names, uses: ["server"], notAfter });
  return new X509Certificate(scene.pki.write("server", pair).certificate).fingerprint256;
}

function revoke(...serials: readonly bigint[]): void {
  const later = new Date(Date.now() + HOUR_MS);
  scene.pki.replace(
    "crl",
    issueRevocationList(scene.pki.authority, serials, 1n, new Date(), later),
  );
}

/** The member advertises 127.0.0.1. */
async function open(): Promise<Credentials> {
  revoke();
  const flags = [...scene.pki.flags.slice(0, 3), `--client-crl-file=${scene.pki.path("crl")}`];
  const tls = await openTls(loadConfig([...URLS, ...flags], {}), scene.logger);
  scene.open.push(tls);
  return tls.client;
}

async function awaitInUse(credentials: Credentials, fingerprint: string): Promise<void> {
  await until(
    "the reload",
    30_000,
    () => credentials.material.leaf?.fingerprint256 === fingerprint,
  );
}

async function awaitKept(credentials: Credentials): Promise<void> {
  await until("a verdict", 30_000, () => credentials.hasInvalidFiles || credentials.reloads > 0);
  assert.equal(credentials.reloads, 0);
}

it("is not used if it is another machine's, while a revocation list still is", async () => {
  install(["127.0.0.1", "localhost"]);
  const credentials = await open();
  const url = await scene.served(credentials);
  install(["127.0.0.9", "localhost"]);
  await awaitKept(credentials);
  assert.ok(scene.logged(/keeping the old ones.*not for 127\.0\.0\.1, .*restart/));
  assert.equal(await scene.asked(url), "client");
  revoke(scene.pki.client.serial);
  await until("the revocation", 30_000, async () => (await scene.asked(url)) !== "client");
  await until("its log line", 30_000, () => scene.logged(/is revoked/));
  await awaitInUse(credentials, install(["127.0.0.1"]));
  await until("the error ends", 30_000, () => !credentials.hasInvalidFiles);
});

it("is used once the old one is about to expire", async (context) => {
  install(["127.0.0.1"], 2 * HOUR_MS);
  const credentials = await open();
  const next = install(["127.0.0.9"]);
  await awaitKept(credentials);
  context.mock.timers.enable({ apis: ["Date"], now: Date.now() + 1.5 * HOUR_MS });
  await awaitInUse(credentials, next);
});

it("is used if it gives the advertised address a new name", async () => {
  install(["127.0.0.1"]);
  await awaitInUse(await open(), install(["localhost"]));
});

it("is used if the old one was not valid for an advertised URL either", async () => {
  install(["127.0.0.8"]);
  await awaitInUse(await open(), install(["127.0.0.9"]));
});
