// @slow
/** A link over real sockets, to peers that accept it, reject it, move, or stay silent. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";
import { afterEach, beforeEach, describe, it } from "node:test";
import { inspect } from "node:util";
import { NO_FENCE, type Identity } from "../../../../../node/replica/storage/data-dir.ts";
import { peerConnector, RETRY_FIRST_MS } from "../../../../../node/replica/peer/dialer.ts";
import { makeHandshake, REMOVED_REFUSAL } from "../../../../../node/replica/peer/handshake.ts";
import { Link } from "../../../../../node/replica/peer/link.ts";
import { Peer } from "../../../../../src/api/gen/methods.ts";
import { decodePeerMessages, encodePeerMessages } from "../../../../../src/api/gen/peer.ts";
import type { Handshake, PeerMessages } from "../../../../../src/api/gen/peer.ts";
import { copyBytes } from "../../../../../src/base/bytes.ts";
import { defaultLimits } from "../../../../../src/grpc/limits.ts";
import { GrpcServer } from "../../../../../src/grpc/server.ts";
import type { Message } from "../../../../../src/raft/message.ts";
import { EntryKind, type MemberId, type Term } from "../../../../../src/raft/types.ts";
import { freePorts, refusingEndpoint } from "../../../../support/cluster.ts";
import { until } from "../../../../support/tools.ts";
import { Scene } from "../../base/tls/fixture.ts";

const SELF: Identity = { clusterId: 7n, memberId: 1n as MemberId, idSeed: 3n, ...NO_FENCE };
const PEER = 2n as MemberId;
const ELECTION_MS = 1_000;

/** Counts the connection attempts of all links. */
let dials = 0;
let scene: Scene;
let events: string[];
let refusals: number[];
beforeEach(() => {
  scene = new Scene();
  events = [];
  refusals = [];
});
afterEach(() => scene.close());

async function linkTo(...urls: readonly string[]): Promise<Link> {
  const credentials = await scene.opened(scene.peerSettings());
  const linkEvents = {
    onUnreachable: () => void events.push("unreachable"),
    onRemoved: () => void events.push("removed"),
    onAnswer: () => {},
    onDisconnected: (_: MemberId, count: number) => void refusals.push(count),
    reportFor: () => null,
  };
  const link = new Link(
    () => makeHandshake(SELF, PEER),
    PEER,
    urls,
    (to) => {
      dials++;
      return peerConnector(credentials)(to);
    },
    linkEvents,
    scene.logger,
    ELECTION_MS,
  );
  scene.open.push(link);
  return link;
}

/** A peer that answers each handshake with `refusal`, and records the messages that it gets. */
async function peer(
  refusal = "",
  at = 0,
): Promise<{ url: string; received: PeerMessages[]; calls: () => number }> {
  const received: PeerMessages[] = [];
  let calls = 0;
  const server = new GrpcServer({
    router: new Map([
      [
        Peer.stream.path,
        {
          kind: "bidiStream",
          open: (call) => {
            calls++;
            return {
              onMessage: (bytes) => {
                const messages = decodePeerMessages(copyBytes(bytes));
                received.push(messages);
                if (messages.handshake === null) return;
                const answer = makeHandshake({ ...SELF, memberId: PEER }, SELF.memberId, refusal);
                call.send(
                  encodePeerMessages({
                    handshake: answer,
                    messages: [],
                    leaseNews: null,
                    health: null,
                  }),
                );
              },
              onHalfClose: () => {},
              onClose: () => {
                calls--;
              },
            };
          },
        },
      ],
    ]),
    http: null,
    limits: defaultLimits,
    observer: null,
    onError: assert.ifError,
  });
  scene.open.push(server);
  const { port } = await server.listen({ host: "127.0.0.1", port: at }, null);
  return { url: `http://127.0.0.1:${port}`, received, calls: () => calls };
}

/** The handshake with which the peer opens its own stream. */
function theirs(urls: readonly string[]): Handshake {
  return makeHandshake({ ...SELF, memberId: PEER }, SELF.memberId, "", urls);
}

function logged(pattern: RegExp): boolean {
  return scene.lines.some(({ message, fields }) => pattern.test(`${message} ${inspect(fields)}`));
}

const heartbeat = (context: number): Message => ({
  kind: "heartbeatReply",
  from: SELF.memberId,
  to: PEER,
  term: 4 as Term,
  context,
});

