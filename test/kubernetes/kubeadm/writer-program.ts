/** `writer-program.ts KUBECONFIG PREFIX SERVER…`: creates ConfigMaps through each API server, and prints each attempt as JSON. */
import { readFileSync } from "node:fs";
import { request } from "node:https";
import { json } from "node:stream/consumers";
import { setTimeout as sleep } from "node:timers/promises";
import { parse } from "yaml";

/** An attempt is printed when it begins, and again with its revision if it is acknowledged. */
export interface Line {
  readonly name: string;
  readonly lane: number;
  readonly atMs: number;
  readonly revision?: number;
}

const EVERY_MS = 250;
const TIMEOUT_MS = 2_000;
const [kubeconfig = "", prefix = "", ...servers] = process.argv.slice(2);
const { clusters, users } = parse(readFileSync(kubeconfig, "utf8"));
const options = {
  port: 6443,
  method: "POST",
  path: "/api/v1/namespaces/default/configmaps",
  headers: { "content-type": "application/json" },
  ca: Buffer.from(clusters[0].cluster["certificate-authority-data"], "base64"),
  cert: Buffer.from(users[0].user["client-certificate-data"], "base64"),
  key: Buffer.from(users[0].user["client-key-data"], "base64"),
};

function print(line: Line): void {
  console.log(JSON.stringify(line));
}

/** Resolves with the revision. */
function create(host: string, name: string): Promise<number> {
  return new Promise((resolve, reject) => {
    request({ ...options, host, signal: AbortSignal.timeout(TIMEOUT_MS) }, (response) => {
      json(response).then((body) => {
        const { metadata } = body as { metadata: { resourceVersion: string } };
        if (response.statusCode === 201) resolve(Number(metadata.resourceVersion));
        else reject(new Error(JSON.stringify(body)));
      }, reject);
    })
      .on("error", reject)
      .end(JSON.stringify({ metadata: { name } }));
  });
}

await Promise.all(
  servers.map(async (host, lane) => {
    for (let count = 0; ; count++) {
      const name = `${prefix}-${lane}-${count}`;
      print({ name, lane, atMs: Date.now() });
      await create(host, name).then(
        (revision) => print({ name, lane, atMs: Date.now(), revision }),
        (error: unknown) => console.error(new Date().toISOString(), name, String(error)),
      );
      await sleep(EVERY_MS);
    }
  }),
);
