/**
 * The network between simulated machines. It carries pipes, which are ordered and complete like TCP connections: what is sent
 * while a link is cut arrives after it is restored.
 */
import type { Prng } from "../../../../src/base/prng.ts";
import type { Schedule } from "../clock.ts";
import { exponential } from "../../../support/random.ts";

/** One end of a pipe. */
export interface PipeEnd {
  readonly remote: string;
  send(payload: unknown): void;
  /** Sends a last payload and closes, in one packet. */
  finish(payload: unknown): void;
  /** The other end learns of it after everything that was sent before. */
  close(): void;
}

export interface PipeUser {
  onReceive(payload: unknown): void;
  /** Called once, when the other end has closed or was lost. */
  onClose(): void;
}

export type Accept = (end: PipeEnd) => PipeUser;

/** A machine as the network sees it. */
export interface Host {
  readonly address: string;
  /** Binds callbacks to the process that runs now. They do nothing once it has ended, also if another one runs by then. */
  bind(): Bind;
}

export type Bind = (act: () => void) => () => void;

export interface Conditions {
  /** Milliseconds from one machine to another: a fixed part and the mean of a random one. */
  readonly delayLeast: number;
  readonly delayMean: number;
}

/** A network in good order. */
export const FAST: Conditions = { delayLeast: 0.1, delayMean: 0.2 };

interface Side {
  readonly address: string;
  /** Null until the first packet has arrived there. */
  host: Host | null;
  user: PipeUser | null;
  /** Time of the last planned arrival here. */
  arrivesAt: number;
  isOpen: boolean;
  /** Binds a callback to the process that has opened this side. */
  run: Bind;
}

interface Listener {
  readonly host: Host;
  readonly accept: Accept;
}

interface Packet {
  readonly link: string;
  readonly sentAt: number;
  readonly delay: number;
  /** A side that still waits for an earlier packet gets its part later than others. */
  arrivesAt: number;
  /** What happens at that time. */
  acts: (() => void)[];
}

/** How long a machine that cannot be reached is tried. */
const CONNECT_MS_MAX = 3_000;

export class Network {
  conditions: Conditions = FAST;
  /** How long clients take to read one message of a stream. */
  readMs = 0;
  readonly #schedule: Schedule;
  readonly #random: Prng;
  readonly #listeners = new Map<string, Listener>();
  readonly #pipes = new Set<readonly [Side, Side]>();
  /** `from>to` of links that carry nothing. */
  readonly #cut = new Set<string>();
  /** `from>to` of links on which new pipes are refused. */
  readonly #refused = new Set<string>();
  /** Milliseconds that a link, by `from>to`, takes longer than the others. */
  readonly #late = new Map<string, number>();
  /** What waits for a cut link, in order. */
  #waiting: { readonly link: string; readonly act: () => void }[] = [];

  /** The newest packet. What else is sent at the same time over the same link belongs to it. */
  #packet: Packet = { link: "", sentAt: 0, delay: 0, arrivesAt: 0, acts: [] };

  constructor(schedule: Schedule, random: Prng) {
    this.#schedule = schedule;
    this.#random = random;
  }

