/** A watch of the client library on keys that do not change keeps its place, with all defaults. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { promisify } from "node:util";
import { Server, ServerCredentials, type ServerDuplexStream } from "@grpc/grpc-js";
import { responseHeader } from "../../src/api/gen/header.ts";
import { Watch } from "../../src/api/gen/methods.ts";
import { event, keyValue } from "../../src/api/gen/mvcc.ts";
import { type WatchRequest, type WatchResponse, watchResponse } from "../../src/api/gen/watch.ts";
import type { Client, Watch as ClientWatch, WatchBatch } from "../../src/client/client.ts";
import { QUIET_MS } from "../../src/client/watch.ts";
import { withLibrary } from "../support/library-clients.ts";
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

/** Runs `body` with a watch at a server with revision 9. `answers` selects the progress requests that it answers, by number. */
async function withScripted(
  answers: (count: number) => boolean,
  body: (watch: ClientWatch, call: WatchCall) => Promise<void>,
): Promise<void> {
  const server = new Server();
  const opened = Promise.withResolvers<WatchCall>();
  let count = 0;
  const serve = (call: WatchCall): void => {
    opened.resolve(call);
    call.on("data", ({ requestUnion }: WatchRequest) => {
      if (requestUnion?.kind === "createRequest") call.write(responseAt(9, { created: true }));
      else if (answers(++count)) call.write(responseAt(9, { watchId: -1n }));
    });
  };
  const { path, decodeRequest, encodeResponse } = Watch.watch;
  const encode = (response: WatchResponse): Buffer => Buffer.from(encodeResponse(response));
  server.register(path, serve, encode, (bytes: Buffer) => decodeRequest(bytes), "bidi");
  const port = await promisify(server.bindAsync.bind(server))(
    "127.0.0.1:0",
    ServerCredentials.createInsecure(),
  );
  try {
    await withLibrary({ endpoints: [`127.0.0.1:${port}`] }, async (client) => {
      const watch = client.watch(
        { prefix: "" },
        { fromRevision: 2, signal: AbortSignal.timeout(4 * QUIET_MS) },
      );
      await watch.started;
      await body(watch, await opened.promise);
    });
  } finally {
    server.forceShutdown();
  }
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

  it("skips no event of an etcd before 3.5.8, which answers every request at once, ahead of events", async () => {
    await withScripted(
      () => true,
      async (watch, call) => {
        await sleep(QUIET_MS + 2_000);
        for (const modRevision of [5, 10]) {
          const kv = keyValue({ key: Buffer.from(`at ${modRevision}`), modRevision });
          call.write(responseAt(10, { events: [event({ kv })] }));
        }
        assert.deepEqual(await nextKeys(watch[Symbol.asyncIterator]()), ["at 5"]);
      },
    );
  });

  it("reports its progress to the application at once, although its own request had no answer", async () => {
    let asked = 0;
    await withScripted(
      (count) => (asked = count) > 2,
      async (watch) => {
        await until("it has asked by itself", 3 * QUIET_MS, () => asked === 2);
        watch.requestProgress();
        const next = nextKeys(watch[Symbol.asyncIterator]());
        assert.deepEqual(
          await Promise.race([next, sleep(QUIET_MS / 2, "nothing", { ref: false })]),
          [],
        );
      },
    );
  });
});
