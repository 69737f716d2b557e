/** Runs the writer in a pod beside the cluster under test, with the client library in the image, and reports over HTTP. */
import { readFileSync } from "node:fs";
import { createServer } from "node:http";
import type * as Quorate from "../../../src/client/client.ts";
import { Writer } from "../../support/writer.ts";

interface Settings {
  readonly endpoints: readonly string[];
  /** Directory with ca.crt, tls.crt and tls.key; null for plaintext. */
  readonly tls: string | null;
  readonly prefix: string;
  readonly lanes: number;
  readonly everyMs: number;
  readonly port: number;
}

const ATTEMPT_MS = 1000;
const ERRORS_KEPT = 10;
const RELOAD_MS = 1000;

const settings = JSON.parse(process.env["WITNESS"] ?? "") as Settings;
const { Client } = (await import(process.env["QUORATE_CLIENT"] ?? "")) as typeof Quorate;
const client = new Client({
  endpoints: settings.endpoints,
  timeoutMs: ATTEMPT_MS,
  attemptTimeoutMs: ATTEMPT_MS,
  ...(settings.tls === null
    ? {}
    : {
        tls: {
          ca: { file: `${settings.tls}/ca.crt` },
          cert: { file: `${settings.tls}/tls.crt` },
          key: { file: `${settings.tls}/tls.key` },
        },
      }),
});

const violations = new Set<string>();
let reloads = 0;
/** Null until the cluster has answered. The pod is ready before that. */
let writer: Writer | null = null;

/** Reloads the certificates when the volume shows new ones. New connections then use them. */
function followCertificates(folder: string): void {
  const read = (): string =>
    ["ca.crt", "tls.crt", "tls.key"].map((name) => readFileSync(`${folder}/${name}`)).join("");
  let before = read();
  setInterval(() => {
    const now = read();
    if (now === before) return;
    before = now;
    client.reloadTls();
    reloads++;
  }, RELOAD_MS);
}

function report(): object {
  const { acknowledged = 0, failures = [], gaps = [] } = writer ?? {};
  return {
    acknowledged,
    failed: failures.length,
    reloads,
    gaps,
    errors: failures.slice(-ERRORS_KEPT).map(({ text }) => text),
    violations: [...violations].slice(0, 20),
    violationCount: violations.size,
  };
}

createServer((request, response) => {
  void (async () => {
    const path = request.url ?? "";
    try {
      if (path === "/verify")
        for (const found of (await writer?.verify(client)) ?? []) violations.add(found);
      const body = JSON.stringify(
        path === "/acknowledged" ? (writer?.acknowledgedKeys() ?? []) : report(),
      );
      // Starts a new measurement. A period without writes that has not ended continues.
      if (path === "/mark") writer?.resetGaps();
      response.writeHead(200, { "content-type": "application/json" }).end(body);
    } catch (thrown) {
      response.writeHead(503).end(String(thrown));
    }
  })();
}).listen(settings.port);
process.on("SIGTERM", () => process.exit(0));
if (settings.tls !== null) followCertificates(settings.tls);
// Each test decides how long an outage may last.
writer = await Writer.start(client, { ...settings, patienceMs: Infinity });
