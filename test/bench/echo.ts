/**
 * A server that answers every request at once with a constant reply: what client and transport alone allow. The client is
 * etcd's `benchmark`. `node test/bench/echo.ts` prints its port, and on SIGINT the processor time of each request.
 */
import { leaseGrantResponse, leaseKeepAliveResponse } from "../../src/api/gen/lease.ts";
import { encodeLeaseGrantResponse, encodeLeaseKeepAliveResponse } from "../../src/api/gen/lease.ts";
import { encodePutResponse, encodeRangeResponse, encodeTxnResponse } from "../../src/api/gen/kv.ts";
import { putResponse, rangeResponse, txnResponse } from "../../src/api/gen/kv.ts";
import { responseHeader } from "../../src/api/gen/header.ts";
import { event, keyValue } from "../../src/api/gen/mvcc.ts";
import { decodeWatchRequest, encodeWatchResponse, watchResponse } from "../../src/api/gen/watch.ts";
import { defaultLimits } from "../../src/grpc/limits.ts";
import { GrpcServer } from "../../src/grpc/server.ts";
import type { Method, Router, StreamCall } from "../../src/grpc/service.ts";

const header = responseHeader({
  clusterId: 0xfedc_ba98_7654_3210n,
  memberId: 0x8e9e_05c5_2164_694dn,
  revision: 2_000_000,
  raftTerm: 2,
});
const pair = keyValue({
  key: Buffer.from("foo"),
  value: Buffer.alloc(256, "x"),
  createRevision: 2,
  modRevision: 2,
  version: 1,
});

let calls = 0;
/** Measured from the first call, so that the start of Node does not count. */
let began: NodeJS.CpuUsage = process.cpuUsage();

function count(): void {
  if (calls++ === 0) began = process.cpuUsage();
}

function unary(reply: Uint8Array): Method {
  const handle: Extract<Method, { kind: "unary" }>["handle"] = (call) => {
    count();
    call.reply(reply);
  };
  return { kind: "unary", handle, onCancel: null };
}

function echo(reply: Uint8Array): Method {
  return {
    kind: "bidiStream",
    open: (call) => ({
      onMessage: () => {
        count();
        call.send(reply);
      },
      onHalfClose: () => call.end(0, ""),
      onClose: () => {},
    }),
  };
}

/** One response contains the events of so many puts. The client spends most of its time on responses, not on events. */
const PUTS_PER_RESPONSE = 100;
const watched = keyValue({ ...pair, key: Buffer.alloc(32), value: Buffer.from("data") });
const events = Array.from({ length: PUTS_PER_RESPONSE }, () => event({ kv: watched }));
/** The responses by watch id. All streams share them. */
const deliveries: Buffer[] = [];
/** The number of watchers of each stream. */
const streams = new Map<StreamCall, number>();
let puts = 0;

/** Every watcher gets every put. */
const watch: Method = {
  kind: "bidiStream",
  open: (call) => ({
    onMessage: (message) => {
      if (decodeWatchRequest(message).requestUnion?.kind !== "createRequest") return;
      const watchId = streams.get(call) ?? 0;
      streams.set(call, watchId + 1);
      deliveries[watchId] ??= Buffer.from(
        encodeWatchResponse(watchResponse({ header, watchId: BigInt(watchId), events })),
      );
      call.send(
        encodeWatchResponse(watchResponse({ header, watchId: BigInt(watchId), created: true })),
      );
    },
    onHalfClose: () => call.end(0, ""),
    onClose: () => streams.delete(call),
  }),
};

function deliver(): void {
  for (const [call, count] of streams)
    for (const delivery of deliveries.slice(0, count)) call.send({ parts: [delivery] });
}

const putReply = Buffer.from(encodePutResponse(putResponse({ header })));
const put: Method = {
  kind: "unary",
  handle: (call) => {
    count();
    call.reply(putReply);
    if (++puts % PUTS_PER_RESPONSE === 0) deliver();
  },
  onCancel: null,
};

const lease = { header, id: 7n, ttl: 100 };
/** Encoders write into a buffer that they share, so each reply is copied. */
const replies: Readonly<Record<string, Method>> = {
  "KV/Range": unary(
    Buffer.from(encodeRangeResponse(rangeResponse({ header, kvs: [pair], count: 1 }))),
  ),
  "KV/Put": put,
  "Watch/Watch": watch,
  "KV/Txn": unary(Buffer.from(encodeTxnResponse(txnResponse({ header, succeeded: true })))),
  "Lease/LeaseGrant": unary(Buffer.from(encodeLeaseGrantResponse(leaseGrantResponse(lease)))),
  "Lease/LeaseKeepAlive": echo(
    Buffer.from(encodeLeaseKeepAliveResponse(leaseKeepAliveResponse(lease))),
  ),
};
const router: Router = new Map(
  Object.entries(replies).map(([name, method]) => [`/etcdserverpb.${name}`, method]),
);

const server = new GrpcServer({
  router,
  http: null,
  // Events are queued faster than a client can read them.
  limits: { ...defaultLimits, connectionQueueBytesMax: Infinity },
  observer: null,
  onError: (error, where) => console.error(where, error),
});
const { port } = await server.listen(
  { host: "127.0.0.1", port: Number(process.argv[2] ?? 0) },
  null,
);
console.log(port);
process.once("SIGINT", () => {
  const { user, system } = process.cpuUsage(began);
  console.log(`${calls} calls, ${((user + system) / Math.max(calls, 1)).toFixed(2)} us CPU each`);
  process.exit(0);
});
