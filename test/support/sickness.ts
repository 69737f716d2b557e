/** Clusters of Quorate or etcd whose members can fall sick and recover while they run. Needs Linux 5.19 and `cc`, no root. */
import { closeSync, openSync, readFileSync, writeFileSync, writeSync } from "node:fs";
import { join } from "node:path";
import { Cluster, type ClusterOptions, freePorts, type Member } from "./cluster.ts";
import { type Link, PeerProxy } from "./peer-proxy.ts";
import { succeed } from "./tools.ts";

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

/** A fault that has begun. */
export interface Bout {
  /** How many calls, packets or time slices of the member it has held up so far. 0 means that it has had no effect. */
  hits(): number;
  /** Also releases what is being held. */
  end(): void;
}

/** The positions of the two `struct delay` of slow-disk.c, each of two doubles. */
const DELAY_AT = { writes: 0, reads: 16 };
const DELAYS_BYTES = 32;

/** Returns the path of the program. */
export async function buildSlowDisk(folder: string): Promise<string> {
  const program = join(folder, "slow-disk");
  await succeed(["cc", "-O2", "-o", program, join(import.meta.dirname, "../bench/slow-disk.c")]);
  return program;
}

/** Peer traffic passes through this process, so its event loop must not be blocked. Members cannot be added. */
export class Sickness {
  readonly cluster: Cluster;
  /** Where each member listens for its peers, behind the proxy. */
  readonly peerAddresses = new Map<Member, string>();
  readonly #proxy: PeerProxy;
  readonly #ends = new Set<() => void>();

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
        for (const end of sickness.#ends) end();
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
      writeFileSync(delaysFile(member), Buffer.alloc(DELAYS_BYTES));
      member.command = [slowDisk, "0", ...member.command];
      cluster.restart(member);
    }
    await cluster.awaitHealthy();
  }

  /** Faults of different kinds add up. Two of one kind on the same disk or link do not: the last change holds. */
  begin(member: Member, fault: Fault): Bout {
    const bout = this.#boutOf(member, fault);
    const end = (): void => {
      if (this.#ends.delete(end)) bout.end();
    };
    this.#ends.add(end);
    return { ...bout, end };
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

  #boutOf(member: Member, fault: Fault): Bout {
    const peers = this.cluster.members.filter((peer) => peer !== member);
    const linksTo = (others: readonly Member[], only?: "in" | "out"): Link[] => [
      ...(only === "in" ? [] : others.map((peer) => this.#proxy.link(member, peer))),
      ...(only === "out" ? [] : others.map((peer) => this.#proxy.link(peer, member))),
    ];
    switch (fault.kind) {
      case "writes":
      case "reads":
        return slowDown(delaysFile(member), DELAY_AT[fault.kind], fault.ms);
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

function delaysFile(member: Member): string {
  return `${member.dataDir}.delays`;
}

function slowDown(file: string, at: number, ms: number): Bout {
  const set = (value: number): void => {
    const fd = openSync(file, "r+");
    writeSync(fd, Float64Array.of(value), 0, 8, at);
    closeSync(fd);
  };
  const before = readFileSync(file).readDoubleLE(at + 8);
  set(ms);
  return { hits: () => readFileSync(file).readDoubleLE(at + 8) - before, end: () => set(0) };
}

function change<K extends "delayMs" | "kbitPerSecond" | "isCut" | "packetBytesMax">(
  links: readonly Link[],
  field: K,
  sick: Link[K],
  healthy: Link[K],
): Bout {
  const held = (): number => links.reduce((sum, link) => sum + link.held, 0);
  const before = held();
  for (const link of links) link[field] = sick;
  return {
    hits: () => held() - before,
    end: () => links.forEach((link) => (link[field] = healthy)),
  };
}

function starve(member: Member, runsMs: number, everyMs: number): Bout {
  let hits = 0;
  let timer: NodeJS.Timeout;
  const stop = (): void => {
    member.signal("SIGSTOP");
    timer = setTimeout(resume, everyMs - runsMs);
  };
  const resume = (): void => {
    if (member.running && /\) T /.test(readFileSync(`/proc/${member.pid}/stat`, "latin1"))) hits++;
    member.signal("SIGCONT");
    timer = setTimeout(stop, runsMs);
  };
  stop();
  return {
    hits: () => hits,
    end() {
      clearTimeout(timer);
      member.signal("SIGCONT");
    },
  };
}
