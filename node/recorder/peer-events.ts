/**
 * Records slow and unreachable peers in the member's events. The link to each peer sends a probe once a second, and this file
 * looks at the answers.
 *
 * Each finding is an episode. For an unreachable peer, the episode's `cause` is a category, such as "gone" or "silent". Its
 * `reason` is the text with which one side rejects the other, and is empty if there is none.
 */
import type { PeerVitals } from "../../src/api/gen/events.ts";
import { dialHost, parseHostUrl } from "../../src/base/urls.ts";
import { type LookupFault, lookupFaultOf } from "../../src/client/lookups.ts";
import type { Replica } from "../replica/consensus/replica.ts";
import type { Link } from "../replica/peer/link.ts";
import { isAboutCertificate } from "../base/tls/certificate-checks.ts";
import { Condition } from "./condition.ts";
import type { RecorderContext } from "./context.ts";
import { type EventRecord, type NewEvent, REASON_LENGTH_MAX } from "./event-record.ts";
import type { RaftStatus } from "../../src/raft/status.ts";
import { LagTrend } from "./lag-trend.ts";
import { Recent } from "./recent.ts";

const SLOW_ROUND_TRIP_MS = 20;
/**
 * A peer is recorded after this many slow or missing answers in a row. A single one may only have waited for either event loop.
 */
const PROBES_IN_A_ROW = 3;
/**
 * A silent peer is back after this many answers in a row. A path that drops large packets delivers a few small ones after each
 * new connection.
 */
const ANSWERS_IN_A_ROW = 5;
/** A peer that has never answered is recorded only after this many probes, because members do not start at the same moment. */
const FIRST_PROBES = 5;
/** This many failed probes in a row without a reason get an episode of their own. See `#recordUnreachable`. */
const REASON_PROBES = 10;

const PEER_FALLS_BEHIND =
  "a peer takes entries more slowly than the cluster writes them, so it cannot catch up: check its network and disk, or write less";

export class PeerEvents {
  readonly #context: RecorderContext;
  readonly #replica: Replica;
  readonly #peers = new Map<Link, Peer>();

  constructor(context: RecorderContext) {
    this.#context = context;
    this.#replica = context.replica;
  }

  /** Called once a second. */
  tick(): void {
    const links = this.#links();
    const { members } = this.#replica.machine;
    const { lastIndex, progress } = this.#replica.raftStatus();
    for (const link of links) {
      const peer = this.#peerOf(link);
      peer.tick(members.get(link.peer)?.peerUrls ?? []);
      if (peer.lag.tick(matchOf(progress, link) ?? lastIndex, lastIndex))
        this.#replica.logger.warn({ peer: link.peer }, PEER_FALLS_BEHIND);
    }
    for (const [link, peer] of this.#peers) {
      if (links.includes(link)) continue;
      peer.unreachable.end();
      this.#peers.delete(link);
    }
  }

  vitals(): PeerVitals[] {
    const { lastIndex, progress } = this.#replica.raftStatus();
    return this.#links().map((link) => {
      const match = matchOf(progress, link) ?? lastIndex;
      return { ...this.#peerOf(link).vitals(), lagEntries: lastIndex - match };
    });
  }

  /** Returns the links to current members. The link to a removed member stays open for a while, and is left out. */
  #links(): readonly Link[] {
    const { links, machine } = this.#replica;
    return links.all().filter(({ peer }) => !machine.members.isRemoved(peer));
  }

  #peerOf(link: Link): Peer {
    const peer = this.#peers.getOrInsertComputed(link, () => new Peer(link, this.#context.events));
    return peer;
  }
}

/** Only the leader has `progress`, so the other members see no lag. */
function matchOf(progress: RaftStatus["progress"], { peer }: Link): number | undefined {
  return progress.find(({ id }) => id === peer)?.match;
}

class Peer {
  readonly unreachable: Condition;
  readonly lag = new LagTrend();
  readonly #link: Link;
  readonly #record: EventRecord;
  /** The round-trip times of the last seconds, in milliseconds. `at` returns a quantile, so `at(0.5)` is the median. */
  readonly #roundTrips = new Recent();
  /** The totals of the link's round-trip histogram at the last tick. `sum` is in seconds. */
  #lastTotals = { count: 0, sum: 0 };
  #lastAnswerMs = performance.now();
  /** How many more answers end the episode of the unreachable peer. */
  #answersNeeded = 0;
  #missedInARow = 0;
  #missedWithoutReason = 0;
  #slowInARow = 0;

  constructor(link: Link, record: EventRecord) {
    this.#link = link;
    this.#record = record;
    this.unreachable = new Condition(record);
  }

