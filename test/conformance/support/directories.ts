/** Starts etcd and Quorate in turn on one data directory, and reads what they serve. */
import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import {
  closeSync,
  mkdtempSync,
  openSync,
  readdirSync,
  readFileSync,
  readSync,
  rmSync,
  statSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join, relative } from "node:path";
import { commandOf, freePorts, Member, type Product } from "../../support/cluster.ts";
import { succeed, until } from "../../support/tools.ts";
import { type Fields, Wire } from "./twin-client.ts";

const WAIT_MS = 120_000;
/** A cluster of one waits for one election timeout when it starts. */
const QUICK = ["--heartbeat-interval=20", "--election-timeout=200"];
export const ROOT = { name: "root", password: "first" } as const;

/** The place of one member: its directories, its URLs and its flags. */
export class Site implements AsyncDisposable {
  readonly folder: string = mkdtempSync(join(tmpdir(), "conformance-directories-"));
  readonly member: Member;
  readonly walDir: string;
  /** The flags that name the directories, for the commands of both products. */
  readonly directories: readonly string[];

  static async open({ hasWalDir = false } = {}): Promise<Site> {
    return new Site(await freePorts(2), hasWalDir);
  }

  private constructor(ports: readonly number[], hasWalDir: boolean) {
    this.member = new Member("a", this.folder, ports, []);
    const { dataDir } = this.member;
    this.walDir = hasWalDir ? join(this.folder, "wal") : join(dataDir, "member", "wal");
    this.directories = [
      `--data-dir=${dataDir}`,
      ...(hasWalDir ? [`--wal-dir=${this.walDir}`] : []),
    ];
  }

  get database(): string {
    return join(this.member.dataDir, "member", "snap", "db");
  }

  /** Resolves with whether the member serves, rather than ends. */
  async tryStart(product: Product | readonly string[], ...flags: string[]): Promise<boolean> {
    const { member } = this;
    member.command = typeof product === "string" ? commandOf(product) : product;
    rmSync(member.logFile, { force: true });
    member.start(`a=${member.peerUrl}`, "new", [...this.directories, ...QUICK, ...flags]);
    const isDecided = (): boolean => !member.running || /ready to serve client/.test(this.log);
    await until("the member serves or ends", WAIT_MS, isDecided, 30);
    return member.running;
  }

  async start(product: Product, ...flags: string[]): Promise<void> {
    assert.ok(await this.tryStart(product, ...flags), this.log);
  }

  /** Resolves with the message of a start of Quorate that is refused, and that changes nothing. */
  async refusal(...flags: string[]): Promise<string> {
    const before = this.files();
    assert.equal(await this.tryStart("quorate", ...flags), false, this.log);
    assert.deepEqual(this.files(), before);
    const at = this.log.search(/^quorate: /m);
    assert.ok(at >= 0, this.log);
    return this.log.slice(at);
  }

  get log(): string {
    return readFileSync(this.member.logFile, "utf8");
  }

  /** Everything in both directories, with a hash of each file. */
  files(): Record<string, string> {
    const entries = readdirSync(this.folder, { recursive: true, withFileTypes: true });
    const paths = entries.map(({ parentPath, name }) => join(parentPath, name));
    return Object.fromEntries(
      paths
        .filter((path) => path !== this.member.logFile)
        .map((path) => [relative(this.folder, path), hashOfFile(path)]),
    );
  }

  /** Replaces the directories by copies of those of `other`. */
  async copy(other: Site): Promise<void> {
    for (const name of readdirSync(this.folder))
      rmSync(join(this.folder, name), { recursive: true });
    await succeed(["cp", "-a", "--sparse=always", `${other.folder}/.`, this.folder]);
  }

  /** One call, which must succeed. */
  async call(name: string, request: Fields = {}): Promise<Fields> {
    using session = await Session.open(this.member);
    return await session.call(name, request);
  }

  async put(key: string, value: string): Promise<void> {
    await this.call("KV/Put", { key: Buffer.from(key), value: Buffer.from(value) });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.member.stop("SIGKILL");
    rmSync(this.folder, { recursive: true, force: true });
  }
}

/** Of its size and its beginning. The rest of the files in these tests is space that etcd has reserved. */
function hashOfFile(path: string): string {
  const stat = statSync(path);
  if (!stat.isFile()) return "";
  const [file, bytes] = [openSync(path, "r"), Buffer.alloc(Math.min(stat.size, 8 * 1024 * 1024))];
  readSync(file, bytes);
  closeSync(file);
  return createHash("sha1").update(`${stat.size}`).update(bytes).digest("hex");
}

/** A connection as root, if authentication is on. */
class Session implements Disposable {
  readonly #wire: Wire;
  readonly #metadata: Readonly<Record<string, string>>;

  static async open({ endpoint }: Member): Promise<Session> {
    const wire = new Wire(endpoint);
    const { response } = await wire.call("Auth/Authenticate", ROOT, { timeoutMs: WAIT_MS });
    return new Session(wire, response === null ? {} : { token: String(response["token"]) });
  }

  private constructor(wire: Wire, metadata: Readonly<Record<string, string>>) {
    this.#wire = wire;
    this.#metadata = metadata;
  }

  async call(name: string, request: Fields = {}): Promise<Fields> {
    const options = { metadata: this.#metadata, timeoutMs: WAIT_MS };
    const { response, text } = await this.#wire.call(name, request, options);
    return response ?? assert.fail(`${name}: ${text}`);
  }

  [Symbol.dispose](): void {
    this.#wire.client.close();
  }
}

/** Everything that the member stores, as its clients see it. */
export async function contentOf(member: Member): Promise<Fields> {
  using session = await Session.open(member);
  const ask = async (name: string, request: Fields = {}): Promise<Fields> => {
    const { header: _, ...rest } = await session.call(name, request);
    return rest;
  };
  const listOf = async <Item>(name: string, field: string): Promise<Item[]> =>
    ((await ask(name))[field] as Item[] | undefined) ?? [];
  const everything = { key: Buffer.of(0), rangeEnd: Buffer.of(0) };
  const { header, kvs } = await session.call("KV/Range", everything);
  const { clusterId, memberId, revision } = header as Fields;
  const { hash, compactRevision } = await ask("Maintenance/HashKV");
  const content: Record<string, unknown> = { clusterId, memberId, revision, kvs, hash };
  for (const { ID } of await listOf<{ ID: string }>("Lease/LeaseLeases", "leases")) {
    const { grantedTTL, keys = [] } = await ask("Lease/LeaseTimeToLive", { ID, keys: true });
    content[`lease ${ID}`] = [grantedTTL, (keys as Buffer[]).map(String).toSorted()];
  }
  for (const name of await listOf<string>("Auth/UserList", "users"))
    content[`user ${name}`] = await ask("Auth/UserGet", { name });
  for (const role of await listOf<string>("Auth/RoleList", "roles"))
    content[`role ${role}`] = await ask("Auth/RoleGet", { role });
  for (const alarm of await listOf("Maintenance/Alarm", "alarms"))
    content[`alarm ${JSON.stringify(alarm)}`] = true;
  for (const { ID, peerURLs } of await listOf<Fields>("Cluster/MemberList", "members"))
    content[`member ${String(ID)}`] = peerURLs;
  return { ...content, compactRevision, auth: await ask("Auth/AuthStatus") };
}
