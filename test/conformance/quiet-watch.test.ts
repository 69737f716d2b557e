/** A watch of the client library on keys that do not change keeps its place, with the defaults of the library and of the member. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { Server, ServerCredentials, type ServerDuplexStream } from "@grpc/grpc-js";
import { responseHeader } from "../../src/api/gen/header.ts";
import { Watch } from "../../src/api/gen/methods.ts";
import { event, keyValue } from "../../src/api/gen/mvcc.ts";
import { type WatchRequest, type WatchResponse, watchResponse } from "../../src/api/gen/watch.ts";
import { type Client, type WatchBatch } from "../../src/client/client.ts";
import { QUIET_MS } from "../../src/client/watch.ts";
import { withLibrary } from "../process/client/support.ts";
import { Cluster, type Member } from "../support/cluster.ts";
import { scrape, valueOf } from "../support/scrape.ts";
import { until } from "../support/tools.ts";

/** The keys of the next batch; none for a progress batch. */
async function nextKeys(
  batches: AsyncIterator<WatchBatch, void>,
): Promise<readonly string[] | undefined> {
  const { value } = await batches.next();
  return value?.events.map(({ row }) => row.keyText);
}

async function watchResponses({ clientUrl }: Member): Promise<number> {
  const sent = (await scrape(clientUrl)).get("grpc_server_msg_sent_total");
  return valueOf(sent, { grpc_service: Watch.watch.service }) ?? 0;
}

async function surviveCompaction(cluster: Cluster, client: Client): Promise<void> {
  const member = cluster.member(0);
  const watches = [{}, { progress: true }].map((options) =>
    client.watch({ prefix: "quiet/" }, options),
  );
  await Promise.all(watches.map(({ started }) => started));
  for (let at = 0; at < 4; at++) await client.kv.put("busy", "x");
  const hasProgress = async (): Promise<boolean> =>
    (await watchResponses(member)) >= 2 * watches.length;
  await until("each watch was created, and was told its progress", 3 * QUIET_MS, hasProgress, 250);
  await client.kv.compact((await client.kv.range("busy")).revision);
  await member.stop("SIGKILL");
  cluster.restart(member);
  await member.awaitHealthy();
  await client.kv.get("busy", { timeoutMs: 60_000 });
  await client.kv.put("quiet/key", "x");
  for (const watch of watches)
    assert.deepEqual(await nextKeys(watch[Symbol.asyncIterator]()), ["quiet/key"]);
}

type WatchCall = ServerDuplexStream<WatchRequest, WatchResponse>;

function responseAt(revision: number, fields: Partial<WatchResponse>): WatchResponse {
  return watchResponse({ header: responseHeader({ revision }), ...fields });
}

/** Answers as etcd before 3.5.8 does while it still has events to send: it reports its latest revision at once. */
function serveHastily(call: WatchCall): void {
  call.on("data", ({ requestUnion }: WatchRequest) => {
    const isCreate = requestUnion?.kind === "createRequest";
    call.write(responseAt(9, isCreate ? { created: true } : { watchId: -1n }));
  });
}

describe("a quiet watch", { concurrency: true }, () => {
  for (const product of ["quorate", "etcd"] as const) {
    it(`goes on after a compaction and a restart of ${product}, and shows nothing but its events`, async () => {
      const cluster = await Cluster.start({ product, members: 1 });
      await cluster.use(() =>
        withLibrary({ endpoints: [cluster.endpoints] }, (client) =>
          surviveCompaction(cluster, client),
        ),
      );
    });
  }

  it("skips no event of an old etcd, whose progress overtakes events", async (t) => {
    const server = new Server();
    t.after(() => server.forceShutdown());
    const opened = Promise.withResolvers<WatchCall>();
    const { path, decodeRequest, encodeResponse } = Watch.watch;
    const encode = (response: WatchResponse): Buffer => Buffer.from(encodeResponse(response));
    const serve = (call: WatchCall): void => {
      serveHastily(call);
      opened.resolve(call);
    };
    server.register(path, serve, encode, (bytes: Buffer) => decodeRequest(bytes), "bidi");
    const port = await new Promise<number>((resolve, reject) => {
      server.bindAsync("127.0.0.1:0", ServerCredentials.createInsecure(), (error, bound) =>
        error === null ? resolve(bound) : reject(error),
      );
    });
    await withLibrary({ endpoints: [`127.0.0.1:${port}`] }, async (client) => {
      const watch = client.watch({ prefix: "" }, { fromRevision: 2 });
      await watch.started;
      await sleep(QUIET_MS + 2_000);
      const call = await opened.promise;
      for (const [key, modRevision] of [
        ["late", 5],
        ["new", 10],
      ] as const) {
        const kv = keyValue({ key: Buffer.from(key), modRevision });
        call.write(responseAt(10, { events: [event({ kv })] }));
      }
      assert.deepEqual(await nextKeys(watch[Symbol.asyncIterator]()), ["late"]);
    });
  });
});