  tick(peerUrls: readonly string[]): void {
    const { count, sum } = this.#link.roundTrips;
    const previous = this.#lastTotals;
    this.#lastTotals = { count, sum };
    const isMissed = count === previous.count || this.#link.activeSinceMs === null;
    if (isMissed) this.#onMissed(peerUrls);
    else this.#onAnswer((1000 * (sum - previous.sum)) / (count - previous.count));
  }

  vitals(): Omit<PeerVitals, "lagEntries"> {
    const { peer, activeSinceMs, refusal } = this.#link;
    return {
      id: peer,
      isConnected: activeSinceMs !== null,
      stateMs: Math.round(performance.now() - (activeSinceMs ?? this.#lastAnswerMs)),
      isRejecting: refusal !== "",
      isFallingBehind: this.lag.isFallingBehind,
      roundTripMicros: Math.round(1000 * this.#roundTrips.at(0.5)),
      roundTripLeastMicros: Math.round(1000 * this.#roundTrips.at(0)),
    };
  }

  #onAnswer(ms: number): void {
    this.#lastAnswerMs = performance.now();
    this.#missedInARow = 0;
    this.#missedWithoutReason = 0;
    if (--this.#answersNeeded > 0) this.unreachable.pause();
    else this.unreachable.end();
    this.#roundTrips.push(ms);
    this.#slowInARow = ms >= SLOW_ROUND_TRIP_MS ? this.#slowInARow + 1 : 0;
    if (this.#slowInARow < PROBES_IN_A_ROW) return;
    const fields = { kind: "slowPeer", cause: "", peer: this.#link.peer } as const;
    // A new episode is dated back to the first slow probe. This probe counts as one occurrence, with `ms` as its total and worst.
    const episode = this.#record.episode(fields, PROBES_IN_A_ROW * 1000);
    this.#record.tally(episode, 1, ms, ms);
  }

  #onMissed(peerUrls: readonly string[]): void {
    const { peer, isGone, refusal, wasEverConnected, connectError } = this.#link;
    this.#missedInARow++;
    if (this.#missedInARow < missesToRecord(wasEverConnected, isGone)) return;
    this.#roundTrips.clear();
    this.#slowInARow = 0;
    const causeIfUnanswered = isGone ? "gone" : (nameFaultOf(peerUrls) ?? "silent");
    const cause = refusal === "" ? causeIfUnanswered : "rejecting";
    this.#answersNeeded = cause === "silent" ? ANSWERS_IN_A_ROW : 1;
    // `refusal` is the text with which the peer rejects this member. Without one, only a rejected certificate gives a reason.
    const reason = refusal || (isAboutCertificate(connectError) ? connectError : "");
    this.#recordUnreachable({ kind: "peerUnreachable", cause, peer, reason }, reason);
  }

  /**
   * Adds a failed probe to the current episode, or begins an episode that is dated back to the last answer.
   *
   * An episode shows one reason for its whole duration. A few probes without a reason do not change that reason, because an
   * attempt may time out, or go to another URL of the peer. After `REASON_PROBES` such probes in a row, the episode is split:
   * - If it shows a reason, such as an expired certificate, and this probe again has none, that reason no longer applies.
   * - If it shows none, and this probe has one, that reason does not explain the time before.
   */
  #recordUnreachable(fields: NewEvent, reason: string): void {
    let episode = this.unreachable.holds(fields, performance.now() - this.#lastAnswerMs);
    const hasReason = reason !== "";
    const episodeHasReason = episode.reason !== "";
    if (this.#missedWithoutReason >= REASON_PROBES && hasReason !== episodeHasReason) {
      this.unreachable.end();
      episode = this.unreachable.holds(fields);
    }
    this.#missedWithoutReason = hasReason ? 0 : this.#missedWithoutReason + 1;
    if (hasReason) episode.reason = reason.slice(0, REASON_LENGTH_MAX);
  }
}

/** Returns how many probes in a row must fail before a peer is recorded. `isGone` means that nothing listens at its address. */
function missesToRecord(wasEverConnected: boolean, isGone: boolean): number {
  if (!wasEverConnected) return FIRST_PROBES;
  return isGone ? 1 : PROBES_IN_A_ROW;
}

/** Returns why the peer's host names do not resolve, or null if at least one of them does. */
function nameFaultOf(peerUrls: readonly string[]): LookupFault | null {
  const faults = peerUrls.map((url) => lookupFaultOf(dialHost(parseHostUrl(url)?.hostname ?? "")));
  return faults.includes(null) ? null : (faults[0] ?? null);
}
