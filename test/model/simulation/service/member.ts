/** One simulated member: the shipped program on a machine, with what an administrator does to it. */
import { Violation } from "../../../support/history/violation.ts";
import type { Endpoint } from "../../../support/history/client.ts";
import type { Directory } from "../machines/disk.ts";
import { Machine } from "../machines/machine.ts";
import type * as MemberMain from "../machines/parts/main.ts";
import type { ProcessOwner } from "../machines/process.ts";
import type { Program } from "../machines/program.ts";
import type { World } from "../machines/world.ts";
import { EndpointPast } from "./endpoint-past.ts";
import { MemberPast } from "./member-past.ts";

export type MemberProgram = Program<typeof MemberMain>;

const CLIENT_PORT = 2379;
const PEER_PORT = 2380;
const DATA_DIR = "/data";
/** After this time a supervisor starts a process again that has ended by itself. */
const SUPERVISOR_MS = 1_000;

const SNAPSHOT_FILE = "/snapshot.db";
const JWT_KEY_FILE = "/jwt.key";
/** With it, tokens are signed and name the revision of the users. */
export const JWT_FLAG: string = `--auth-token=jwt,sign-method=HS256,priv-key=${JWT_KEY_FILE},ttl=10h`;

/** The last line of a member that must not start from its disk. It has to name the way out. */
const REFUSAL = /(?=.*(?:cannot start|the process ends)).*(?:'member add'|add a new one)/;
const DAMAGED_VALUES = /\.values(\.draft)? is damaged|missing from the value files/;

/** What a member logs when it learns that a majority has other data. */
export const OUTVOTED_LINE: RegExp =
  /this member's (?:data|history) differs from that of the majority/;
export const HEALTHY_STAYS = "no member with the right data is outvoted";

export type Log = (line: string) => void;

export class Member implements ProcessOwner, Endpoint {
  readonly port: number = CLIENT_PORT;
  readonly name: string;
  readonly machine: Machine;
  readonly past: MemberPast = new MemberPast();
  /** Each process has its own. */
  endpoint: EndpointPast;
  /** What its clients have seen, for the statistics. */
  readonly counts: Map<string, number> = new Map();
  snapshotsInstalled = 0;
  /** Called when a process of the member begins. */
  onStart: () => void = () => {};
  /** Called with each line of its log. */
  onLine: (line: string) => void = () => {};
  /** Only a scenario that makes data wrong sets this, and then checks the verdicts itself. */
  mayBeOutvoted = false;
  #program: MemberProgram;
  /** The program from the next start on; null for the same one. */
  #next: MemberProgram | null;
  /** The process was asked to end, and starts again then. */
  #isRestarting = false;
  /** A member that was asked to stop does not wait for space on a full disk. */
  #stopsOnFullDisk = false;
  isUpgraded = false;
  /** Null if it never runs the last release. */
  #release: { readonly program: MemberProgram; readonly mayExit: boolean } | null = null;
  #flags: readonly string[];
  readonly #log: Log;
  /** The member has left the cluster, and does not start again. */
  hasLeft = false;
  hasFailingDisk = false;
  /** The administrator has made a mistake with its disk. */
  mayBeRefused = false;
  /** The line with which it was refused last; null if there is none. */
  refusal: string | null = null;
  /** It may fail to rebuild itself, if the disk is full. Its supervisor tries again. */
  #isDamaged = false;
  args: readonly string[] = [];
  #initial: { readonly initialCluster: string; readonly state: "new" | "existing" } | null = null;

  constructor(
    world: World,
    number: number,
    program: MemberProgram,
    parts: {
      readonly flags: readonly string[];
      readonly log: Log;
      /** What it runs before its first restart; null for `program`. */
      readonly before: MemberProgram | null;
    },
  ) {
    this.name = `m${number}`;
    this.endpoint = this.#newEndpoint();
    this.machine = new Machine(world, `10.0.0.${number + 1}`);
    this.#program = parts.before ?? program;
    this.#next = parts.before === null ? null : program;
    this.#flags = parts.flags;
    this.#log = parts.log;
    this.machine.process = this;
    this.machine.disk.install(
      JWT_KEY_FILE,
      Buffer.from("the same secret for all members of a run"),
    );
  }

  get address(): string {
    return this.machine.address;
  }

