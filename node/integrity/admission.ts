/**
 * Keeps a member that has forgotten votes or entries out of Raft. Each handshake has the sender's standing, and what the sender
 * has seen of the receiver. So both sides reach the same verdict: the peer ignores the member, and the member ends. `DESIGN.md`
 * explains the rules.
 */
import type { Handshake, Sighting, Standing } from "../../src/api/gen/peer.ts";
import { QuorateError } from "../../src/base/errors.ts";
import type { MemberId } from "../../src/raft/types.ts";
import type { MemberContext } from "../consensus/member-context.ts";
import { describePeer } from "../peer/calls.ts";
import type { PeerDialer } from "../peer/dialer.ts";
import type { Evidence } from "../peer/handshake.ts";
import type { DataDir } from "../storage/data-dir.ts";
import { type Runs, saveSightings, type Sightings } from "../storage/runs.ts";
import { duplicate, findForgotten, forgotten } from "./forgotten.ts";

/** A process sends a handshake each second. After so long without one, it may have ended. */
const RUNNING_MS = 3_000;
/** A member ends if a peer hears another process with its id for so long. Late packets of an earlier run do not last. */
const CONTESTED_MS_MAX = 10_000;
/** How often the peers' applied indexes are saved. Their runs and terms are saved at once. */
const SAVE_MS = 5_000;
const DESCRIBE_MS = 2_000;

/** What the disk knew when the member started. */
export interface Recollection {
  readonly runs: Runs;
  readonly sightings: Sightings;
  readonly term: number;
  /** The member has never heard of a leader, so it cannot have published its client URLs. */
  readonly isBlank: boolean;
}

export interface AdmissionContext extends Pick<
  MemberContext,
  "config" | "identity" | "links" | "logger" | "loop" | "machine" | "raftStatus"
> {
  readonly dataDir: DataDir;
}

export class Admission {
  readonly #context: AdmissionContext;
  readonly #dial: PeerDialer;
  readonly #onFatal: (error: unknown) => void;
  readonly #runs: Runs;
  readonly #sightings: Sightings;
  /** The stream on which each peer's newest run sent its last handshake, while that is open. */
  readonly #streams = new Map<bigint, { readonly stream: object; readonly atMs: number }>();
  /** Peers that have answered this member's handshake, or could not be reached. */
  readonly #tried = new Set<MemberId>();
  /** Peers that hear another process with this member's id: when they reported it first and last. */
  readonly #contested = new Map<bigint, { readonly firstMs: number; readonly lastMs: number }>();
  /** Peers whose member list was requested while this member was blank. True once the request has ended. */
  readonly #asked = new Map<bigint, boolean>();
  #isBlank: boolean;
  #state: "waiting" | "admitted" | "refused" = "waiting";
  #durableTerm: number;
  #startedAtMs: number | null = null;
  #timer: NodeJS.Timeout | undefined;
  #savedAtMs = 0;
  #unsaved: "nothing" | "index" | "run" = "nothing";
  #saving: Promise<void> | null = null;

  constructor(
    context: AdmissionContext,
    { runs, sightings, term, isBlank }: Recollection,
    dial: PeerDialer,
    onFatal: (error: unknown) => void,
  ) {
    this.#context = context;
    this.#dial = dial;
    this.#onFatal = onFatal;
    this.#runs = runs;
    this.#sightings = sightings;
    this.#durableTerm = term;
    this.#isBlank = isBlank;
  }

  /** Until then, the member sends and receives no Raft messages. */
  get isAdmitted(): boolean {
    return this.#state === "admitted";
  }

