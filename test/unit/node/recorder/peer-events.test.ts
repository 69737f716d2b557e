import assert from "node:assert/strict";
import { it } from "node:test";
import { EventRecord } from "../../../../node/recorder/event-record.ts";
import { PeerEvents } from "../../../../node/recorder/peer-events.ts";
import { silentLogger } from "../../../../src/base/ports.ts";
import { fakeContext } from "../../../support/fake-context.ts";

/** Each character of `probes` is a second, in which the peer answers (+) or does not (-). */
function episodesAfter(probes: string): { isOngoing: boolean; seconds: number }[] {
  let nowMs = 0;
  const now = (): number => nowMs;
  const events = new EventRecord("never written", silentLogger, { now, unixMs: now });
  const roundTrips = { count: 0, sum: 0 };
  const link = { peer: 2n, roundTrips, wasEverConnected: true, refusal: "", connectError: "" };
  const machine = { members: { get: () => null, isRemoved: () => false } };
  const raftStatus = () => ({ lastIndex: 0, progress: [] });
  const context = fakeContext({ events, machine, raftStatus, links: { all: () => [link] } });
  const peers = new PeerEvents(context);
  for (const probe of probes) {
    nowMs += 1000;
    if (probe === "+") roundTrips.count++;
    peers.tick();
  }
  return events
    .list()
    .map(({ isOngoing, durationMs }) => ({ isOngoing, seconds: Math.floor(durationMs / 1000) }));
}

it("a link that answers only briefly after each new connection has one episode, which goes on", () => {
  assert.deepEqual(
    episodesAfter("+----+----++----+").map(({ isOngoing }) => isOngoing),
    [true],
  );
});

it("the episode ends when the link stays up, and lasts only until the first of those answers", () => {
  const [{ seconds } = { seconds: NaN }] = episodesAfter("+----+");
  assert.deepEqual(episodesAfter("+----+++++"), [{ isOngoing: false, seconds }]);
});