  /** Returns false if the address is in use. */
  listen(host: Host, port: number, accept: Accept): boolean {
    const name = `${host.address}:${port}`;
    if (this.#listeners.has(name)) return false;
    this.#listeners.set(name, { host, accept });
    return true;
  }

  unlisten(host: Host, port: number): void {
    this.#listeners.delete(`${host.address}:${port}`);
  }

  /** Calls back with the near end of a new pipe, or with null if nobody listens there or the machine cannot be reached. */
  connect(
    from: Host,
    address: string,
    port: number,
    onResult: (end: PipeEnd | null) => PipeUser | null,
  ): void {
    const near = this.#side(from);
    let isSettled = false;
    const settle = (end: PipeEnd | null): PipeUser | null => {
      if (isSettled) return null;
      isSettled = true;
      return onResult(end);
    };
    const refused = near.run(() => settle(null));
    this.#schedule.after(CONNECT_MS_MAX, refused);
    this.#carry(from.address, address, near, () => {
      const listener = this.#listenerFor(from, address, port);
      if (listener === undefined) {
        this.#carry(address, from.address, near, refused);
        return;
      }
      const { host, accept } = listener;
      const far = this.#side(host);
      const pipe = [near, far] as const;
      this.#pipes.add(pipe);
      far.run(() => (far.user = accept(this.#end(pipe, far, near))))();
      const established = near.run(() => {
        near.user = settle(this.#end(pipe, near, far));
        if (near.user === null) this.#close(pipe, near, far);
        else if (!near.isOpen) near.user.onClose(); // broken meanwhile
      });
      this.#carry(address, from.address, near, established);
    });
  }

  /**
   * Opens a pipe whose first packet carries a payload already. Calls `onRefused` instead of `user` if nobody listens there. A
   * packet to a machine that cannot be reached waits.
   */
  open(
    from: Host,
    to: { readonly address: string; readonly port: number },
    first: unknown,
    user: PipeUser,
    onRefused: () => void,
  ): PipeEnd {
    const near = this.#side(from);
    near.user = user;
    const far: Side = {
      address: to.address,
      host: null,
      user: null,
      arrivesAt: 0,
      isOpen: true,
      run: () => () => {},
    };
    const pipe = [near, far] as const;
    this.#pipes.add(pipe);
    this.#carry(from.address, to.address, far, () => {
      if (!far.isOpen) return; // broken meanwhile
      const listener = this.#listenerFor(from, to.address, to.port);
      if (listener === undefined) {
        this.#pipes.delete(pipe);
        this.#carry(to.address, from.address, near, near.run(onRefused));
        return;
      }
      const { host, accept } = listener;
      far.host = host;
      far.run = host.bind();
      far.run(() => {
        far.user = accept(this.#end(pipe, far, near));
        far.user.onReceive(first);
      })();
    });
    return this.#end(pipe, near, far);
  }

  /** Stops everything from one machine to the other, or lets it pass again. */
  cut(from: string, to: string, isCut: boolean): void {
    const link = `${from}>${to}`;
    if (isCut) {
      this.#cut.add(link);
      return;
    }
    this.#cut.delete(link);
    const arriving = this.#waiting.filter((each) => each.link === link);
    this.#waiting = this.#waiting.filter((each) => each.link !== link);
    for (const { act } of arriving) act();
  }

  /** Refuses new pipes from one machine to the other as if nobody listened there, like a proxy that is down, or ends that. */
  refuse(from: string, to: string, isRefused: boolean): void {
    if (isRefused) this.#refused.add(`${from}>${to}`);
    else this.#refused.delete(`${from}>${to}`);
  }

  delay(from: string, to: string, lateMs: number): void {
    this.#late.set(`${from}>${to}`, lateMs);
  }

  healAll(): void {
    this.#late.clear();
    this.#refused.clear();
    for (const link of this.#cut) {
      const [from = "", to = ""] = link.split(">");
      this.cut(from, to, false);
    }
  }

  /** The process of a machine has ended. The kernel closes its pipes, unless the machine has lost its power as well. */
  onProcessEnd(host: Host, hasPower: boolean): void {
    for (const [name, listener] of this.#listeners)
      if (listener.host === host) this.#listeners.delete(name);
    for (const pipe of this.#pipes) {
      for (const [side, other] of [pipe, [pipe[1], pipe[0]] as const]) {
        if (side.host !== host || !side.isOpen) continue;
        if (hasPower) this.#close(pipe, side, other);
        else side.isOpen = false;
        side.user = null;
      }
    }
  }

  /** Breaks all pipes between two addresses, like a firewall that forgets them. What is on its way is lost. */
  breakPipes(a: string, b: string): number {
    const broken = [...this.#pipes].filter((pipe) => {
      const ends = pipe.map(({ address }) => address);
      return a !== b && ends.includes(a) && ends.includes(b);
    });
    for (const pipe of broken) {
      this.#pipes.delete(pipe);
      for (const side of pipe) {
        if (!side.isOpen) continue;
        side.isOpen = false;
        this.#schedule.after(
          0,
          side.run(() => side.user?.onClose()),
        );
      }
    }
    return broken.length;
  }

  /** A machine has power again. It does not know the pipes from before, and says so when it is asked. */
  onPowerReturn(host: Host): void {
    for (const pipe of this.#pipes) {
      const [a, b] = pipe;
      if (a.host === host && !a.isOpen) this.#tellClosed(pipe, a, b);
      else if (b.host === host && !b.isOpen) this.#tellClosed(pipe, b, a);
    }
  }

  #listenerFor(from: Host, address: string, port: number): Listener | undefined {
    if (this.#refused.has(`${from.address}>${address}`)) return undefined;
    return this.#listeners.get(`${address}:${port}`);
  }

  #side(host: Host): Side {
    const { address } = host;
    return { address, host, user: null, arrivesAt: 0, isOpen: true, run: host.bind() };
  }

