/** The client library reads long ranges with RangeStream, or page by page if the server lacks it. The rows are the same. */
import assert from "node:assert/strict";
import { after, before, describe, it } from "node:test";
import { HealthService } from "../../../node/server/rpc/handlers/health.ts";
import { buildRouter } from "../../../node/server/rpc/router.ts";
import { StreamWatchdog } from "../../../node/server/rpc/routing/stream-watchdog.ts";
import { encodeRangeStreamResponse, rangeRequest, rangeResponse } from "../../../src/api/gen/kv.ts";
import { KV } from "../../../src/api/gen/methods.ts";
import { type Client, type KeyValue, op } from "../../../src/client/client.ts";
import { defaultLimits } from "../../../src/grpc/limits.ts";
import { GrpcServer } from "../../../src/grpc/server.ts";
import type { Method } from "../../../src/grpc/service.ts";
import { freePorts } from "../../support/cluster.ts";
import { AuthMember } from "../../support/auth/auth-member.ts";
import { TcpProxy, withLibrary } from "../../support/library-clients.ts";

const KEYS = 6_000;
const PREFIX = { prefix: "k/" };

let member: AuthMember;

/** A RangeStream that sends its first message and no other. */
const STALLED: Method = {
  kind: "serverStream",
  open: (call) => ({
    onMessage: () => call.send(encodeRangeStreamResponse({ rangeResponse: rangeResponse() })),
    onHalfClose: () => {},
    onClose: () => {},
  }),
};

/** Serves the member's methods on another port, with or without RangeStream or with another one, and records the calls. */
class RecordingServer {
  readonly calls: string[] = [];
  readonly #server: GrpcServer;
  endpoint = "";

  constructor(rangeStream: boolean | Method) {
    const onError = (error: unknown): never => {
      throw error;
    };
    const all = buildRouter(
      member.running.member.contexts,
      member.running.member.services.routing,
      new StreamWatchdog(),
      onError,
      new HealthService(),
    );
    const router = new Map<string, Method>(all);
    if (rangeStream === false) router.delete(KV.rangeStream.path);
    else if (rangeStream !== true) router.set(KV.rangeStream.path, rangeStream);
    this.#server = new GrpcServer({
      router,
      http: null,
      limits: defaultLimits,
      observer: {
        onStart: (_method, path) => void this.calls.push(path.replace(/^.*\//, "")),
        onEnd: () => {},
      },
      onError,
    });
  }

  async listen(): Promise<this> {
    const [port = 0] = await freePorts(1);
    await this.#server.listen({ host: "127.0.0.1", port }, null);
    this.endpoint = `127.0.0.1:${port}`;
    return this;
  }

  /** How often a method was called since the last `count`. */
  count(name: string): number {
    const count = this.calls.filter((each) => each === name).length;
    this.calls.splice(0, this.calls.length, ...this.calls.filter((each) => each !== name));
    return count;
  }

  close(): Promise<void> {
    return this.#server.close();
  }
}

async function withServer(
  rangeStream: boolean | Method,
  body: (client: Client, server: RecordingServer) => Promise<void>,
): Promise<void> {
  const server = await new RecordingServer(rangeStream).listen();
  try {
    await withLibrary({ endpoints: [server.endpoint] }, (client) => body(client, server));
  } finally {
    await server.close();
  }
}

const texts = (rows: readonly KeyValue[]): string[] =>
  rows.map(({ keyText, text, modRevision }) => `${keyText}=${text}@${modRevision}`);

before(async () => {
  member = await AuthMember.start(["--unsafe-no-fsync"]);
  await withLibrary({ endpoints: [member.endpoint], timeoutMs: 60_000 }, async ({ kv }) => {
    for (let from = 0; from < KEYS; from += 100) {
      const puts = Array.from({ length: 100 }, (_, at) =>
        op.put(`k/${String(from + at).padStart(5, "0")}`, `v${from + at}`),
      );
      await kv
        .txn()
        .do(...puts)
        .commit();
    }
  });
});
after(() => member.stop());

describe("a long range", () => {
  it("uses one stream if the server has RangeStream, and pages otherwise", async () => {
    const listings: unknown[] = [];
    await withServer(true, async ({ kv }, server) => {
      const { rows, revision } = await kv.getAll(PREFIX);
      listings.push([texts(rows), revision]);
      assert.equal(rows.length, KEYS);
      assert.deepEqual([server.count("RangeStream"), server.count("Range")], [1, 1]);
      let pages = 0;
      for await (const page of kv.pages(PREFIX, { pageSize: 500 })) {
        assert.equal(page.rows.length, 500);
        assert.equal(page.revision, revision);
        pages++;
      }
      assert.equal(pages, KEYS / 500);
    });
    await withServer(false, async ({ kv }, server) => {
      for (let round = 0; round < 2; round++) {
        const { rows, revision } = await kv.getAll(PREFIX);
        listings.push([texts(rows), revision]);
      }
      assert.deepEqual(
        [server.count("RangeStream"), server.count("Range")],
        [0, 2 * (KEYS / 1000)],
      );
    });
    assert.deepEqual(listings[1], listings[0]);
    assert.deepEqual(listings[2], listings[0]);
  });

  it("has each row exactly once if the stream breaks in the middle", async () => {
    const proxy = await TcpProxy.open(member.endpoint);
    await withLibrary({ endpoints: [proxy.endpoint] }, async ({ kv }) => {
      const seen: string[] = [];
      let pages = 0;
      for await (const { rows } of kv.pages(PREFIX, { pageSize: 100 })) {
        seen.push(...rows.map(({ keyText }) => keyText));
        if (pages++ % 7 === 3) proxy.disconnect();
      }
      assert.deepEqual(
        seen,
        Array.from({ length: KEYS }, (_, at) => `k/${String(at).padStart(5, "0")}`),
      );
    });
    proxy.close();
  });

  it("returns the same response with and without RangeStream", async () => {
    const key = Buffer.from("k/");
    const request = rangeRequest({ key, rangeEnd: Buffer.from("k0") });
    const answers: unknown[] = [];
    for (const hasRangeStream of [true, false]) {
      await withServer(hasRangeStream, async ({ kv }) => {
        answers.push(await kv.answer(request));
        await assert.rejects(kv.answer({ ...request, revision: 1e9 }), /future revision/);
        await assert.rejects(kv.answer(request, { signal: AbortSignal.abort() }), {
          code: "cancelled",
        });
      });
    }
    assert.deepEqual(answers[1], answers[0]);
  });

  it("ends at the deadline if its stream stalls", async () => {
    const request = rangeRequest({ key: Buffer.from("k/"), rangeEnd: Buffer.from("k0") });
    await withServer(STALLED, async ({ kv }) => {
      const late = { code: "deadlineExceeded" };
      await assert.rejects(kv.answer(request, { timeoutMs: 300 }), late);
      await assert.rejects(kv.streamedAnswer(request, { timeoutMs: 300 }), late);
    });
  });
});
