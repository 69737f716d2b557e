import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { ClientConnection, Holder } from "../../../../node/recorder/lease-holder.ts";
import { LeaseOutages } from "../../../../node/recorder/lease-outages.ts";
import { judgeEnding } from "../../../../node/recorder/lease-verdict.ts";

const [SELF, PEER] = [1n, 2n];
const TTL_MS = 30_000;
const TICK_MS = 100;

/** A leader, and a client that has renewed its lease at time 0. */
class Story {
  readonly outages = new LeaseOutages(SELF, 1_000, 0);
  readonly connection: ClientConnection;
  readonly holder: Holder;
  nowMs = 0;

  constructor(member: bigint = SELF) {
    this.connection = new ClientConnection(member, "10.0.0.7:1", "");
    this.holder = new Holder(this.connection, "", 0, true);
    this.renew();
  }

  renew(): this {
    this.holder.renew(this.connection, "", TTL_MS, this.nowMs);
    return this;
  }

  close(): this {
    this.connection.closedMs = this.nowMs;
    return this;
  }

  pass(seconds: number, state: "well" | "leaderless" | "peerSilent" = "well"): this {
    for (const endMs = this.nowMs + seconds * 1000; this.nowMs < endMs;) {
      this.nowMs += TICK_MS;
      this.outages.tick(this.nowMs, TICK_MS, state !== "leaderless");
      if (state !== "peerSilent") this.outages.onHeard(PEER, 1, [], this.nowMs);
    }
    return this;
  }

  reason(isExpired: boolean = true): string {
    const { holder, nowMs } = this;
    return judgeEnding({ holder, ttlMs: TTL_MS, isExpired, isQueued: false, nowMs }, this.outages)
      .reason;
  }
}

describe("the reason why a lease has ended", () => {
  it("is not an election that left the client time to renew", () => {
    assert.equal(new Story().pass(9).pass(3, "leaderless").pass(31).reason(), "clientSilent");
  });

  it("is not an outage that began after the client had left or had missed its time", () => {
    assert.equal(
      new Story().pass(2).close().pass(25, "leaderless").pass(31).reason(),
      "disconnected",
    );
    assert.equal(new Story().pass(25).pass(60, "leaderless").pass(31).reason(), "clientSilent");
  });

  it("is the outage during which the client left", () => {
    assert.equal(
      new Story().pass(5).pass(15, "leaderless").close().pass(15, "leaderless").pass(31).reason(),
      "leaderLost",
    );
  });

  it("is the outage even if a queued renewal succeeded after it, but not once the client has gone on renewing", () => {
    const late = (): Story => new Story().pass(5).pass(40, "leaderless").renew().pass(0.1).renew();
    assert.equal(late().pass(30).reason(), "leaderLost");
    assert.equal(late().pass(1).reason(false), "leaderLost");
    assert.equal(late().pass(10).renew().pass(30).reason(), "clientSilent");
  });

  it("is the revocation while the client could still count on its lease", () => {
    assert.equal(new Story().pass(15, "leaderless").reason(false), "revoked");
  });

  it("is a slow member if renewals waited although it had a leader", () => {
    const story = new Story().pass(10);
    story.outages.onWait(story.nowMs);
    assert.equal(story.pass(20).reason(), "serverSlow");
  });

  it("is a silent peer only for the clients of that peer", () => {
    assert.equal(new Story(PEER).pass(5).pass(25, "peerSilent").reason(), "memberLost");
    assert.equal(new Story(PEER).pass(5).pass(20, "peerSilent").pass(5).reason(), "memberLost");
    assert.equal(new Story(SELF).pass(5).pass(25, "peerSilent").reason(), "clientSilent");
  });
});