  /** The fields of a handshake for `peer`. */
  evidenceFor(peer: MemberId): Evidence {
    const sighting = this.#sightings.get(peer) ?? null;
    return { standing: this.#standing(), sighting, running: this.#isRunning(peer) };
  }

  /** Called with each handshake of a member of this cluster, on its own stream or as an answer. */
  onHandshake({ from, standing, sighting, running, peerUrls }: Handshake): void {
    const { identity, machine } = this.#context;
    const seen = this.#sightings.get(from);
    // Such a peer may be from another cluster with the same ids, and must not end the members of this one.
    if (standing !== null && seen !== undefined && findForgotten(from, standing, seen) !== null)
      return;
    if (sighting === null) this.#maybeAsk(from, machine.members.get(from)?.peerUrls ?? peerUrls);
    const own = this.#standing();
    const error = sighting && findForgotten(identity.memberId, own, sighting);
    const isContested = running && sighting?.runId !== runIdOf(own);
    // A copy must not be rebuilt while its original runs.
    if (error !== null && !(isContested && error.code === "logCorruption")) {
      this.#refuse(error, sighting);
    } else if (isContested) {
      const lastMs = performance.now();
      const firstMs = this.#contested.get(from)?.firstMs ?? lastMs;
      this.#contested.set(from, { firstMs, lastMs });
      if (lastMs - firstMs > CONTESTED_MS_MAX) this.#refuse(duplicate(identity.memberId), null);
    } else this.#contested.delete(from);
  }

  /** Called with the answer to a handshake. One from another cluster is a refusal without a standing. */
  onAnswer(peer: MemberId, answer: Handshake): void {
    if (answer.refusal === "" || answer.standing !== null) this.onHandshake(answer);
    this.onTried(peer);
  }

  /** Called when `peer` has answered a handshake, or could not be reached. */
  onTried(peer: MemberId): void {
    this.#tried.add(peer);
    this.#maybeAdmit();
  }

  /** Why this member rejects the peer that sent `theirs` on `stream`; empty if it accepts it. */
  meet({ from, standing }: Handshake, stream: object): string {
    if (standing === null) return "";
    const seen = this.#sightings.get(from);
    if (seen !== undefined) {
      const error = findForgotten(from, standing, seen);
      if (error !== null) return error.message;
      if (seen.runId !== runIdOf(standing) && this.#isRunning(from)) return duplicate(from).message;
    }
    if (standing.admitted) this.#note(from, standing, stream);
    return "";
  }

  /** Whether Raft may have the messages that follow `theirs` on `stream`. */
  hears(theirs: Handshake, stream: object): boolean {
    const { from, standing } = theirs;
    if (!this.isAdmitted || (this.#isBlank && this.#asked.get(from) === false)) return false;
    if (standing === null || this.#sightings.get(from)?.runId === runIdOf(standing)) return true;
    // The peer was admitted after its handshake, or another run has taken its place.
    return this.meet({ ...theirs, standing: { ...standing, admitted: true } }, stream) === "";
  }

  onStreamClosed(peer: bigint, stream: object): void {
    if (this.#streams.get(peer)?.stream === stream) this.#streams.delete(peer);
  }

  /** Called once the links are open. */
  start(): void {
    const { config } = this.#context;
    this.#startedAtMs = performance.now();
    this.#timer = setInterval(() => this.#tick(), config.heartbeatMs);
    this.#maybeAdmit();
  }

  #tick(): void {
    const { config, loop } = this.#context;
    const nowMs = performance.now();
    for (const [peer, { lastMs }] of this.#contested) {
      if (nowMs - lastMs > RUNNING_MS) this.#contested.delete(peer);
    }
    this.#maybeAdmit();
    const { term } = loop.softState;
    if (config.fsync && term > this.#durableTerm)
      void loop.saved().then(() => (this.#durableTerm = term));
    if (nowMs - this.#savedAtMs > SAVE_MS) this.#save();
  }

  /** Called when the member learns of a leader, and so may publish its client URLs. */
  onLeader(): void {
    this.#isBlank = false;
  }

  /** Resolves once everything that was seen is saved. */
  async stop(): Promise<void> {
    clearInterval(this.#timer);
    await this.#saving;
    this.#save();
    await this.#saving;
  }

  /** Without fsync the member promises nothing new: after a power cut, all members would reject each other for good. */
  #standing(): Standing {
    const { config, loop } = this.#context;
    return {
      run: this.#runs.count,
      runIds: this.#runs.ids,
      term: this.#durableTerm,
      lastIndex: this.#context.raftStatus().lastIndex,
      appliedIndex: config.fsync ? loop.applied : 0,
      admitted: this.isAdmitted,
    };
  }

  #isRunning(peer: bigint): boolean {
    const heard = this.#streams.get(peer);
    return heard !== undefined && performance.now() - heard.atMs < RUNNING_MS;
  }

  /** A peer that knows nothing must not form a quorum with this member before one that knows better has answered. */
  #maybeAdmit(): void {
    if (this.#state !== "waiting" || this.#startedAtMs === null || this.#contested.size > 0) return;
    const { config, links } = this.#context;
    const isTried = ({ peer }: { readonly peer: MemberId }): boolean =>
      this.#tried.has(peer) && this.#asked.get(peer) !== false;
    if (!links.all().every(isTried) && performance.now() - this.#startedAtMs < config.electionMs)
      return;
    this.#state = "admitted";
    links.probe();
  }

  /** A peer of an earlier release has no sightings, but its member list has the client URLs of each member that has run. */
  #maybeAsk(peer: bigint, [url]: readonly string[]): void {
    if (!this.#isBlank || this.#asked.has(peer) || url === undefined) return;
    const { memberId } = this.#context.identity;
    this.#asked.set(peer, false);
    const hasRun = describePeer(this.#dial, url, DESCRIBE_MS).then(
      ({ members }) =>
        members.some(({ id, clientUrls }) => id === memberId && clientUrls.length > 0),
      () => false,
    );
    void hasRun.then((isKnown) => {
      // No run has the id 0.
      const unmatched = { run: this.#runs.count, runId: 0n, term: 0, index: 0 };
      if (isKnown && this.#isBlank) this.#refuse(forgotten(memberId), unmatched);
      this.#asked.set(peer, true);
      this.#maybeAdmit();
    });
  }

  /** Saves `unmatched` first, since the peer that knows it may be down at the next start. */
  #refuse(error: QuorateError, unmatched: Sighting | null): void {
    if (this.#state === "refused") return;
    this.#state = "refused";
    if (unmatched !== null) {
      this.#sightings.set(this.#context.identity.memberId, unmatched);
      this.#unsaved = "run";
    }
    void this.stop().then(() => this.#onFatal(error));
  }

  #note(peer: bigint, standing: Standing, stream: object): void {
    this.#streams.set(peer, { stream, atMs: performance.now() });
    const { run, term, appliedIndex } = standing;
    const before = this.#sightings.get(peer);
    const index = Math.max(appliedIndex, before?.index ?? 0);
    const runId = runIdOf(standing);
    this.#sightings.set(peer, { run, runId, term, index });
    if (before?.runId !== runId || before.term !== term) {
      this.#unsaved = "run";
      this.#save();
    } else if (before.index !== index && this.#unsaved === "nothing") this.#unsaved = "index";
  }

  /** If the file cannot be written, the member goes on: it only knows less after a restart. */
  #save(): void {
    if (this.#saving !== null || this.#unsaved === "nothing") return;
    const { dataDir, identity, logger, machine } = this.#context;
    this.#unsaved = "nothing";
    this.#savedAtMs = performance.now();
    for (const peer of this.#sightings.keys()) {
      if (machine.members.isRemoved(peer)) this.#sightings.delete(peer);
    }
    this.#saving = saveSightings(dataDir, identity, this.#sightings)
      .catch((error: unknown) => {
        const reason = QuorateError.from(error).message;
        logger.warn({ reason }, "cannot save what this member has seen of its peers");
        this.#unsaved = "index";
      })
      .then(() => {
        this.#saving = null;
        if (this.#unsaved === "run") this.#save();
      });
  }
}

function runIdOf({ runIds }: Standing): bigint {
  return runIds.at(-1) ?? 0n;
}
