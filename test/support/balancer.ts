/**
 * One address for all members, as a Kubernetes Service gives. Readiness steers only new connections. The probe is the one that
 * the operator gives to its pods.
 */
import { once } from "node:events";
import { connect, createServer, type Socket } from "node:net";
import { Prng } from "../../src/base/prng.ts";
import type { Member } from "./cluster.ts";
import { SEED } from "./seed.ts";

const PROBE_MS = 2_000;
const FAILURES_MAX = 3;

export class Balancer implements Disposable {
  readonly #members: readonly Member[];
  readonly #failures = new Map<Member, number>();
  readonly #sockets = new Set<Socket>();
  readonly #random = new Prng(SEED);
  readonly #server = createServer({ noDelay: true }, (socket) => this.#accept(socket));
  readonly #timer: NodeJS.Timeout;
  /** The member of each connection so far. The first connections go to the members in their order, and later ones at random. */
  readonly choices: Member[] = [];

  static async start(members: readonly Member[], path = "/ready"): Promise<Balancer> {
    const balancer = new Balancer(members, path);
    await once(balancer.#server.listen(0, "127.0.0.1"), "listening");
    return balancer;
  }

  private constructor(members: readonly Member[], path: string) {
    this.#members = members;
    const probe = async (member: Member): Promise<void> => {
      const signal = AbortSignal.timeout(PROBE_MS);
      const response = await fetch(member.clientUrl + path, { signal }).catch(() => null);
      await response?.text().catch(() => {});
      this.#failures.set(member, response?.ok ? 0 : (this.#failures.get(member) ?? 0) + 1);
    };
    this.#timer = setInterval(() => members.forEach((member) => void probe(member)), PROBE_MS);
  }

  get endpoint(): string {
    return `127.0.0.1:${(this.#server.address() as { port: number }).port}`;
  }

  has(member: Member): boolean {
    return (this.#failures.get(member) ?? 0) < FAILURES_MAX;
  }

  [Symbol.dispose](): void {
    clearInterval(this.#timer);
    this.#server.close();
    for (const socket of this.#sockets) socket.destroy();
  }

  #accept(near: Socket): void {
    const ready = this.#members.filter((member) => this.has(member));
    const member =
      this.#members[this.choices.length] ?? ready[Math.floor(this.#random.next() * ready.length)];
    if (member === undefined) return void near.destroy();
    this.choices.push(member);
    const port = Number(new URL(member.clientUrl).port);
    const far = connect({ host: "127.0.0.1", port, noDelay: true });
    for (const [from, to] of [
      [near, far],
      [far, near],
    ] as const) {
      this.#sockets.add(from);
      from.on("error", () => to.destroy()).on("close", () => this.#sockets.delete(from));
      from.pipe(to);
    }
  }
}
