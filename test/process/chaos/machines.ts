/**
 * Members as processes, each with an address and a disk of its own, on a network that only this process and its children see.
 */
import { execFileSync } from "node:child_process";
import { mkdirSync, rmSync, statfsSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Endpoint } from "../../support/history/client.ts";
import { Member } from "../../support/cluster.ts";

const NETWORK = "10.89.0";
const BRIDGE = "chaos";
const CLIENT_PORT = 2379;
const PEER_PORT = 2380;
const DISK_BYTES = 512 * 1024 * 1024;
const DISK_FAULTS = new URL("../../support/slow-disk-preload.ts", import.meta.url).href;
/** After the fault that caused it, a process gets this long to end. */
const EXCUSE_MS = 2_000;
/** What passes a slow link. Packets that wait longer than this in its queue are dropped. */
const SLOW_LINK = ["rate", "300kbit", "burst", "3000", "latency", "100ms"];

function ip(...words: string[]): void {
  execFileSync("ip", words, { stdio: ["ignore", "ignore", "pipe"] });
}

function tc(...words: string[]): void {
  execFileSync("tc", words, { stdio: ["ignore", "ignore", "pipe"] });
}

/** Needs a network namespace and a mount namespace of its own; see `round.ts`. */
export function createNetwork(): void {
  execFileSync("mount", ["-t", "tmpfs", "tmpfs", "/run"]);
  ip("link", "set", "lo", "up");
  ip("link", "add", BRIDGE, "type", "bridge");
  ip("addr", "add", `${NETWORK}.254/24`, "dev", BRIDGE);
  ip("link", "set", BRIDGE, "up");
}

export class Machine implements Endpoint {
  readonly name: string;
  readonly address: string;
  readonly port: number = CLIENT_PORT;
  readonly #folder: string;
  readonly #member: Member;
  /** Exits that nobody caused. */
  readonly unexpected: string[] = [];
  /** Faults during which the process may end by itself. */
  #excuses = 0;
  #isRemoved = false;

  constructor(number: number, folder: string, command: readonly string[]) {
    this.name = `m${number}`;
    this.address = `${NETWORK}.${number + 1}`;
    this.#folder = join(folder, this.name);
    const ports = [CLIENT_PORT, PEER_PORT].map((port) => `${this.address}:${port}`);
    const env = [
      "env",
      `NODE_OPTIONS=--import=${DISK_FAULTS}`,
      `SLOW_DISK_FILE=${this.#diskFault}`,
    ];
    const inside = ["ip", "netns", "exec", this.name, ...env, ...command];
    this.#member = new Member(this.name, folder, ports, inside);
    mkdirSync(this.#folder, { recursive: true });
    execFileSync("mount", ["-t", "tmpfs", "-o", `size=${DISK_BYTES}`, "tmpfs", this.#folder]);
    const cable = `${this.name}-cable`;
    ip("netns", "add", this.name);
    ip("link", "add", cable, "type", "veth", "peer", "name", "eth0", "netns", this.name);
    ip("link", "set", cable, "master", BRIDGE, "up");
    ip("-n", this.name, "link", "set", "lo", "up");
    ip("-n", this.name, "addr", "add", `${this.address}/24`, "dev", "eth0");
    ip("-n", this.name, "link", "set", "eth0", "up");
  }

  get peerUrl(): string {
    return this.#member.peerUrl;
  }

  get #diskFault(): string {
    return `${this.#folder}.fault`;
  }

  get isRunning(): boolean {
    return this.#member.running;
  }

  start(initialCluster: string): void {
    if (this.isRunning) return;
    const flags = [`--data-dir=${join(this.#folder, "data")}`, "--snapshot-count=1000"];
    this.#member.start(initialCluster, "new", flags);
    void this.#member.exited.then((exit) => {
      if (exit !== "SIGKILL" && this.#excuses === 0)
        this.unexpected.push(`${this.name} ended with ${exit}`);
    });
  }

  /** The process may end by itself until the returned function is called, and a moment longer. Then it is started again. */
  excuse(initialCluster: string): () => void {
    this.#excuses++;
    return () => {
      setTimeout(() => {
        this.#excuses--;
        if (!this.#isRemoved) this.start(initialCluster);
      }, EXCUSE_MS);
    };
  }

  /** Ends the process, and removes its disk. */
  remove(): void {
    this.#isRemoved = true;
    this.signal("SIGKILL");
    execFileSync("umount", ["--lazy", this.#folder]);
  }

  signal(name: NodeJS.Signals): void {
    this.#member.signal(name);
  }

  /** Drops all packets to `other`, or lets them pass again. */
  cut(other: { readonly address: string }, isCut: boolean): void {
    const route = ["-n", this.name, "route", isCut ? "replace" : "del", "blackhole"];
    try {
      ip(...route, `${other.address}/32`);
    } catch (error) {
      if (isCut) throw error; // Another fault has restored the link already.
    }
  }

  /** Lets little pass of what the member sends, or all again. */
  slowLink(isSlow: boolean): void {
    const queue = ["-n", this.name, "qdisc", isSlow ? "replace" : "del", "dev", "eth0", "root"];
    try {
      tc(...queue, ...(isSlow ? ["tbf", ...SLOW_LINK] : []));
    } catch (error) {
      if (isSlow) throw error; // Another fault has ended this one already.
    }
  }

  /** Each write of the log takes longer by so many milliseconds, or fails; null ends that. */
  harmDisk(order: number | "EIO" | null): void {
    if (order === null) rmSync(this.#diskFault, { force: true });
    else writeFileSync(this.#diskFault, String(order));
  }

  /** Leaves no space on the disk, or frees it. */
  fill(isFull: boolean): void {
    const filler = join(this.#folder, "filler");
    if (!isFull) {
      rmSync(filler, { force: true });
      return;
    }
    const { bavail, bsize } = statfsSync(this.#folder);
    try {
      writeFileSync(filler, Buffer.alloc(bavail * bsize));
    } catch {
      // The member has used some of it meanwhile, so the disk is full all the same.
    }
  }
}
