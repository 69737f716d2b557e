import assert from "node:assert/strict";
import { it } from "node:test";
import { RenewalTrail, WatchTrail } from "../../../../../../node/server/rpc/forward/trail.ts";
import { responseHeader } from "../../../../../../src/api/gen/header.ts";
import { encodeKeyValue, event, keyValue } from "../../../../../../src/api/gen/mvcc.ts";
import { streamPosition } from "../../../../../../src/api/gen/peer.ts";
import {
  encodeWatchRequest,
  encodeWatchResponse,
  watchCreateRequest,
  watchResponse,
} from "../../../../../../src/api/gen/watch.ts";
import { WatchStore } from "../../../../../../src/mvcc/watch/watch-store.ts";
import { Setup } from "../../../../src/mvcc/watch/watch-fixture.ts";

const request = (kind, value) => Buffer.from(encodeWatchRequest({ requestUnion: { kind, value } }));
const create = (fields = {}) => request("createRequest", watchCreateRequest(fields));
const cancel = (watchId) => request("cancelRequest", { watchId });
const response = (watchId, revision, fields = {}) =>
  Buffer.from(
    encodeWatchResponse(
      watchResponse({ watchId, header: responseHeader({ revision }), ...fields }),
    ),
  );
const eventsAt = (...revisions) =>
  revisions.map((modRevision) => event({ kv: keyValue({ modRevision }) }));
const watchersOf = (trail) =>
  trail.position().watchers.map((each) => `${each.watchId} from ${each.startRevision}`);
const requestsOf = (trail) => trail.position().requests.map((each) => Buffer.from(each));

/** The trail of a stream that has moved with the watcher 0, which needs revision 10 next. */
function movedTrail(compactRevision = 0, watch = new WatchStore({ history: { revision: 9 } })) {
  const watchers = [watchCreateRequest({ key: Buffer.from("k"), startRevision: 10 })];
  return new WatchTrail(streamPosition({ watchers, nextWatchId: 1 }), {
    watch,
    replica: { machine: { store: { compactRevision } } },
  });
}

it("a watcher continues after its last event or notification, whatever the header of its events says", () => {
  const trail = movedTrail();
  trail.onResponse(response(0n, 50, { events: eventsAt(11, 12) }));
  assert.deepEqual(watchersOf(trail), ["0 from 13"]);
  trail.onResponse(response(0n, 60));
  assert.deepEqual(watchersOf(trail), ["0 from 61"]);
  trail.onRequest(request("progressRequest", {}));
  assert.equal(requestsOf(trail).length, 1);
  trail.onResponse(response(-1n, 70));
  assert.deepEqual([watchersOf(trail), requestsOf(trail)], [["0 from 71"], []]);
});

it("answered requests become watchers, and the others are repeated in order", () => {
  const trail = movedTrail();
  const unanswered = [cancel(1n), create({ startRevision: 3 }), cancel(2n)];
  const answered = [
    cancel(0n),
    cancel(99n),
    create(),
    create(),
    create({ watchId: 7n, startRevision: 5 }),
  ];
  for (const each of [...answered, ...unanswered]) trail.onRequest(each);
  trail.onResponse(response(0n, 20, { canceled: true }));
  trail.onResponse(response(-1n, 20, { created: true, canceled: true }));
  trail.onResponse(response(1n, 20, { created: true }));
  trail.onResponse(response(7n, 20, { created: true }));
  assert.deepEqual(watchersOf(trail), ["1 from 21", "7 from 5"]);
  assert.equal(trail.position().nextWatchId, 2);
  assert.deepEqual(requestsOf(trail), unanswered);
});

it("the client gets the fragments of a response only when they are complete", () => {
  const trail = movedTrail();
  const fragments = [true, false].map((fragment) =>
    response(0n, 10, { events: eventsAt(10), fragment }),
  );
  assert.deepEqual([trail.onResponse(fragments[0]), watchersOf(trail)], [[], ["0 from 10"]]);
  assert.deepEqual([trail.onResponse(fragments[1]), watchersOf(trail)], [fragments, ["0 from 11"]]);
});

it("a watcher ends as compacted only if its own member has compacted its position too", () => {
  const compacted = response(0n, 0, { canceled: true, compactRevision: 30 });
  const [kept, ended] = [movedTrail(10), movedTrail(11)];
  assert.deepEqual(
    [kept.onResponse(compacted), watchersOf(kept), kept.staysUntilRevision],
    [null, ["0 from 10"], 30],
  );
  assert.deepEqual([ended.onResponse(compacted), watchersOf(ended)], [[compacted], []]);
});

it("a watcher that the forwarding peer ends although it needs nothing compacted is not taken back", () => {
  const foreign = response(0n, 0, { canceled: true, compactRevision: 10 });
  const trail = movedTrail();
  assert.deepEqual([trail.onResponse(foreign), watchersOf(trail)], [[foreign], []]);
});

it("a stream is overtaken while its own member has an event that the forwarding peer has not delivered", () => {
  const { history, store } = new Setup();
  const apply = (key) => {
    const [change] = history.write([key, ""]);
    const fields = {
      key: Buffer.from(key),
      createRevision: 2,
      modRevision: change.main,
      version: 2,
    };
    const record = Buffer.from(encodeKeyValue(keyValue(fields)));
    store.onChanges(change.main, [{ ...change, record }]);
    store.flush();
  };
  while (history.revision < 9) apply("other");
  const trail = movedTrail(0, store);
  trail.onResponse(response(0n, 10, { events: eventsAt(10) }));
  for (const key of ["k", "other"]) apply(key);
  assert.equal(trail.overtakenAt, 0);
  for (const key of ["k", "k"]) apply(key);
  assert.equal(trail.overtakenAt, 12);
  trail.onResponse(response(0n, 13, { events: eventsAt(12, 13) }));
  assert.equal(trail.overtakenAt, 0);
});

it("the renewals without a response are repeated", () => {
  const [first, second] = [Buffer.from("a"), Buffer.from("b")];
  const trail = new RenewalTrail(streamPosition({ requests: [first] }));
  for (const each of [second, second]) trail.onRequest(each);
  trail.onResponse(Buffer.alloc(0));
  assert.deepEqual(requestsOf(trail), [second, second]);
});

it("renewals continue as the user whom the forwarding peer has identified, because the token may have expired", () => {
  const trail = new RenewalTrail(streamPosition());
  trail.onAuthorized(streamPosition({ login: { user: "app", credential: Buffer.alloc(0) } }));
  assert.equal(trail.position().login?.user, "app");
});