describe("a link", () => {
  it("is active once the peer has answered, and sends all messages of an event-loop iteration together", async () => {
    const { url, received } = await peer();
    const link = await linkTo(url);
    await until("the answer", 5_000, () => link.isActive);
    for (const context of [1, 2, 3]) link.send(heartbeat(context));
    assert.equal(received.length, 1, "nothing leaves before the end of the iteration");
    link.flush();
    await until("the messages", 5_000, () => received.length === 2);
    assert.deepEqual(
      received[1]?.messages.map(
        ({ kind }) => kind?.kind === "heartbeatReply" && kind.value.context,
      ),
      [1, 2, 3],
    );
    link.probe();
    await until("another answer", 5_000, () => link.roundTrips.count === 2);
    assert.deepEqual([events, link.queuedBytes], [[], 0]);
  });

  it("follows a member to its new URL, and closes the old connection", async () => {
    const [before, after] = [await peer(), await peer()];
    const link = await linkTo(before.url);
    await until("the answer", 5_000, () => link.isActive);
    link.redirect([after.url]);
    assert.equal(link.isActive, false);
    await until("the move", 5_000, () => link.isActive && before.calls() === 0);
    assert.equal(after.calls(), 1);
    assert.deepEqual(events, []);
  });

  it("reports since when the peer answers, also after a move to other URLs, until the peer has gone", async () => {
    const [before, after] = [await peer(), await peer()];
    const link = await linkTo(before.url);
    assert.equal(link.activeSinceMs, null);
    await until("the answer", 5_000, () => link.isActive);
    const since = link.activeSinceMs;
    assert.ok(since !== null && since <= performance.now());
    link.probe();
    await until("another answer", 5_000, () => link.roundTrips.count === 2);
    link.redirect([after.url]);
    assert.equal(link.activeSinceMs, since);
    await until("the move", 5_000, () => link.isActive);
    assert.equal(link.activeSinceMs, since);
    const [dead = 0] = await freePorts(1);
    link.redirect([`http://127.0.0.1:${dead}`]);
    await until("the failure", 5_000, () => events.includes("unreachable"));
    assert.equal(link.activeSinceMs, null);
  });

  it("reports that this member was removed", async () => {
    const { url } = await peer(REMOVED_REFUSAL);
    await linkTo(url);
    await until("the refusal", 5_000, () => events.includes("removed"));
  });

  it("logs why a peer is unreachable, and connects once it is reachable", async () => {
    const place = createServer();
    place.listen(0, "127.0.0.1");
    await once(place, "listening");
    const { port } = place.address() as AddressInfo;
    place.close();
    const link = await linkTo(`http://127.0.0.1:${port}`);
    await until("the failure", 5_000, () => events.includes("unreachable"));
    assert.ok(logged(/peer is unreachable.*ECONNREFUSED/));
    const { url } = await peer();
    link.redirect([url]);
    await until("the answer", 5_000, () => link.isActive);
    assert.ok(logged(/reachable again/));
  });

  it("retries at once when the peer has connected, and keeps a stream that is open", async () => {
    const [port = 0] = await freePorts(1);
    const link = await linkTo(`http://127.0.0.1:${port}`);
    // After so many failures the pause before the next attempt has its full length.
    await until("six failures", 10_000, () => events.length >= 6);
    const { calls } = await peer("", port);
    const before = dials;
    link.onPeerHandshake(theirs([]), {});
    assert.equal(dials, before + 1, "it retried at once");
    await until("the answer", 5_000, () => link.isActive);
    link.onPeerHandshake(theirs([]), {});
    link.probe();
    await until("the answer to a probe", 5_000, () => link.roundTrips.count === 2);
    assert.equal(calls(), 1);
  });

  it("connects to the URL that the peer reports, and keeps the stream when the member list has the same URL", async () => {
    const [dead = 0] = await freePorts(1);
    const link = await linkTo(`http://127.0.0.1:${dead}`);
    await until("the failure", 5_000, () => events.includes("unreachable"));
    const { url, calls } = await peer();
    link.onPeerHandshake(theirs([url]), {});
    await until("the answer", 5_000, () => link.isActive);
    link.redirect([url]);
    assert.ok(link.isActive);
    link.probe();
    await until("the answer to a probe", 5_000, () => link.roundTrips.count === 2);
    assert.equal(calls(), 1);
  });

  it("connects to the URL in the member list if the peer reports a wrong or an invalid one", async () => {
    const [place = 0, dead = 0] = await freePorts(2);
    const link = await linkTo(`http://127.0.0.1:${place}`);
    await until("the failure", 5_000, () => events.includes("unreachable"));
    link.onPeerHandshake(theirs(["here"]), {});
    link.onPeerHandshake(theirs([`http://127.0.0.1:${dead}`]), {});
    const failures = events.length;
    await until("both were tried", 10_000, () => events.length >= failures + 2);
    await peer("", place);
    await until("the answer", 5_000, () => link.isActive);
  });

  it("tries each URL of a member, but none without TLS if the first has it", async () => {
    using refusing = await refusingEndpoint();
    const { url, calls } = await peer();
    await linkTo(`https://${refusing.endpoint}`, url);
    await until("three failures", 10_000, () => events.length >= 3);
    assert.equal(calls(), 0);
    const link = await linkTo(`http://${refusing.endpoint}`, url);
    await until("the answer", 5_000, () => link.isActive);
    assert.equal(link.route?.url, url);
  });

  it("opens only one stream to a member that moved while a retry was waiting", async () => {
    using refusing = await refusingEndpoint();
    const link = await linkTo(`http://${refusing.endpoint}`);
    await until("the failure", 5_000, () => events.includes("unreachable"));
    const { url, calls } = await peer();
    link.redirect([url]);
    // By now the scheduled attempt would have been made.
    await new Promise((resolve) => setTimeout(resolve, 4 * RETRY_FIRST_MS));
    await until("the answer", 5_000, () => link.isActive);
    assert.equal(calls(), 1);
  });

  it("does not take a pause of its own process for silence of the peer", async () => {
    const link = await linkTo((await peer()).url);
    await until("the answer", 5_000, () => link.isActive);
    link.probe();
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 4_100);
    link.probe();
    await until("the answers to both probes", 5_000, () => link.roundTrips.count === 3);
    assert.deepEqual(events, []);
  });

  it("closes the connection to a silent peer, and retries", async () => {
    const taken: Socket[] = [];
    const silent = createServer((socket) => taken.push(socket.on("error", () => {}).resume()));
    silent.listen(0, "127.0.0.1");
    await once(silent, "listening");
    scene.open.push(
      { close: () => void silent.close() },
      { close: () => taken.map((of) => of.destroy()) },
    );
    const link = await linkTo(`http://127.0.0.1:${(silent.address() as AddressInfo).port}`);
    await until("the end of its patience", 15_000, () => {
      link.probe();
      return taken.length > 1;
    });
    assert.ok(logged(/peer is unreachable.*the peer does not answer/));
    assert.equal(link.isActive, false);
  });

  it("stays open while a message takes longer to arrive than a peer may be silent", async () => {
    const { url, received } = await peer();
    const thin = createServer((outer) => {
      const inner = connect(Number(new URL(url).port), "127.0.0.1");
      // At most 100 kB a second toward the peer.
      const timer = setInterval(() => {
        const part: Buffer | null = outer.read(Math.min(2_000, outer.readableLength));
        if (part !== null) inner.write(part);
      }, 20);
      for (const socket of [inner, outer]) socket.on("error", () => {});
      inner.pipe(outer);
      scene.open.push({ close: () => [clearInterval(timer), inner.destroy(), outer.destroy()] });
    }).listen(0, "127.0.0.1");
    await once(thin, "listening");
    scene.open.push({ close: () => void thin.close() });
    const link = await linkTo(`http://127.0.0.1:${(thin.address() as AddressInfo).port}`);
    await until("the link is active", 15_000, () => link.isActive);
    const entries = [{ kind: EntryKind.normal, data: new Uint8Array(600_000) }];
    link.send({ kind: "propose", from: SELF.memberId, to: PEER, term: 4 as Term, entries });
    link.flush();
    const hasArrived = (): boolean => {
      link.probe();
      assert.deepEqual(events, []);
      return received.some(({ messages }) => messages.length > 0);
    };
    await until("the message arrives", 60_000, hasArrived, 200);
  });
});

describe("a link to a peer at whose address nothing listens", () => {
  const failures = (count: number): Promise<unknown> =>
    until("failures", 5_000, () => events.length >= count);

  it("counts refusals once the peer's own stream has closed, and again after its next one", async () => {
    using dead = await refusingEndpoint();
    const link = await linkTo(`http://${dead.endpoint}`);
    const [old, stream] = [{}, {}];
    link.onPeerHandshake(theirs([]), old);
    link.onPeerHandshake(theirs([]), stream);
    link.onPeerStreamClosed(old);
    await failures(1);
    assert.deepEqual(refusals, []);
    link.onPeerStreamClosed(stream);
    await until("refusals", 5_000, () => refusals.length >= 4);
    assert.deepEqual(refusals.splice(0).slice(0, 4), [0, 1, 2, 3]);
    link.onPeerHandshake(theirs([]), old);
    link.onPeerStreamClosed(old);
    await until("a refusal", 5_000, () => refusals.length >= 2);
    assert.deepEqual(refusals.slice(0, 2), [0, 1]);
  });
});
