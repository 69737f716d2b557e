/** Starts clusters of Quorate or etcd as processes, in new directories and on free loopback ports. */
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { closeSync, mkdtempSync, openSync, readFileSync, rmSync } from "node:fs";
import { type AddressInfo, type Server, connect, createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { withoutScheme } from "../../src/base/urls.ts";
import { IS_TIMED } from "./timings.ts";
import type { Pki } from "./tls.ts";
import { tool, until } from "./tools.ts";

export type Product = "etcd" | "quorate";

/** Quorate's main file: that of QUORATE_COMMAND, since a build starts much faster, or else that of the sources. */
export const MAIN: string =
  process.env["QUORATE_COMMAND"]?.split(/\s+/).at(-1) ??
  fileURLToPath(new URL("../../node/main.ts", import.meta.url));
/** The operator's main file. The runner sets TEST_OPERATOR to its build, which starts in a third of the time. */
export const OPERATOR: string =
  process.env["TEST_OPERATOR"] ?? fileURLToPath(new URL("../../operator/main.ts", import.meta.url));

/** The command that starts a member. QUORATE_COMMAND replaces the default, which runs Quorate from its sources. */
export function commandOf(product: Product): readonly string[] {
  if (product === "etcd") return [tool("etcd")];
  const override = process.env["QUORATE_COMMAND"];
  return override === undefined ? [process.execPath, MAIN] : override.split(/\s+/);
}

/** A command whose process first imports `module`, as do its threads. */
export function preloaded(module: string, command = commandOf("quorate")): readonly string[] {
  const options = `${process.env["NODE_OPTIONS"] ?? ""} --import=${module}`;
  return ["env", `NODE_OPTIONS=${options}`, ...command];
}

/** The value of `--initial-cluster` for these members. */
export function initialClusterOf(members: readonly Member[]): string {
  return members.map(({ name, peerUrl }) => `${name}=${peerUrl}`).join(",");
}

/** The flags with which `snapshot restore`, of Quorate or etcd, writes this member's directory. */
export function restoreFlags(
  member: Member,
  initialCluster = initialClusterOf([member]),
): string[] {
  return [
    `--name=${member.name}`,
    `--data-dir=${member.dataDir}`,
    `--initial-cluster=${initialCluster}`,
    `--initial-advertise-peer-urls=${member.peerUrl}`,
  ];
}

/**
 * An election timeout that outlasts the stalls of a busy machine, where a change of leader would fail requests. It costs little
 * time: three members elect their first leader after a quarter of it on average, and replace one whose process has ended at once.
 * Only a leader that hangs or is cut off takes the whole timeout to replace. The shortest lease is eight seconds.
 */
export const STABLE: readonly string[] = ["--election-timeout=5000"];
/** The election timeout that users get, for measurements and for tests of what follows from it. */
export const USUAL: readonly string[] = ["--election-timeout=1000"];

export interface ClusterOptions {
  readonly product: Product;
  /** Replaces the command that starts a member, to run another build. */
  readonly command?: readonly string[];
  readonly members: number;
  /** Flags of all members, besides names, URLs and directories. */
  readonly flags?: readonly string[];
  /** Further flags of the member with this index. */
  readonly flagsOf?: (at: number) => readonly string[];
  /** Gives the member with this index an address of its own, with etcd's usual ports. */
  readonly hostOf?: (at: number) => string;
  /** Enables mutual TLS for clients and peers. */
  readonly tls?: Pki;
  /** Serves HTTP on a separate port. */
  readonly httpApart?: boolean;
  /** Where the cluster's folder is made, instead of the system's folder for temporary files. */
  readonly parent?: string;
}

/** Makes several members of Quorate `STABLE`, unless their flags say otherwise or the benchmark runs the test. */
export function stabilized(options: ClusterOptions): ClusterOptions {
  if (options.product !== "quorate" || options.members === 1 || IS_TIMED) return options;
  return { ...options, flags: [...STABLE, ...(options.flags ?? [])] };
}

/** The exit code, or the signal that ended the process. Null if it never ran. */
export type Exit = number | NodeJS.Signals | null;

/** A member keeps its directory and its ports when it restarts. */
export class Member {
  readonly name: string;
  readonly clientUrl: string;
  readonly peerUrl: string;
  readonly dataDir: string;
  readonly logFile: string;
  /** Set it to run another build from the next start on. */
  command: readonly string[];
  readonly tls: Pki | null;
  /** The client URL, unless HTTP has a port of its own. */
  readonly httpUrl: string;
  /** How the processes have ended that were neither stopped by the test nor covered by `mayExit`. */
  readonly unexpectedExits: Exit[] = [];
  #child: ChildProcess | null = null;
  /** What the newest process has been sent. */
  #signals = new Set<NodeJS.Signals>();
  #excuses = 0;
  #exited: Promise<Exit> = Promise.resolve(null);

  /** `ports` are for clients, peers, and optionally HTTP. Each is a port on 127.0.0.1, or `host:port`. */
  constructor(
    name: string,
    folder: string,
    ports: readonly (number | string)[],
    command: readonly string[],
    tls: Pki | null = null,
  ) {
    const scheme = tls === null ? "http" : "https";
    const [clientUrl = "", peerUrl = "", httpUrl = clientUrl] = ports.map((port) =>
      typeof port === "number" ? `${scheme}://127.0.0.1:${port}` : `${scheme}://${port}`,
    );
    this.name = name;
    this.tls = tls;
    this.clientUrl = clientUrl;
    this.peerUrl = peerUrl;
    this.httpUrl = httpUrl;
    this.dataDir = join(folder, name);
    this.logFile = join(folder, `${name}.log`);
    this.command = command;
  }

  get endpoint(): string {
    return withoutScheme(this.clientUrl);
  }

  get pid(): number | undefined {
    return this.#child?.pid;
  }

  get running(): boolean {
    return this.#child !== null;
  }

  /** Resolves when the most recently started process has ended. */
  get exited(): Promise<Exit> {
    return this.#exited;
  }

  /** Does nothing if the member is down. */
  signal(name: NodeJS.Signals): void {
    this.#signals.add(name);
    this.#child?.kill(name);
  }

  /** The process may end by itself until the result is disposed of. */
  mayExit(): Disposable {
    this.#excuses++;
    return { [Symbol.dispose]: () => this.#excuses-- };
  }

  /** Does not wait until the member serves. `initialCluster` is null for a member that starts from a boot file. */
  start(initialCluster: string | null, state: "new" | "existing", flags: readonly string[]): void {
    const [program = "", ...first] = this.command;
    const log = openSync(this.logFile, "a");
    const child = spawn(
      program,
      [
        ...first,
        `--name=${this.name}`,
        `--data-dir=${this.dataDir}`,
        `--listen-client-urls=${this.clientUrl}`,
        `--advertise-client-urls=${this.clientUrl}`,
        `--listen-peer-urls=${this.peerUrl}`,
        `--initial-advertise-peer-urls=${this.peerUrl}`,
        ...(initialCluster === null
          ? []
          : [`--initial-cluster=${initialCluster}`, `--initial-cluster-state=${state}`]),
        ...(this.httpUrl === this.clientUrl ? [] : [`--listen-client-http-urls=${this.httpUrl}`]),
        ...flags,
      ],
      { stdio: ["ignore", log, log] },
    );
    closeSync(log);
    this.#child = child;
    const signals = (this.#signals = new Set());
    this.#exited = new Promise((resolve) => {
      const gone = (): void => {
        if (this.#child === child) this.#child = null;
        const exit = child.signalCode ?? child.exitCode;
        const isStopped = signals.has("SIGTERM") || (exit === "SIGKILL" && signals.has(exit));
        if (!isStopped && this.#excuses === 0) this.unexpectedExits.push(exit);
        resolve(exit);
      };
      child.on("exit", gone);
      child.on("error", gone);
    });
  }

  /** Sends the signal and waits until the process has ended. Sends SIGKILL after 20 s. */
  async stop(signal: NodeJS.Signals): Promise<void> {
    const child = this.#child;
    if (child === null) return;
    this.signal(signal);
    const timer = setTimeout(() => {
      console.error(`${this.name} is killed: still running 20 s after ${signal}`);
      child.kill("SIGKILL");
    }, 20_000);
    await this.#exited;
    clearTimeout(timer);
  }

  async healthy(): Promise<boolean> {
    const url = `${this.httpUrl}/health`;
    try {
      if (this.tls !== null) return (await this.tls.get(url)).body.includes('"true"');
      const answer = await fetch(url, { signal: AbortSignal.timeout(5000) });
      return answer.ok && (await answer.text()).includes("true");
    } catch {
      return false;
    }
  }

  async awaitHealthy(timeoutMs = 90_000): Promise<void> {
    const isHealthy = (): Promise<boolean> => {
      if (!this.running) throw new Error(`${this.name} ended early:\n${this.logTail()}`);
      return this.healthy();
    };
    // Faster polling takes the processor from the member that is starting.
    await until(`${this.name} (${this.command.join(" ")}) is healthy`, timeoutMs, isHealthy, 100);
  }

  /** The output of all of its processes. */
  log(): string {
    return readFileSync(this.logFile, "utf8");
  }

  hasLogged(wanted: string | RegExp): boolean {
    return typeof wanted === "string" ? this.log().includes(wanted) : wanted.test(this.log());
  }

  timesLogged(text: string): number {
    return this.log().split(text).length - 1;
  }

  async awaitLogged(wanted: string | RegExp, timeoutMs = 30_000): Promise<void> {
    await until(`${this.name} logs "${wanted}"`, timeoutMs, () => this.hasLogged(wanted));
  }

  logTail(): string {
    return this.log().slice(-4000);
  }
}

export class Cluster implements AsyncDisposable {
  readonly product: Product;
  readonly folder: string;
  readonly members: Member[];
  readonly tls: Pki | null;
  readonly #command: readonly string[];
  readonly #flags: readonly string[];
  readonly #flagsOf: (at: number) => readonly string[];
  readonly #initial: string;

  /** Starts all members, `stabilized`, and waits until each is healthy. */
  static async start(options: ClusterOptions): Promise<Cluster> {
    const cluster = await Cluster.prepare(stabilized(options));
    for (const member of cluster.members) cluster.restart(member);
    try {
      await cluster.awaitHealthy();
    } catch (thrown) {
      await cluster.stop({ keep: true });
      throw thrown;
    }
    return cluster;
  }

  /** Chooses directories and ports, but starts no member. Call `restart` once the directories are filled. */
  static async prepare(options: ClusterOptions): Promise<Cluster> {
    const ports: (number | string)[][] = [];
    for (let at = 0; at < options.members; at++) {
      const host = options.hostOf?.(at);
      if (host !== undefined) ports.push([`${host}:2379`, `${host}:2380`]);
      else ports.push(await freePorts(options.httpApart === true ? 3 : 2));
    }
    return new Cluster(options, ports);
  }

  private constructor(options: ClusterOptions, ports: readonly (readonly (number | string)[])[]) {
    this.product = options.product;
    this.folder = mkdtempSync(join(options.parent ?? tmpdir(), `conformance-${options.product}-`));
    this.#flagsOf = options.flagsOf ?? (() => []);
    this.tls = options.tls ?? null;
    this.#flags = [...(options.flags ?? []), ...(this.tls?.flags ?? [])];
    this.#command = options.command ?? commandOf(options.product);
    this.members = ports.map(
      (own, at) => new Member(`m${at}`, this.folder, own, this.#command, this.tls),
    );
    this.#initial = initialClusterOf(this.members);
  }

  /** The value of `--initial-cluster`. */
  get initialCluster(): string {
    return this.#initial;
  }

  get endpoints(): string {
    return this.members.map(({ endpoint }) => endpoint).join(",");
  }

  member(at: number): Member {
    const member = this.members[at];
    if (member === undefined) throw new Error(`no member ${at}`);
    return member;
  }

  async awaitHealthy(timeoutMs?: number): Promise<void> {
    await Promise.all(this.members.map((member) => member.awaitHealthy(timeoutMs)));
  }

  /** Starts one of the initial members on the data that it has. `flags` override the others, for this start only. */
  restart(member: Member, ...flags: readonly string[]): void {
    const own = this.#flagsOf(this.members.indexOf(member));
    member.start(this.#initial, "new", [...this.#flags, ...own, ...flags]);
  }

  /** Shuts the member down if it runs, restarts it, and waits until it is healthy. */
  async bounce(member: Member, ...flags: readonly string[]): Promise<void> {
    await member.stop("SIGTERM");
    this.restart(member, ...flags);
    await member.awaitHealthy(120_000);
  }

  /** A further member. Add it to the cluster, then start it with `join`. */
  async prepareMember(): Promise<Member> {
    const [client = 0, peer = 0] = await freePorts(2);
    const name = `m${this.members.length}`;
    const member = new Member(name, this.folder, [client, peer], this.#command, this.tls);
    this.members.push(member);
    return member;
  }

  /** Starts a member from `prepareMember`, after the cluster has added it. */
  join(member: Member): void {
    member.start(initialClusterOf(this.members), "existing", this.#flags);
  }

  /** Stops the cluster after `body`. Keeps data and logs if `body` throws. */
  async use<T>(body: (cluster: Cluster) => Promise<T>): Promise<T> {
    let keep = true;
    try {
      const result = await body(this);
      keep = false;
      return result;
    } finally {
      await this.stop({ keep });
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.stop();
  }

  async kill(): Promise<void> {
    await Promise.all(this.members.map((member) => member.stop("SIGKILL")));
  }

  /** Kills all members and deletes their files. With `keep`, prints the folder of the files instead. */
  async stop(options: { readonly keep?: boolean } = {}): Promise<void> {
    await this.kill();
    if (options.keep === true)
      console.error(`${this.product}: data and logs are kept in ${this.folder}`);
    else rmSync(this.folder, { recursive: true, force: true });
  }
}

/**
 * An endpoint that refuses every connection. Nothing else can listen there: the port belongs to the client side of a connection
 * inside this process.
 */
export async function refusingEndpoint(): Promise<{ readonly endpoint: string } & Disposable> {
  const server = createServer();
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  const socket = connect((server.address() as AddressInfo).port, "127.0.0.1");
  await once(socket, "connect");
  const close = (): void => {
    socket.destroy();
    server.close();
  };
  return { endpoint: `127.0.0.1:${socket.localPort}`, [Symbol.dispose]: close };
}

/**
 * Ports below those that the system gives to clients and to servers without a port of their own. So nothing takes the port of a
 * member while it is down. Test files run side by side, so each reserves a block by listening on its first port until it ends.
 */
const PORTS = { first: 10_240, blocks: 220, perBlock: 100 };
let nextBlock = process.pid;
const reserved: number[] = [];
/** A long run, such as the sweep, gives its oldest blocks back. */
const BLOCKS_HELD_MAX = 20;
const blocks: Server[] = [];

/** Different ports that are free at the moment, and that no other test file gets. */
export async function freePorts(count: number): Promise<number[]> {
  const ports: number[] = [];
  while (ports.length < count) {
    const port = reserved.shift();
    if (port === undefined) await reserveBlock();
    else if (await isFree(port)) ports.push(port);
  }
  return ports;
}

async function reserveBlock(): Promise<void> {
  for (let tried = 0; tried < PORTS.blocks; tried++) {
    const first = PORTS.first + (nextBlock++ % PORTS.blocks) * PORTS.perBlock;
    const server = createServer().listen(first, "127.0.0.1");
    if (!(await once(server, "listening").then(Boolean, () => false))) continue;
    blocks.push(server.unref());
    if (blocks.length > BLOCKS_HELD_MAX) blocks.shift()?.close();
    for (let port = first + 1; port < first + PORTS.perBlock; port++) reserved.push(port);
    return;
  }
  throw new Error("other processes have reserved all ports");
}

async function isFree(port: number): Promise<boolean> {
  const server = createServer();
  try {
    await new Promise<void>((resolve, reject) => {
      server.once("error", reject);
      server.listen(port, () => resolve());
    });
  } catch {
    return false;
  }
  await new Promise((resolve) => server.close(resolve));
  return true;
}
