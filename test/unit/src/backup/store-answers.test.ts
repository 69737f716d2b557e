// @slow
/** What `transfer exists` concludes from the answers of buckets and gateways, and how it reaches them. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer, type Server } from "node:http";
import type { AddressInfo } from "node:net";
import { describe, it } from "node:test";
import { openAzure } from "../../../../src/backup/azure.ts";
import { STORE_LIMITS } from "../../../../src/backup/bucket-store.ts";
import { runTransfer } from "../../../../operator/transfer/transfer.ts";
import { captured } from "../../../support/transfer-commands.ts";

Object.assign(process.env, {
  AWS_ACCESS_KEY_ID: "id",
  AWS_SECRET_ACCESS_KEY: "secret",
  AZURE_STORAGE_KEY: btoa("key"),
});

type Answer = readonly [status: number, body: string];
const problem = (status: number, code: string): Answer => [
  status,
  `<Error><Code>${code}</Code><Message>no</Message></Error>`,
];

const STORES = {
  s3: (url: string) => ["--s3-bucket=backups", "--s3-path-style", `--s3-endpoint=${url}`],
  azure: (url: string) => [
    "--store=azure",
    "--azure-account=a",
    "--azure-container=backups",
    `--azure-endpoint=${url}/a`,
  ],
};

async function listen(server: Server): Promise<string> {
  await once(server.listen(0, "127.0.0.1"), "listening");
  return `127.0.0.1:${(server.address() as AddressInfo).port}`;
}

async function check(store: keyof typeof STORES, answer: (request: string) => Answer) {
  await using server = createServer(({ method, url, headers }, response) => {
    const [status, body] = answer(
      `${method} ${url} ${String(headers.range ?? headers["x-ms-range"])}`,
    );
    const type = body.startsWith("<") ? "application/xml" : "text/plain";
    response.writeHead(status, {
      "content-type": type,
      "content-length": body.length,
      etag: "1",
      connection: "close",
    });
    response.end(body);
  });
  const flags = STORES[store](`http://${await listen(server)}`);
  return (await captured(runTransfer, ["exists", "--keys=kv/first,kv/second", ...flags])).result;
}

for (const [store, cold, noBucket] of [
  ["s3", problem(403, "InvalidObjectState"), problem(404, "NoSuchBucket")],
  ["azure", problem(409, "BlobArchived"), problem(404, "ContainerNotFound")],
] as const)
  describe(`the check of backups in ${store}`, () => {
    it("finds a file in a cold tier by its last byte", async () => {
      const result = await check(store, (request) =>
        /^GET .*second.* bytes=3-$/.test(request) ? cold : [200, "data"],
      );
      assert.deepEqual(result, { kind: "exists", missing: [], cold: [1] });
    });

    it("does not take the 404 of a gateway for a loss", async () => {
      const result = await check(store, () => [404, "404 page not found\n"]);
      assert.equal(result["reason"], "StoreUnreachable", JSON.stringify(result));
    });

    it("finds that the files of a deleted bucket are missing", async () => {
      assert.deepEqual(await check(store, () => noBucket), { kind: "exists", missing: [0, 1] });
    });
  });

it("a file is missing if the listing lacks it too", async () => {
  const listing = "<ListBucketResult><Contents><Key>kv/second</Key></Contents></ListBucketResult>";
  const result = await check("s3", (request) =>
    request.startsWith("HEAD") ? [404, ""] : [200, listing],
  );
  assert.deepEqual(result, { kind: "exists", missing: [0] });
});

it("a revoked access key is not taken for a missing permission", async () => {
  const { reason, message } = await check("s3", () => problem(403, "InvalidAccessKeyId"));
  assert.equal(reason, "StoreCredentials");
  assert.match(String(message), /InvalidAccessKeyId: no$/);
});

it("the login of Azure's workload identity uses the proxy", async (context) => {
  const asked = new Set<string | undefined>();
  await using microsoft = createServer().on("connection", (socket) => socket.destroy());
  await using proxy = createServer().on("connect", ({ url }, socket) => {
    asked.add(url);
    socket.end("HTTP/1.1 502 Bad Gateway\r\n\r\n");
  });
  const host = await listen(microsoft);
  const { env } = process;
  context.after(() => (process.env = env));
  process.env = { HTTPS_PROXY: `http://${await listen(proxy)}` };
  const endpoint = `https://${host}/`;
  const identity = { tenantId: "t", clientId: "c", tokenFile: import.meta.filename };
  const credentials = { kind: "identity", authorityHost: endpoint, ...identity } as const;
  const store = await openAzure(
    { account: "a", container: "backups", endpoint, credentials },
    { ...STORE_LIMITS, attempts: 1 },
  );
  await assert.rejects(store.probe(context.signal), { kind: "unreachable", message: /the login/ });
  assert.deepEqual([...asked], [host]);
});