  #end(pipe: readonly [Side, Side], near: Side, far: Side): PipeEnd {
    const send = (receive: () => void): void => {
      if (near.isOpen) this.#carry(near.address, far.address, far, () => far.run(receive)());
    };
    return {
      remote: far.address,
      send: (payload) =>
        send(() => {
          if (far.isOpen) far.user?.onReceive(payload);
        }),
      finish: (payload) => {
        send(() => {
          if (!far.isOpen) return;
          far.isOpen = false;
          this.#pipes.delete(pipe);
          far.user?.onReceive(payload);
          far.user?.onClose();
        });
        near.isOpen = false;
      },
      close: () => this.#close(pipe, near, far),
    };
  }

  #close(pipe: readonly [Side, Side], near: Side, far: Side): void {
    if (!near.isOpen) return;
    near.isOpen = false;
    this.#tellClosed(pipe, near, far);
  }

  #tellClosed(pipe: readonly [Side, Side], near: Side, far: Side): void {
    if (!far.isOpen) {
      this.#pipes.delete(pipe);
      return;
    }
    const onClose = (): void => {
      if (!far.isOpen) return;
      far.isOpen = false;
      this.#pipes.delete(pipe);
      far.user?.onClose();
    };
    this.#carry(near.address, far.address, far, () => far.run(onClose)());
  }

  /** Runs `act` when a packet from one machine has reached the other, after everything that was carried to `side` before. */
  #carry(from: string, to: string, side: Side, act: () => void): void {
    const link = `${from}>${to}`;
    const send = (): void => {
      const now = this.#schedule.now();
      if (this.#packet.link !== link || this.#packet.sentAt !== now) {
        this.#packet = {
          link,
          sentAt: now,
          delay: this.#delay(from === to) + (this.#late.get(link) ?? 0),
          arrivesAt: 0,
          acts: [],
        };
      }
      const packet = this.#packet;
      side.arrivesAt = Math.max(side.arrivesAt, now + packet.delay);
      if (packet.arrivesAt === side.arrivesAt) {
        packet.acts.push(act);
        return;
      }
      const acts = [act];
      packet.arrivesAt = side.arrivesAt;
      packet.acts = acts;
      this.#schedule.after(side.arrivesAt - now, () => {
        for (const each of acts) each();
      });
    };
    if (this.#cut.has(link)) this.#waiting.push({ link, act: send });
    else send();
  }

  #delay(isLocal: boolean): number {
    const { delayLeast, delayMean } = this.conditions;
    return isLocal ? 0.02 : delayLeast + exponential(this.#random, delayMean);
  }
}
