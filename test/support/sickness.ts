/** Clusters of Quorate or etcd whose members can fall sick and recover while they run. Needs Linux 5.19 and `cc`, no root. */
import { Cluster, type ClusterOptions, freePorts, type Member } from "./cluster.ts";
import {
  boutOf,
  buildSlowDisk,
  type CountedBout,
  slowDown,
  starve,
  useSlowDisk,
} from "./faults.ts";
import { type Link, PeerProxy } from "./peer-proxy.ts";

export type Fault =
  /** Each durable write, or each `pread` and `stat` in the data directory, takes `ms` longer. `Infinity` is a stall. */
  | { readonly kind: "writes" | "reads"; readonly ms: number }
  /** Peer traffic is `ms` late each way. */
  | { readonly kind: "late"; readonly ms: number }
  /** The link to each peer, or only to `peer`, carries this much each way. */
  | { readonly kind: "thin"; readonly kbitPerSecond: number; readonly peer?: Member }
  /** Peer traffic stops silently: `only` what the member receives or sends, and only that with `peer`. */
  | { readonly kind: "cut"; readonly only?: "in" | "out"; readonly peer?: Member }
  /** The links drop each packet of more than `bytes`. */
  | { readonly kind: "narrow"; readonly bytes: number }
  /** The process runs for `runsMs` in every `everyMs`. */
  | { readonly kind: "starved"; readonly runsMs: number; readonly everyMs: number };

export { buildSlowDisk };

/** Peer traffic passes through this process, so its event loop must not be blocked. Members cannot be added. */
export class Sickness {
  readonly cluster: Cluster;
  /** Where each member listens for its peers, behind the proxy. */
  readonly peerAddresses = new Map<Member, string>();
  readonly #proxy: PeerProxy;
  readonly #bouts = new DisposableStack();

  /** Starts a healthy cluster, and stops it after `body`. Keeps data and logs if `body` throws. */
  static async use(
    options: ClusterOptions,
    body: (sickness: Sickness, cluster: Cluster) => Promise<void>,
  ): Promise<void> {
    const ports = await freePorts(options.members);
    const scheme = options.tls === undefined ? "http" : "https";
    const flagsOf = (at: number): string[] => [
      `--listen-peer-urls=${scheme}://127.0.0.1:${ports[at]}`,
      ...(options.flagsOf?.(at) ?? []),
    ];
    const sickness = new Sickness(await Cluster.prepare({ ...options, flagsOf }));
    await sickness.cluster.use(async (cluster) => {
      try {
        await sickness.#start(ports);
        await body(sickness, cluster);
      } finally {
        sickness.#bouts.dispose();
        sickness.#proxy.close();
      }
    });
  }

  private constructor(cluster: Cluster) {
    this.cluster = cluster;
    this.#proxy = new PeerProxy(cluster.members);
  }

  async #start(ports: readonly number[]): Promise<void> {
    const { cluster } = this;
    const slowDisk = await buildSlowDisk(cluster.folder);
    for (const [at, port] of ports.entries()) {
      const member = cluster.member(at);
      await this.#proxy.listen(member, port);
      this.peerAddresses.set(member, `127.0.0.1:${port}`);
      useSlowDisk(member, slowDisk);
      cluster.restart(member);
    }
    await cluster.awaitHealthy();
  }

  /** Faults of different kinds add up. Two of one kind on the same disk or link do not: the last change holds. */
  begin(member: Member, fault: Fault): CountedBout {
    return this.#bouts.use(this.#boutOf(member, fault));
  }

  /** Returns a function that tells what the member has sent to its peers from now on. */
  record(member: Member): () => Buffer {
    const sent: Buffer[] = [];
    for (const peer of this.cluster.members)
      this.#proxy.link(member, peer).onBytes = (bytes) => sent.push(bytes);
    return () => Buffer.concat(sent);
  }

  /** Changes the last bit of `text`, the next time that `from` sends it to any peer. Returns whether that has happened. */
  flipOnce(from: Member, text: string): () => boolean {
    let isFlipped = false;
    for (const peer of this.cluster.members)
      this.#proxy.link(from, peer).onBytes = (bytes) => {
        const at = isFlipped ? -1 : bytes.indexOf(text);
        if (at < 0) return;
        isFlipped = true;
        const last = at + text.length - 1;
        bytes.writeUInt8(bytes.readUInt8(last) ^ 1, last);
      };
    return () => isFlipped;
  }

  #boutOf(member: Member, fault: Fault): CountedBout {
    const peers = this.cluster.members.filter((peer) => peer !== member);
    const linksTo = (others: readonly Member[], only?: "in" | "out"): Link[] => [
      ...(only === "in" ? [] : others.map((peer) => this.#proxy.link(member, peer))),
      ...(only === "out" ? [] : others.map((peer) => this.#proxy.link(peer, member))),
    ];
    switch (fault.kind) {
      case "writes":
      case "reads":
        return slowDown(member, fault.kind, fault.ms);
      case "late":
        return change(linksTo(peers), "delayMs", fault.ms, 0);
      case "thin":
        return change(
          linksTo(fault.peer ? [fault.peer] : peers),
          "kbitPerSecond",
          fault.kbitPerSecond,
          Infinity,
        );
      case "cut":
        return change(linksTo(fault.peer ? [fault.peer] : peers, fault.only), "isCut", true, false);
      case "narrow":
        return change(linksTo(peers), "packetBytesMax", fault.bytes, Infinity);
      case "starved":
        return starve(member, fault.runsMs, fault.everyMs);
    }
  }
}

function change<K extends "delayMs" | "kbitPerSecond" | "isCut" | "packetBytesMax">(
  links: readonly Link[],
  field: K,
  sick: Link[K],
  healthy: Link[K],
): CountedBout {
  const held = (): number => links.reduce((sum, link) => sum + link.held, 0);
  const before = held();
  for (const link of links) link[field] = sick;
  const end = (): void => links.forEach((link) => (link[field] = healthy));
  return { ...boutOf(end), hits: () => held() - before };
}
