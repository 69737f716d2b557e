/**
 * A link sends Raft messages to one peer, over one long stream. The peer sends its own messages over a stream that it opens. All
 * messages of a Raft `Ready` share one gRPC message. Messages that cannot be sent are dropped and reported, since Raft repeats
 * what still matters. The link also sends probes: repeated handshakes, which the peer answers.
 *
 * Each stream begins with a handshake, which the peer either accepts, or rejects with a text called `refusal`. A link is:
 *
 * - Connecting, at the start and after a `redirect` to other URLs. Messages are already queued on the new stream.
 * - Connected (`#connected`, `isActive`), once the peer has accepted the handshake.
 * - Down (`#down`), after a stream has ended. The link opens new streams, with pauses, until the peer accepts one.
 * - Retiring (`retire`), after the peer was removed from the cluster. The current stream is used for a little longer.
 * - Closed (`close`), which is final.
 *
 * If either end stops trusting the certificate with which a connection was made, the link replaces the connection (`#renew`),
 * and stays connected meanwhile.
 */
import type { Socket } from "node:net";
import { decodePeerMessages, encodePeerMessages, peerMessages } from "../../../src/api/gen/peer.ts";
import type {
  Handshake,
  HealthReport,
  PeerMessages,
  RaftMessage,
} from "../../../src/api/gen/peer.ts";
import { Peer } from "../../../src/api/gen/methods.ts";
import { DecodeError } from "../../../src/api/reader.ts";
import { type Backoff, backoffMs } from "../../../src/base/backoff.ts";
import type { Logger } from "../../../src/base/ports.ts";
import { isUnsupported } from "../../../src/base/releases.ts";
import { isSameUrl } from "../../../src/base/urls.ts";
import { ClientStream } from "../../../src/grpc/client-stream.ts";
import type { Message } from "../../../src/raft/message.ts";
import type { MemberId } from "../../../src/raft/types.ts";
import { Absence } from "./absence.ts";
import { StreamChecker, withChecksum } from "./checksum.ts";
import { toWire } from "./codec.ts";
import {
  arePeerUrls,
  awaitGreeting,
  isRefused,
  type PeerConnector,
  RETRY_FIRST_MS,
  RETRY_MAX_MS,
  targetOf,
} from "./dialer.ts";
import { exponentialBounds, Histogram } from "../../base/stats/histogram.ts";
import { REMOVED_REFUSAL, unsupportedPeer } from "./handshake.ts";

const BACKOFF: Backoff = { firstMs: RETRY_FIRST_MS, longestMs: RETRY_MAX_MS };

/**
 * The URL at which a peer has accepted a link. Each new connection gets a new object, even for the same URL, so that a caller can
 * tell by comparing objects that the link has reconnected.
 */
export interface Route {
  readonly url: string;
  /** Set if the connection has replaced one that still worked. */
  readonly isRenewed?: true;
}

export interface LinkEvents {
  /** Messages may have been lost. */
  onUnreachable(peer: MemberId): void;
  /** No connection to or from the peer is left. `refusedDials` counts the last TCP connections in a row that were refused. */
  onDisconnected(peer: MemberId, refusedDials: number): void;
  /** The peer reports that this member was removed from the cluster. */
  onRemoved(peer: MemberId): void;
  /** The peer has answered a handshake or a probe. */
  onAnswer(peer: MemberId, answer: Handshake): void;
  /** Called when Raft messages leave. Returns a report on this member's health to send with them, if one is due. */
  reportFor(peer: MemberId): HealthReport | null;
}

/** If more than this many bytes are queued, the peer counts as unreachable. */
const QUEUED_BYTES_MAX = 64 * 1024 * 1024;
/** If more than this many bytes are queued, news about lease holders is dropped, so that it does not delay Raft. */
const NEWS_QUEUED_BYTES_MAX = 8 * 1024 * 1024;
/**
 * A peer that sends nothing for this long counts as unreachable. A healthy peer answers a probe each second, or sends HTTP/2
 * window updates while it is still receiving a large message.
 */
