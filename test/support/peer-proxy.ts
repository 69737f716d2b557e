/**
 * Carries all traffic between members, and delays or holds it. It works on bytes, so TLS passes, and it needs no privileges.
 * Unlike a network, it accepts a connection across a cut or to a member that is down. The first stays silent, the second closes.
 */
import { once } from "node:events";
import { readdirSync, readFileSync, readlinkSync } from "node:fs";
import { connect, createServer, type Server, type Socket } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import type { Member } from "./cluster.ts";

/** Like TCP's window: with this much on its way, the sender has to wait. */
const WINDOW_BYTES = 1024 * 1024;
/** The connections of a thin link take turns with pieces of this size. */
const PACKET_BYTES = 1_500;
const RECHECK_MS = 10;

/** One direction between two members, whichever of them has opened a connection. */
export class Link {
  delayMs = 0;
  kbitPerSecond: number = Infinity;
  /** What is sent during a cut arrives after it, as TCP would send it again. */
  isCut = false;
  /** A connection hangs from its first larger packet on, as on a network with a wrong MTU. */
  packetBytesMax: number = Infinity;
  /** Sees all that crosses the link, and the connection on which it has arrived. */
  onBytes: (bytes: Buffer, source: Socket) => void = () => {};
  /** Counts what was sent while the link was late, thin or cut. */
  held = 0;
  #freeAt = 0;

  get isHealthy(): boolean {
    return this.delayMs === 0 && this.kbitPerSecond === Infinity && !this.isCut;
  }

  /** Resolves when `bytes` bytes that were sent at `sentAt` arrive. */
  async cross(bytes: number, sentAt: number): Promise<void> {
    if (bytes > this.packetBytesMax) this.held++;
    while (bytes > this.packetBytesMax) await sleep(RECHECK_MS, null, { ref: false });
    if (this.isHealthy) return;
    this.held++;
    // Timers are late, so a link that has been idle only for that long counts as busy.
    const begin = Math.max(this.#freeAt, sentAt, performance.now() - RECHECK_MS);
    this.#freeAt = begin + (bytes * 8) / this.kbitPerSecond;
    const dueAt = Math.max(this.kbitPerSecond < Infinity ? this.#freeAt : 0, sentAt + this.delayMs);
    const leftMs = dueAt - performance.now();
    if (leftMs > 0) await sleep(Math.ceil(leftMs));
    while (this.isCut) await sleep(RECHECK_MS, null, { ref: false });
  }
}

export class PeerProxy {
  readonly #members: readonly Member[];
  readonly #links = new Map<string, Link>();
  readonly #servers: Server[] = [];
  readonly #sockets = new Set<Socket>();

  constructor(members: readonly Member[]) {
    this.#members = members;
  }

  /** Listens on the advertised peer URL of `member`, which itself listens on `port`. */
  async listen(member: Member, port: number): Promise<void> {
    const server = createServer({ noDelay: true }, (socket) => this.#accept(socket, member, port));
    this.#servers.push(server);
    await once(server.listen(Number(new URL(member.peerUrl).port), "127.0.0.1"), "listening");
  }

  link(from: Member, to: Member): Link {
    const name = `${from.name}>${to.name}`;
    const link = this.#links.get(name) ?? new Link();
    this.#links.set(name, link);
    return link;
  }

  close(): void {
    for (const server of this.#servers) server.close();
    for (const socket of this.#sockets) socket.destroy();
  }

  #accept(near: Socket, to: Member, port: number): void {
    this.#track(near);
    const from = dialerOf(near, this.#members);
    if (from === undefined) return void near.destroy();
    let far: Socket | null = null;
    // The member sees a connection only with its first bytes, and never one that was given up during a cut.
    carry(near, this.link(from, to), () => {
      if (far !== null || near.destroyed) return far;
      far = this.#track(connect({ host: "127.0.0.1", port, noDelay: true }));
      carry(far, this.link(to, from), () => near);
      return far;
    });
  }

  #track(socket: Socket): Socket {
    this.#sockets.add(socket);
    return socket.on("error", () => {}).on("close", () => this.#sockets.delete(socket));
  }
}

/** Passes the bytes of `source` across `link`, and then its end. */
function carry(source: Socket, link: Link, target: () => Socket | null): void {
  let last = Promise.resolve();
  let queuedBytes = 0;
  const onWritten = (bytes: number): void => {
    queuedBytes -= bytes;
    if (queuedBytes < WINDOW_BYTES) source.resume();
  };
  const pass = async (chunk: Buffer, sentAt: number): Promise<void> => {
    const step = link.kbitPerSecond < Infinity ? PACKET_BYTES : chunk.length;
    for (let at = 0; at < chunk.length; at += step) {
      const piece = chunk.subarray(at, at + step);
      await link.cross(piece.length, sentAt);
      target()?.write(piece, () => onWritten(piece.length));
    }
  };
  source.on("data", (chunk: Buffer) => {
    const sentAt = performance.now();
    link.onBytes(chunk, source);
    queuedBytes += chunk.length;
    if (queuedBytes >= WINDOW_BYTES) source.pause();
    last = last.then(() => pass(chunk, sentAt));
  });
  source.on("close", () => {
    const sentAt = performance.now();
    void last.then(() => link.cross(0, sentAt)).then(() => target()?.destroySoon());
  });
}

/** All members dial from the same address, so only the owner of the other end tells them apart. See proc_net(5). */
function dialerOf(socket: Socket, members: readonly Member[]): Member | undefined {
  const [local, remote] = [socket.remotePort, socket.localPort].map((port = 0) =>
    port.toString(16).toUpperCase().padStart(4, "0"),
  );
  const row = new RegExp(`:${local} \\w+:${remote} 01(?: +\\S+){5} +(\\d+)`);
  const name = `socket:[${row.exec(readFileSync("/proc/net/tcp", "latin1"))?.[1]}]`;
  return members.find(({ pid }) => {
    const folder = `/proc/${pid}/fd`;
    const descriptors = unlessGone(() => readdirSync(folder)) ?? [];
    return descriptors.some((fd) => unlessGone(() => readlinkSync(`${folder}/${fd}`)) === name);
  });
}

/** Processes end and descriptors close at any time. */
function unlessGone<T>(read: () => T): T | null {
  try {
    return read();
  } catch {
    return null;
  }
}
