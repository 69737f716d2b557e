/** The links of this member to all other members of the cluster. A link is the stream that carries Raft messages to one peer. */
import type { Member } from "../../../src/state-machine/members.ts";
import type { Message } from "../../../src/raft/message.ts";
import { majority } from "../../../src/raft/quorum.ts";
import type { MemberId } from "../../../src/raft/types.ts";
import type { Logger } from "../../../src/base/ports.ts";
import type { Identity } from "../storage/data-dir.ts";
import type { Handshake } from "../../../src/api/gen/peer.ts";
import { arePeerUrls, type PeerConnector } from "./dialer.ts";
import { grpcJs } from "./grpc-js.ts";
import { Link, type LinkEvents, type Route } from "./link.ts";
import { type Evidence, makeHandshake } from "./handshake.ts";

export interface LinksEvents extends LinkEvents {
  /** Called with snapshot messages, which are sent on a stream of their own. */
  onSnapshot(message: Extract<Message, { kind: "snapshot" }>): void;
  /** Returns the fields for a handshake to `peer` that show whether either member's disk has lost data. */
  evidenceFor(peer: MemberId): Evidence;
}

/** How many election timeouts the link to a removed member stays open, so that it learns of its removal. */
const REMOVED_GRACE_ELECTIONS = 10;

export class Links {
  readonly #self: Identity;
  readonly #connect: PeerConnector;
  readonly #events: LinksEvents;
  readonly #logger: Logger;
  readonly #electionMs: number;
  readonly #links = new Map<MemberId, Link>();
  /** The peer URLs of each link, joined with commas, to notice when they change. */
  readonly #urls = new Map<MemberId, string>();
  readonly #advertisedUrls: readonly string[];
  /** This member's peer URLs in the member list, and then those that it advertises. */
  #ownUrls: readonly string[] = [];
  #voters: readonly MemberId[] = [];
  /**
   * Voters that joined while this member was behind, so that its member list does not have them yet. They get a link, because
   * this member may need them in order to catch up. Each value is the stream that the voter has opened to this member, and is
   * only compared by identity.
   */
  readonly #unlistedVoters = new Map<MemberId, object>();

  /**
   * `advertisedUrls` are sent in handshakes, so that peers can find this member after its address has changed. The member list
   * may still have the old address, because changing the list needs a quorum.
   */
  constructor(
    self: Identity,
    connect: PeerConnector,
    events: LinksEvents,
    logger: Logger,
    electionMs: number,
    advertisedUrls: readonly string[],
  ) {
    this.#advertisedUrls = advertisedUrls;
    this.#connect = connect;
    this.#electionMs = electionMs;
    this.#self = self;
    this.#events = events;
    this.#logger = logger;
  }

  /** Opens, redirects and closes links to match the member list. */
  update(members: readonly Member[]): void {
    const present = new Set<MemberId>();
    this.#voters = members.filter(({ isLearner }) => !isLearner).map(({ id }) => id as MemberId);
    for (const member of members) {
      const id = member.id as MemberId;
      if (id === this.#self.memberId) {
        this.#ownUrls = [...new Set([...member.peerUrls, ...this.#advertisedUrls])];
        continue;
      }
      present.add(id);
      this.#unlistedVoters.delete(id);
      const urls = member.peerUrls.join(",");
      const link = this.#links.get(id);
      if (link === undefined) this.#open(id, member.peerUrls);
      else if (this.#urls.get(id) !== urls) link.redirect(member.peerUrls);
      this.#urls.set(id, urls);
    }
    const graceMs = REMOVED_GRACE_ELECTIONS * this.#electionMs;
    for (const [id, link] of this.#links) {
      if (!present.has(id) && !this.#unlistedVoters.has(id))
        link.retire(graceMs, () => this.#links.delete(id));
    }
  }

  #open(id: MemberId, peerUrls: readonly string[]): void {
    // Load @grpc/grpc-js, which the member needs for other calls to its peers. Loading blocks the event loop, so it is done now,
    // before a request depends on it.
    grpcJs();
    const noRefusal = "";
    const greet = (): Handshake => ({
      ...makeHandshake(this.#self, id, noRefusal, this.#ownUrls),
      ...this.#events.evidenceFor(id),
    });
    this.#links.set(
      id,
      new Link(greet, id, peerUrls, this.#connect, this.#events, this.#logger, this.#electionMs),
    );
  }

  /**
   * Called when a peer has opened a stream to this member. If the peer has no link, but is a voter according to its own
   * handshake, it gets a link as an unlisted voter. A member that has no member list yet opens no such links.
   */
  onPeerHandshake(theirs: Handshake, stream: object): void {
    const id = theirs.from as MemberId;
    const isNewUnlistedVoter =
      this.#voters.length > 0 &&
      !this.#links.has(id) &&
      theirs.standing?.voters.includes(id) === true &&
      arePeerUrls(theirs.peerUrls);
    if (isNewUnlistedVoter) this.#open(id, theirs.peerUrls);
    if (isNewUnlistedVoter || this.#unlistedVoters.has(id)) this.#unlistedVoters.set(id, stream);
    this.#links.get(id)?.onPeerHandshake(theirs, stream);
  }

  /** Called when a peer's stream to this member has closed. The link to an unlisted voter closes with that stream. */
  onPeerStreamClosed({ from }: Handshake, stream: object): void {
    const id = from as MemberId;
    this.#links.get(id)?.onPeerStreamClosed(stream);
    if (this.#unlistedVoters.get(id) !== stream) return;
    this.#links.get(id)?.close();
    this.#links.delete(id);
    this.#unlistedVoters.delete(id);
  }

  /** Sends the messages now, in one write for each peer. */
  send(messages: readonly Message[]): void {
    for (const message of messages) {
      if (message.kind === "snapshot") this.#events.onSnapshot(message);
      else this.#links.get(message.to)?.send(message);
    }
    for (const link of this.#links.values()) link.flush();
  }

  /** Makes each link check that its peer still answers, and measure the round trip. */
  probe(): void {
    for (const link of this.#links.values()) link.probe();
  }

  /** Sends each peer a fresh handshake ahead of all further messages, so that it learns this member's current state. */
  announce(): void {
    for (const link of this.#links.values()) link.announce();
  }

  /** The etcd version that a peer serves; null while it is not connected. */
  etcdVersionOf(peer: MemberId): string | null {
    return this.#links.get(peer)?.etcdVersion ?? null;
  }

  /** Where the peer has last accepted its link; null if it has not. */
  routeTo(peer: MemberId): Route | null {
    return this.#links.get(peer)?.route ?? null;
  }

  /** Returns why peers reject this member, if too many do for it to be part of a quorum; otherwise "". */
  refusal(): string {
    const refusals = this.#voters.map((id) => this.#links.get(id)?.refusal ?? "");
    // A voter counts as accepting unless it has rejected the link. That includes this member itself, which has no link.
    const acceptingCount = refusals.filter((refusal) => refusal === "").length;
    if (acceptingCount >= majority(this.#voters.length)) return "";
    return refusals.find((refusal) => refusal !== "") ?? "";
  }

  /**
   * Since when the peer has answered without interruption (`performance.now()`); null if it does not answer, or is no member.
   */
  activeSinceMs(peer: MemberId): number | null {
    return this.#links.get(peer)?.activeSinceMs ?? null;
  }

  all(): readonly Link[] {
    return [...this.#links.values()];
  }

  close(): void {
    for (const link of this.#links.values()) link.close();
    this.#links.clear();
    this.#voters = [];
  }
}