const SILENCE_MS_MAX = 4_000;
/**
 * How many checks in a row must also find the peer silent. Time alone is no proof, because after a pause of this process, timers
 * run before the answers are read.
 */
const SILENT_CHECKS_MIN = 3;

export class Link {
  readonly peer: MemberId;
  readonly #makeHandshake: () => Handshake;
  readonly #connect: PeerConnector;
  readonly #events: LinkEvents;
  readonly #logger: Logger;
  /** Tracks the streams in both directions, and calls `onDisconnected` when none is left. */
  readonly #absence: Absence;
  /** The peer's URLs in the member list of this member. */
  #peerUrls: readonly string[];
  /** The URLs that the peer has named in its own handshake. They may differ from `#peerUrls` if the peer has moved. */
  #reportedUrls: readonly string[] = [];
  /** The URL of the current stream, or of the last one; empty before the first. */
  #url = "";
  #route: Route | null = null;
  #stream: ClientStream | null = null;
  /** Whether the current stream lacks TLS, so that its messages need a checksum. */
  #isPlaintext = false;
  /** Whether `#renew` was called for the current stream. */
  #isRenewing = false;
  /**
   * The number of retries in a row, from which the pause before the next one grows. It returns to 0 when the peer accepts a
   * stream, and when the peer cuts a pause short by opening a stream of its own.
   */
  #retries = 0;
  /** Set while the link has no stream, and waits to open the next one. */
  #retryTimer: NodeJS.Timeout | null = null;
  #closed = false;
  /** A stream has ended, and the peer has not accepted another one since. Unlike `!#connected`, this is false at the start. */
  #down = false;
  /** Why the peer rejects the link; empty if it does not. */
  #refusal = "";
  /** Called when the link closes, if the peer was removed from the cluster; null if it was not. */
  #onRetired: (() => void) | null = null;
  /** Messages that `flush` sends. */
  #pending: RaftMessage[] = [];

  // What metrics, events, and health checks read.

  bytesSent = 0;
  /** How often messages were dropped or may have been lost. */
  failures = 0;
  /** How often an established connection was lost. */
  disconnects = 0;
  wasEverConnected = false;
  /** The last attempt to connect found that nothing listens at the peer's address. */
  isGone = false;
  /** Why the last attempt to connect has failed; empty if it has not. */
  connectError = "";

  // What the peer's answers have shown, and the probes that ask for them.

  /** The peer has accepted the current stream. */
  #connected = false;
  /** The peer's etcd version, from its last answer. */
  #etcdVersion = "";
  /**
   * Since when the peer has answered without interruption. A change of its URLs is no interruption if it answers at the new ones.
   */
  #activeSinceMs: number | null = null;
  /** Seconds from a handshake or probe to its answer. */
  readonly roundTrips: Histogram = new Histogram(exponentialBounds(0.0001, 2, 16));
  /** When the last handshake or probe was sent. */
  #probedAtMs = 0;
  /** When `probe` was last called. */
  #silenceCheckedAtMs = 0;
  /** How many calls of `probe` in a row found that nothing had arrived since the call before. */
  #silentChecks = 0;