  get peerUrl(): string {
    return `http://${this.machine.address}:${PEER_PORT}`;
  }

  get hasJoined(): boolean {
    return this.#initial !== null;
  }

  get hasRunRelease(): boolean {
    return this.#release !== null;
  }

  /** Begins with the last release, and changes between the two at each shutdown. That release `mayExit` after a mistake. */
  useRelease(program: MemberProgram, mayExit: boolean): void {
    this.#release = { program, mayExit };
    [this.#program, this.#next] = [program, this.#program];
    this.past.isBinding = false;
  }

  /** Sets the members with which it starts for the first time. */
  join(initialCluster: string, state: "new" | "existing"): void {
    this.#initial = { initialCluster, state };
    this.start();
  }

  get dataDirectory(): Directory {
    return this.machine.disk.directory(DATA_DIR, "copy");
  }

  /** Ends the process, and mounts another data directory. Returns the one before; null if there was none. */
  swapDataDirectory(directory: Directory): Directory | null {
    this.#log(`${this.name} gets another data directory`);
    this.past.isBinding = false;
    this.machine.end(true);
    const before = this.machine.disk.find(DATA_DIR) as Directory | null;
    this.machine.disk.root.entries.set(DATA_DIR.slice(1), directory);
    return before;
  }

  /** From its next start on. */
  addFlags(...flags: readonly string[]): void {
    this.#flags = [...this.#flags, ...flags];
  }

  /** Does nothing if the process runs already. */
  start(): void {
    if (this.machine.isRunning || this.hasLeft || this.#initial === null) return;
    const { initialCluster, state } = this.#initial;
    const client = `http://${this.machine.address}:${CLIENT_PORT}`;
    const flags = [
      `--name=${this.name}`,
      `--data-dir=${DATA_DIR}`,
      `--listen-client-urls=${client}`,
      `--advertise-client-urls=${client}`,
      `--listen-peer-urls=${this.peerUrl}`,
      `--initial-advertise-peer-urls=${this.peerUrl}`,
      `--initial-cluster=${initialCluster}`,
      `--initial-cluster-state=${state}`,
      ...this.#flags,
    ];
    this.#begin(flags);
  }

  /**
   * Starts as a member of a new cluster, by default the only one, with the data of a snapshot. `file` is its content, or its
   * path on this machine. Resolves with their revision.
   */
  async restore(
    file: Uint8Array | string,
    {
      initialCluster = `${this.name}=${this.peerUrl}`,
      more = [],
    }: { readonly initialCluster?: string; readonly more?: readonly string[] } = {},
  ): Promise<number> {
    const { machine } = this;
    if (typeof file !== "string") machine.disk.install(SNAPSHOT_FILE, file);
    const args = [
      typeof file === "string" ? file : SNAPSHOT_FILE,
      `--data-dir=${DATA_DIR}`,
      `--name=${this.name}`,
      `--initial-cluster=${initialCluster}`,
      `--initial-advertise-peer-urls=${this.peerUrl}`,
      "--write-out=json",
      // The checks compare revisions with those of the history. The last release keeps them without a flag.
      ...(this.#release?.program === this.#program ? [] : ["--keep-revision"]),
      ...more,
    ];
    const { promise, resolve, reject } = Promise.withResolvers<string>();
    machine.begin(() => {
      this.#program.load().restoreSnapshot(args).then(resolve, reject);
    });
    const { revision } = JSON.parse(await promise) as { readonly revision: number };
    machine.end(true);
    this.join(initialCluster, "new");
    return revision;
  }

  /** As an administrator does, who may have installed another release. */
  restart(): void {
    if (!this.machine.isRunning || this.hasLeft) return;
    this.#isRestarting = true;
    this.machine.signal("SIGTERM");
  }

  #begin(flags: readonly string[]): void {
    this.#isRestarting = this.#stopsOnFullDisk = false;
    this.args = flags;
    if (this.#release?.program === this.#program) this.#log(`${this.name} runs the last release`);
    this.endpoint.end();
    this.endpoint = this.#newEndpoint();
    this.onStart();
    this.machine.begin(() => {
      const { main } = this.#program.load();
      main(flags).catch((error: unknown) => this.machine.onThrown(error));
    });
  }

  #newEndpoint(): EndpointPast {
    const { counts, name } = this;
    return new EndpointPast(name, (event) => counts.set(event, (counts.get(event) ?? 0) + 1));
  }

  /** Ends the process at once, with the power of its machine or without. */
  kill(hasPower: boolean): void {
    this.#log(`${this.name} ${hasPower ? "is killed" : "loses its power"}`);
    this.machine.end(hasPower);
  }

  /** Changes a bit or a sector of the log, and ends the process, which then has to notice it. */
  damageLog(kind: "bit" | "sector"): void {
    this.#log(`${this.name} has a damaged log`);
    this.past.isBinding = false;
    this.#isDamaged = true;
    this.machine.disk.damage(/^\/data\/member\/wal\//, kind);
    this.kill(true);
  }

  /** The same in a value file, while the process goes on. */
  damageValues(kind: "bit" | "sector"): void {
    this.#log(`${this.name} has a damaged value file`);
    this.#isDamaged = true;
    this.machine.disk.damage(/\.values$/, kind);
  }

  /** Ends the process, and deletes its stores. */
  loseStore(): void {
    this.machine.end(true);
    const { entries } = this.machine.disk.directory(`${DATA_DIR}/member`, "list");
    for (const name of entries.keys()) if (name.startsWith("store.")) entries.delete(name);
  }

  /** Its data may be lost, or differ from that of the others. */
  expectRebuild(): void {
    this.#isDamaged = true;
  }

  /** The administrator ends the process of a member that was removed. */
  leave(): void {
    this.hasLeft = true;
    this.machine.end(true);
  }

  onServing(id: bigint, knowsLeader: () => boolean): void {
    this.endpoint.onServing(id, knowsLeader);
  }

  onEvent(): void {
    this.endpoint.sampleLeader();
  }

  onLog(line: string): void {
    if (line.includes("installed snapshot from peer")) this.snapshotsInstalled++;
    const [, id] = /^runs as member (\d+)$/.exec(line) ?? [];
    if (id !== undefined) this.past.memberId = BigInt(id);
    if ((this.mayBeRefused || this.#mayExit) && REFUSAL.test(line)) this.refusal = line;
    this.#stopsOnFullDisk ||= this.#isRestarting && /fatal error.*ENOSPC/.test(line);
    this.#log(`${this.name} ${line}`);
    this.onLine(line);
    if (OUTVOTED_LINE.test(line) && !this.mayBeOutvoted)
      this.machine.world.fail(new Violation(`${HEALTHY_STAYS}: ${this.name} ${line}`));
    // Its repair would hide the loss from all clients.
    if (!this.#isDamaged && DAMAGED_VALUES.test(line))
      this.machine.world.fail(new Violation(`no crash damages a value file: ${this.name} ${line}`));
  }

  /** A member that was removed ends with 0, like one that was asked to end. */
  onExit(code: number): void {
    this.#log(`${this.name} ends with code ${code}`);
    const mayFail = this.#mayExit || this.hasFailingDisk || this.#isDamaged || !this.#hasLog();
    if (code !== 0 && !mayFail && !this.#stopsOnFullDisk && this.refusal === null) {
      const text = `a process ends by itself only if its disk fails: ${this.name}, code ${code}`;
      // The program may catch what is thrown here.
      this.machine.world.fail(new Violation(text));
    }
    if (code === 0 && this.#isRestarting) {
      this.machine.end(true);
      if (this.#next !== null) {
        [this.#program, this.#next] = [this.#next, this.hasRunRelease ? this.#program : null];
        this.isUpgraded = true;
      }
      this.start();
      return;
    }
    if (code === 0) {
      this.leave();
      return;
    }
    this.machine.end(true);
    this.machine.world.schedule.after(SUPERVISOR_MS, () => this.start());
  }

  get #mayExit(): boolean {
    return this.#release?.program === this.#program && this.#release.mayExit;
  }

  /** Until it has one, a full disk ends it. Later it serves reads then. */
  #hasLog(): boolean {
    const folder = this.machine.disk.find(`${DATA_DIR}/member/wal`);
    return (
      folder?.kind === "directory" && folder.entries.keys().some((name) => name.endsWith(".wal"))
    );
  }

  onRestart(args: readonly string[]): void {
    this.#log(`${this.name} restarts itself`);
    this.machine.end(true);
    this.#begin(args);
  }
}
