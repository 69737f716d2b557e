/**
 * A client's call that a peer has forwarded to this member, because the peer is impaired or behind. The services use it like any
 * other call, and its responses go back to that peer.
 *
 * A watch or a stream of lease renewals can also move between the two members while it is open (`moving-stream.ts`).
 */
import type { PeerCertificate } from "node:tls";
import {
  encodeForwardResponse,
  type ForwardHead,
  type ForwardResponse,
  forwardResponse,
  type StreamPosition,
  streamPosition,
} from "../../../../src/api/gen/peer.ts";
import { paceOf, type Producer } from "../../../../src/base/producer.ts";
import { lostReply } from "../../../../src/grpc/send/lost-reply.ts";
import {
  type Framing,
  type LongMessage,
  type LongReply,
  type Message,
  type ReplySource,
  Status,
  type StreamCall,
  type UnaryCall,
} from "../../../../src/grpc/service.ts";
import type { Replica } from "../../../replica/consensus/replica.ts";
import { withChecksum } from "../../../replica/peer/checksum.ts";
import { copyMessage } from "../copy-message.ts";

/** The next part of a reply waits while much is queued for the peer. */
const PARTS_PACE = paceOf(64 * 1024);
/**
 * The messages of one iteration of the event loop share a response up to this size, because each response costs the peer more
 * than its bytes do.
 */
const BATCH_BYTES_MAX = 32 * 1024;
/** The peer of a forwarded watch holds a whole copy of a revision for each stream. It serves a larger revision itself. */
export const REVISION_BYTES_MAX: number = 4 * 1024 * 1024;
/** Tells the peer that a watcher has ended at such a revision. The peer then takes the stream back. */
export const REVISION_TOO_LARGE =
  "the member is impaired, and the events of one revision are too large to be forwarded: list the keys again, and watch from there";

export class ForwardedCall implements UnaryCall, StreamCall, Framing {
  /** What the peer has sent about the call: its method, its client, and where a moved stream continues. */
  readonly head: ForwardHead;
  context: unknown = null;
  /**
   * Called when the peer wants its stream back. Stops serving the stream, and returns the position from which it continues, or
   * null if it has none. A stream that can move replaces this default.
   */
  handOver: () => StreamPosition | null = () => null;
  /** Whether the service has replied, or has begun to. */
  isAnswered = false;
  isApplied = false;
  reportedReads = 0;
  /** Whether the peer has sent a checksum, so that each response gets one too. */
  wantsChecksums = false;
  /** The peer's stream of `Peer.Forward`, which carries the requests and responses of this one call. */
  readonly #carrier: StreamCall;
  readonly #member: Pick<Replica, "machine">;
  #batch: Uint8Array[] = [];
  #batchBytes = 0;
  /** The reply whose next part waits for the queue to the peer to shrink; null if none does. */
  #waitingReply: ReplySource | null = null;

  constructor(carrier: StreamCall, head: ForwardHead, member: Pick<Replica, "machine">) {
    this.#carrier = carrier;
    this.#member = member;
    this.head = head;
  }

  get path(): string {
    return this.head.path;
  }

  get ended(): boolean {
    return this.#carrier.ended;
  }

  get remoteAddress(): string {
    return this.head.address;
  }

  /** A certificate with only the client's name, for reports. It authenticates no user. */
  get certificate(): PeerCertificate | null {
    const { certificateName } = this.head;
    return certificateName === ""
      ? null
      : ({ subject: { CN: certificateName } } as PeerCertificate);
  }

  get unreadBytes(): number {
    return this.#carrier.unreadBytes;
  }

  header(name: string): string | undefined {
    const { userAgent, requiresLeader } = this.head;
    if (name === "hasleader") return requiresLeader ? "true" : undefined;
    return name === "user-agent" ? userAgent : undefined;
  }

  /** Tells the peer as of which entry, and for which user, the stream is permitted. */
  onAuthorized(position: Pick<StreamPosition, "appliedIndex" | "login">): void {
    this.#respond({ authorized: streamPosition(position) });
  }

  sendHeader(headerName: string, headerValue: string): void {
    this.#respond({ headerName, headerValue });
  }

  /** All encoders share one buffer, so the message is copied before the response is encoded. */
  send(message: Message): void {
    const copy = copyMessage(message);
    if (this.#batch.push(copy) === 1) queueMicrotask(() => this.#sendBatch());
    this.#batchBytes += copy.length;
    if (this.#batchBytes >= BATCH_BYTES_MAX) this.#sendBatch();
  }

  pull(producer: Producer): void {
    this.carry(this).pull(producer);
  }

  write(source: LongReply & LongMessage): void {
    this.carry(this).write(source);
  }

  carry(call: Framing): ReturnType<StreamCall["carry"]> {
    return this.#carrier.carry(call);
  }

  reply(message: Message): void {
    const parts = message instanceof Uint8Array ? [message] : message.parts;
    const size = parts.reduce((sum, { length }) => sum + length, 0);
    if (!this.#maybeDecline(size)) this.finish({ messages: [copyMessage(message)] });
  }

  /** Announces the size of the reply, and then sends its parts as fast as the peer receives them. */
  replyInParts(source: LongReply): void {
    const { size } = source;
    if (this.#maybeDecline(size)) return source.onDropped();
    this.isAnswered = true;
    this.#respond({ size });
    this.#sendParts(size, source).catch(() => {
      source.onDropped();
      this.end(Status.internal, "internal server error");
    });
  }

  end(status: Status, text: string): void {
    this.finish({ end: { status, text } });
  }

  /** Sends the last response. */
  finish(fields: Partial<ForwardResponse>): void {
    this.isAnswered = true;
    this.#respond(fields);
    this.#carrier.end(Status.ok, "");
  }

  /** Called when the peer's stream has closed. */
  onClosed(): void {
    this.#waitingReply?.onDropped();
  }

  /** Ends the call without its reply if the peer has no room for `size` bytes, and returns whether it did. */
  #maybeDecline(size: number): boolean {
    const { replyBytesMax } = this.head;
    const isTooLarge = replyBytesMax > 0 && size > replyBytesMax;
    if (isTooLarge) this.finish({ declinedBytes: size });
    return isTooLarge;
  }

  #sendBatch(): void {
    const messages = this.#batch;
    if (messages.length === 0) return;
    this.#batch = [];
    this.#batchBytes = 0;
    this.#respond({ messages });
  }

  #respond(fields: Partial<ForwardResponse>): void {
    this.#sendBatch();
    if (this.ended) return;
    const { appliedIndex } = this.#member.machine;
    const bytes = encodeForwardResponse(forwardResponse({ ...fields, appliedIndex }));
    this.#carrier.send(this.wantsChecksums ? withChecksum(bytes) : bytes);
  }

  async #sendParts(totalBytes: number, source: ReplySource): Promise<void> {
    for (let sentBytes = 0; sentBytes < totalBytes;) {
      this.#waitingReply = source;
      await new Promise((produce) => this.pull({ pace: PARTS_PACE, produce }));
      this.#waitingReply = null;
      // There is no part if the call has ended, or if the source gives the reply up.
      const part = this.ended ? null : await source.next();
      if (part === null) {
        source.onDropped();
        const { status, text } = lostReply(this, source.failure);
        return this.end(status, text);
      }
      sentBytes += part.length;
      this.#respond({ part });
      source.onSent(part);
    }
    this.#carrier.end(Status.ok, "");
  }
}