  /** `makeHandshake` returns the handshake of this member, with its current URLs. */
  constructor(
    makeHandshake: () => Handshake,
    peer: MemberId,
    peerUrls: readonly string[],
    connect: PeerConnector,
    events: LinkEvents,
    logger: Logger,
    electionMs: number,
  ) {
    this.#absence = new Absence(electionMs, (refusedDials) =>
      events.onDisconnected(peer, refusedDials),
    );
    this.#connect = connect;
    this.#peerUrls = peerUrls;
    this.#makeHandshake = makeHandshake;
    this.peer = peer;
    this.#events = events;
    this.#logger = logger;
    this.#open();
  }

  /** Whether the link is connected, which means that the peer has accepted the current stream. */
  get isActive(): boolean {
    return this.#connected;
  }

  /** The route of the last connection; null if there was none since the peer's URLs changed. */
  get route(): Route | null {
    return this.#route;
  }

  /** The etcd version that the peer serves; null while it is not connected. */
  get etcdVersion(): string | null {
    return this.#connected ? this.#etcdVersion : null;
  }

  /**
   * Since when the peer has answered without interruption (`performance.now()`); null if it does not answer. For a silent peer,
   * this becomes null while `isActive` is still true, until `probe` ends the stream.
   */
  get activeSinceMs(): number | null {
    const stream = this.#stream;
    if (stream === null || performance.now() - stream.lastReceivedAtMs > SILENCE_MS_MAX)
      return null;
    return this.#activeSinceMs;
  }

  /** Why the peer rejects the link; empty if it accepts it, or has not answered. */
  get refusal(): string {
    return this.#refusal;
  }

  /** Bytes queued for this peer. */
  get queuedBytes(): number {
    return this.#stream?.queuedBytes ?? 0;
  }

  /** Queues a message until `flush`. */
  send(message: Message): void {
    if (this.#stream === null || this.#refusal !== "") {
      this.#reportLoss();
      return;
    }
    this.#pending.push(toWire(message));
  }

  /** Sends the queued messages. */
  flush(): void {
    if (this.#pending.length === 0) return;
    const stream = this.#stream;
    const messages = this.#pending;
    this.#pending = [];
    if (stream === null || stream.queuedBytes > QUEUED_BYTES_MAX) {
      this.#reportLoss();
      return;
    }
    const health = this.#connected ? this.#events.reportFor(this.peer) : null;
    const bytes = encodePeerMessages({ handshake: null, messages, leaseNews: null, health });
    this.bytesSent += this.#write(stream, bytes);
  }

  /**
   * Sends news about lease holders, unless the link is down or congested. `bytes` are PeerMessages, encoded once for all links.
   */
  sendNews(bytes: Uint8Array): void {
    const stream = this.#stream;
    if (stream === null || stream.queuedBytes > NEWS_QUEUED_BYTES_MAX) return;
    this.bytesSent += this.#write(stream, bytes);
  }

  /** Returns the size of the message as it was sent. */
  #write(stream: ClientStream, encoded: Uint8Array): number {
    const bytes = this.#isPlaintext ? withChecksum(encoded) : encoded;
    stream.send(bytes);
    stream.flush();
    return bytes.length;
  }

  /**
   * Ends the stream if the peer has been silent for too long. Otherwise sends a probe to measure the round trip, unless the link
   * is down. Called about once a second.
   */
  probe(): void {
    const stream = this.#stream;
    if (stream === null) return;
    const { isAttached, lastReceivedAtMs } = stream;
    this.#silentChecks = lastReceivedAtMs < this.#silenceCheckedAtMs ? this.#silentChecks + 1 : 0;
    this.#silenceCheckedAtMs = performance.now();
    // A stream is attached once it has a socket. Until then, the time limits for connecting apply.
    const isSilent = isAttached && this.#silenceCheckedAtMs - lastReceivedAtMs > SILENCE_MS_MAX;
    if (isSilent && this.#silentChecks >= SILENT_CHECKS_MIN) {
      stream.fail("the peer does not answer");
    } else if (!this.#down) this.#sendProbe(stream);
  }

  /** Sends a handshake ahead of all further messages, also on a stream that is still connecting. */
  announce(): void {
    if (this.#stream !== null) this.#sendProbe(this.#stream);
  }

  #sendProbe(stream: ClientStream): void {
    this.#probedAtMs = performance.now();
    this.#write(stream, encodePeerMessages(peerMessages({ handshake: this.#makeHandshake() })));
  }

  /** Called when the peer's URLs in the member list have changed. Reconnects, unless the link is connected at the first one. */
  redirect(peerUrls: readonly string[]): void {
    this.#peerUrls = peerUrls;
    this.#reportedUrls = [];
    if (this.#connected && this.#url === peerUrls[0]) return;
    this.#url = "";
    this.#route = null;
    this.#connected = false;
    this.#stream?.close();
    this.#stream = null;
    if (this.#retryTimer !== null) clearTimeout(this.#retryTimer);
    this.#open();
  }

  /**
   * Called when the peer has opened a stream to this member: it is running, so a waiting retry can begin now. If it reports
   * other URLs than the member list has, all are tried in turn.
   */
  onPeerHandshake(theirs: Handshake, stream: object): void {
    this.#absence.onIncoming(stream);
    this.#reportedUrls = arePeerUrls(theirs.peerUrls) ? theirs.peerUrls : [];
    if (this.#retryTimer === null) return;
    clearTimeout(this.#retryTimer);
    this.#retries = 0;
    this.#open();
  }

  onPeerStreamClosed(stream: object): void {
    this.#absence.onIncomingClosed(stream);
  }

  /** Called when the peer was removed from the cluster. Closes the link when the peer does, or after `graceMs`. */
  retire(graceMs: number, onClosed: () => void): void {
    if (this.#onRetired !== null) return;
    this.#onRetired = onClosed;
    if (this.#stream === null) this.close();
    else setTimeout(() => this.close(), graceMs).unref();
  }

  close(): void {
    if (this.#closed) return;
    this.#closed = true;
    this.#onRetired?.();
    if (this.#retryTimer !== null) clearTimeout(this.#retryTimer);
    this.#stream?.close();
    this.#stream = null;
  }

  #open(url: string = this.#nextUrl()): void {
    if (this.#closed) return;
    this.#retryTimer = null;
    this.#url = url;
    let wasRefused = false;
    const stream = this.#beginStream(() => wasRefused);
    this.#connect([url], () => void this.#renew(stream)).then(
      (socket) => {
        this.connectError = "";
        stream.attach(socket);
      },
      (error: Error) => {
        if (stream === this.#stream) this.#refusal = ""; // An unreachable peer does not reject the link.
        this.connectError = error.message;
        wasRefused = isRefused(error);
        stream.fail(error.message);
      },
    );
  }

  /** Makes a new stream the current one. It queues messages, after its handshake, until it gets a socket. */
  #beginStream(wasRefused: () => boolean): ClientStream {
    this.#isPlaintext = !isTls(this.#url);
    const checker = new StreamChecker();
    const stream: ClientStream = new ClientStream(targetOf(this.#url, Peer.stream.path), {
      onMessage: (message) => this.#onMessage(stream, checker, message),
      onEnd: (reason) => this.#onEnd(stream, reason, wasRefused()),
      onGoingAway: () => void this.#renew(stream),
    });
    this.#stream = stream;
    this.#isRenewing = false;
    this.#sendProbe(stream);
    return stream;
  }

  /**
   * Moves the link to a new connection without losing a message, because a lost one fails the writes of clients. The old stream
   * is used until the new connection is ready. The new stream then holds its messages until the peer has completed the old one,
   * so that they stay in order. If no new connection can be made, the old stream is used for as long as it lasts.
   */
  async #renew(old: ClientStream): Promise<void> {
    const url = this.#url;
    if (old !== this.#stream || this.#isRenewing || !isTls(url)) return;
    this.#isRenewing = true;
    let next: ClientStream | null = null;
    let socket: Socket;
    try {
      socket = await this.#connect([url], () => void (next !== null && this.#renew(next)));
      await awaitGreeting(socket);
    } catch {
      return; // The attempts after the old stream's end report the reason.
    }
    if (old !== this.#stream) {
      socket.destroy();
      return;
    }
    next = this.#beginStream(() => false);
    if (this.#connected) this.#route = { url, isRenewed: true };
    const isComplete = await old.finish(SILENCE_MS_MAX);
    if (!isComplete && next === this.#stream) this.#reportLoss();
    next.attach(socket);
  }

  /**
   * Returns the next URL to try. If a list of URLs begins with a TLS URL, its plaintext URLs are skipped, so that a failed TLS
   * connection never leads to one without TLS.
   */
  #nextUrl(): string {
    const usable = [this.#peerUrls, this.#reportedUrls].flatMap((urls) =>
      urls.filter((url) => isTls(url) || !isTls(urls[0] ?? "")),
    );
    const urls = [...new Set(usable)];
    return urls[(urls.indexOf(this.#url) + 1) % urls.length] ?? "";
  }

  #onMessage(stream: ClientStream, checker: StreamChecker, message: Uint8Array): void {
    if (stream !== this.#stream) return;
    try {
      this.#onAnswer(decodePeerMessages(checker.check(message)));
    } catch (error) {
      if (!(error instanceof DecodeError)) throw error;
      stream.fail(error.message);
    }
  }

  #onAnswer(answer: PeerMessages): void {
    this.isGone = false;
    this.roundTrips.observe((performance.now() - this.#probedAtMs) / 1000);
    if (answer.handshake !== null) this.#events.onAnswer(this.peer, answer.handshake);
    const refusal = answer.handshake === null ? "" : refusalIn(answer.handshake);
    if (refusal === "") this.#onAccepted(answer.handshake);
    else this.#onRejected(refusal);
  }

  #onAccepted(theirs: Handshake | null): void {
    if (!this.#connected) this.#onConnected();
    this.#etcdVersion = theirs?.etcdVersion ?? "";
    this.#activeSinceMs ??= performance.now();
    if (this.#down) this.#logger.info({ peer: this.peer }, "peer is reachable again");
    this.#down = false;
    this.#refusal = "";
    this.#retries = 0;
  }

  #onRejected(refusal: string): void {
    this.#activeSinceMs = null;
    if (refusal !== this.#refusal)
      this.#logger.warn({ peer: this.peer, refusal }, "peer rejects the link");
    this.#refusal = refusal;
    if (refusal === REMOVED_REFUSAL) this.#events.onRemoved(this.peer);
  }

  /** Marks the link as connected. Warns, once for each move, if the peer has answered at a URL that the member list lacks. */
  #onConnected(): void {
    const url = this.#url;
    const isListed = this.#peerUrls.some((each) => isSameUrl(each, url));
    const isMoved = !isListed && this.#route?.url !== url;
    this.#connected = true;
    this.wasEverConnected = true;
    this.#absence.onOutgoingAccepted();
    this.#route = { url };
    if (!isMoved) return;
    this.#logger.warn(
      { peer: this.peer, url, listed: this.#peerUrls },
      "peer answers at a URL that is not in the member list: if it has moved, run member update",
    );
  }

  /** `wasRefused` is about the TCP connection, not the handshake: nothing listens at the peer's address. */
  #onEnd(stream: ClientStream, reason: string, wasRefused: boolean): void {
    if (stream !== this.#stream || this.#closed) return;
    this.#stream = null;
    this.isGone = wasRefused;
    // A URL that has worked gets one more attempt before the others. If `workingUrl` is undefined, `#open` takes the next URL.
    const workingUrl = this.#connected ? this.#url : undefined;
    if (this.#connected) this.disconnects++;
    this.#connected = false;
    this.#activeSinceMs = null;
    if (this.#onRetired !== null) {
      this.close();
      return;
    }
    if (!this.#down) this.#logger.warn({ peer: this.peer, reason }, "peer is unreachable");
    this.#down = true;
    this.#reportLoss();
    // While the peer's process may just have died, `Absence` asks for quick attempts, to find that out soon.
    const redialMs = this.#absence.onOutgoingClosed(wasRefused);
    const delayMs = redialMs ?? backoffMs(BACKOFF, ++this.#retries);
    this.#retryTimer = setTimeout(() => this.#open(workingUrl), delayMs);
    this.#retryTimer.unref();
  }

  #reportLoss(): void {
    this.failures++;
    this.#pending = [];
    this.#events.onUnreachable(this.peer);
  }
}

/** Returns why a link cannot be used after this answer, or "". A peer of an unsupported release may itself accept the link. */
function refusalIn({ from, version, refusal }: Handshake): string {
  return isUnsupported(version) && refusal !== REMOVED_REFUSAL
    ? unsupportedPeer(from, version)
    : refusal;
}

function isTls(url: string): boolean {
  return url.startsWith("https:");
}
