// @needs old-etcd
/** After any history of a single etcd, an adoption and a revert both serve what that etcd would have served. */
import assert from "node:assert/strict";
import { join } from "node:path";
import { describe, it } from "node:test";
import * as fc from "fast-check";
import { Auth } from "../../src/api/gen/methods.ts";
import type { Client } from "../../src/client/client.ts";
import { NO_RELEASED_BUILD, unpackReleasedBuild } from "../support/released-build.ts";
import { commandOf } from "../support/cluster.ts";
import "../support/seed.ts";
import { succeed, tool, until } from "../support/tools.ts";
import { ROOT, Site } from "./support/directories.ts";
import { quorate } from "./support/migration.ts";
import {
  AS_ROOT,
  CHEAP_PASSWORDS,
  connect,
  contentOf,
  READER,
  restore,
  VERSIONS,
  WAIT_MS,
} from "./support/old-etcd.ts";

/** A role whose only permission has an empty key. Quorate leaves that permission out. */
const VOID = "void";

/** A single etcd, which some steps move to another site. */
class History extends AsyncDisposableStack {
  site: Site;
  readonly #version: string | null;
  readonly #restorer: string;
  readonly #flags: string[];
  #writes = 0;
  #login: string[] = [];

  constructor(version: string | null, restorer: string, snapshotCount: number) {
    super();
    this.#version = version;
    this.#restorer = restorer;
    this.#flags = [
      CHEAP_PASSWORDS,
      "--strict-reconfig-check=false",
      `--snapshot-count=${snapshotCount}`,
    ];
  }

  #tool(name: string): string {
    return tool(this.#version === null ? name : `${name}-${this.#version}`);
  }

  async start(site: Site, ...flags: string[]): Promise<void> {
    assert.ok(await site.tryStart([this.#tool("etcd")], ...this.#flags, ...flags), site.log);
  }

  async open(): Promise<Site> {
    return this.use(await Site.open());
  }

  #connect(site = this.site): Client {
    return connect(site.member, this.#login.length === 0 ? null : ROOT);
  }

  async write(): Promise<void> {
    await using client = this.#connect();
    const { id } = await client.leases.grant(100_000);
    for (let at = 0; at < 4; at++) await client.kv.put(`config/${at}`, `${this.#writes++}`);
    await client.kv.put(`leased/${this.#writes}`, "", { lease: id });
  }

  async crash(): Promise<void> {
    await this.site.member.stop("SIGKILL");
    await this.start(this.site);
  }

  async changeUrl(): Promise<void> {
    await using client = this.#connect();
    const [{ id }] = await client.cluster.list();
    const { peerUrl } = this.site.member;
    await client.cluster.update(id, [peerUrl, peerUrl.replace("127.0.0.1", "localhost")]);
  }

  /** Another member joins as a learner, is promoted, and takes over. */
  async move(): Promise<void> {
    const [old, next] = [this.site, await this.open()];
    await using client = this.#connect();
    const [self] = await client.cluster.list();
    await client.cluster.add([next.member.peerUrl], { learner: true });
    const added = (await client.cluster.list()).find(({ isLearner }) => isLearner);
    const cluster = [...self.peerUrls.map((url) => `old=${url}`), `a=${next.member.peerUrl}`];
    await this.start(
      next,
      `--initial-cluster=${cluster.join()}`,
      "--initial-cluster-state=existing",
    );
    const succeeds = (call: Promise<unknown>): Promise<boolean> =>
      call.then(
        () => true,
        () => false,
      );
    await until(
      "the learner is promoted",
      WAIT_MS,
      () => succeeds(client.cluster.promote(added.id)),
      200,
    );
    // A simple token is known only to members that have applied the login.
    await until("the old member is removed", WAIT_MS, async () => {
      await using successor = this.#connect(next);
      await succeeds(successor.cluster.remove(self.id, { timeoutMs: 10_000 }));
      return (await successor.cluster.list().catch(() => [])).length === 1;
    });
    await old.member.stop("SIGKILL");
    this.site = next;
    await until("the new member leads", WAIT_MS, () => succeeds(this.write()), 200);
  }

  async restore(): Promise<void> {
    const next = await this.open();
    const file = join(next.folder, "backup.db");
    const flags = [
      `--endpoints=${this.site.member.endpoint}`,
      "--dial-timeout=60s",
      ...this.#login,
    ];
    await succeed([this.#tool("etcdctl"), ...flags, "snapshot", "save", file]);
    await this.site.member.stop("SIGKILL");
    await restore([tool(this.#restorer)], file, next);
    await this.start(next);
    this.site = next;
  }

  async enableAuth(): Promise<void> {
    await using client = this.#connect();
    const { auth } = client;
    for (const { name, password } of [ROOT, READER]) {
      await auth.addRole(name);
      await auth.addUser(name, password);
      await auth.grantRole(name, name);
    }
    await auth.grantPermission(READER.name, "read", { prefix: "config/" });
    await auth.addRole(VOID);
    await auth.grantRole(READER.name, VOID);
    const perm = { permType: 2, key: Buffer.alloc(0), rangeEnd: Buffer.of(0) };
    if (this.#version === "3.4")
      await client.call(Auth.roleGrantPermission, { name: VOID, perm }, "write");
    await auth.enable();
    this.#login = [AS_ROOT];
  }
}

const STEPS = ["crash", "changeUrl", "move", "restore", "enableAuth"] as const;

/** The content, who votes, and what a user without the role root may do. */
async function answersOf({ member }: Site): Promise<object> {
  await using root = connect(member);
  await using reader = connect(member, READER);
  const outcome = (call: Promise<unknown>): Promise<string> => call.then(() => "allowed", String);
  const access = [];
  for (const range of ["config/absent", "absent", { prefix: "config/a" }, { from: "x" }])
    access.push(await outcome(reader.kv.range(range)), await outcome(reader.kv.delete(range)));
  const learners = (await root.cluster.list()).filter(({ isLearner }) => isLearner);
  return { ...(await contentOf(member)), [`role ${VOID}`]: null, access, learners };
}

for (const { version, restorer } of [...VERSIONS, { version: null, restorer: "etcdutl" }])
  it(`serves what etcd ${version ?? "3.7"} would, and gives it back`, async (test) => {
    const orders = fc.shuffledSubarray([...STEPS], { minLength: STEPS.length });
    // A restore forgets the earlier members, so one history has none after the move.
    const fixed = ["restore", "enableAuth", "move", "changeUrl", "crash"] as const;
    const [generated, [one, other]] = [
      (await fc.sample(orders, { numRuns: 1 }))[0],
      (await fc.sample(fc.shuffledSubarray([3, 100_000], { minLength: 2 }), { numRuns: 1 }))[0],
    ];
    for (const [steps, snapshotCount] of [
      [fixed, one],
      [generated, other],
    ] as const) {
      test.diagnostic(`${steps.join(", ")}; a snapshot after ${snapshotCount} entries`);
      await using history = new History(version, restorer, snapshotCount);
      history.site = await history.open();
      await history.start(history.site);
      for (const step of steps) {
        await history[step]();
        await history.write();
      }
      const { site } = history;
      await site.member.stop("SIGKILL");
      const twin = await history.open();
      await twin.copy(site);
      await history.start(twin);
      const expected = await answersOf(twin);

      await site.start("quorate", CHEAP_PASSWORDS);
      assert.deepEqual(await answersOf(site), expected);
      assert.doesNotMatch(site.log, /empty key|is a learner/);
      await site.member.stop("SIGTERM");
      await quorate("revert", ...site.directories);
      await history.start(site);
      assert.deepEqual(await answersOf(site), expected);
    }
  });

describe("a directory that 0.2.0 has adopted wrongly", { skip: NO_RELEASED_BUILD }, () => {
  async function adopted(history: History, step: "move" | "enableAuth"): Promise<Site> {
    using release = unpackReleasedBuild("c00d1e95");
    history.site = await history.open();
    await history.start(history.site);
    await history[step]();
    await history.write();
    const { site } = history;
    await site.member.stop("SIGTERM");
    site.member.command = release.command;
    site.member.start(null, "new", []);
    await until("0.2.0 has adopted it", WAIT_MS, () => site.log.includes("opened log and store"));
    await site.member.stop("SIGKILL");
    return site;
  }

  it("serves after a revert, if its only member has become a learner", async () => {
    await using history = new History("3.5", "etcdutl-3.5", 100_000);
    const site = await adopted(history, "move");
    site.member.command = commandOf("quorate");
    site.member.start(null, "new", []);
    await until("the member says what to do", WAIT_MS, () =>
      /is a learner.*quorate revert/.test(site.log),
    );
    await site.member.stop("SIGTERM");
    await quorate("revert", ...site.directories);
    await site.start("quorate");
    await site.put("later", "yes");
  });

  it("loses a permission with an empty key, which allowed nothing in etcd", async () => {
    await using history = new History("3.4", "etcdctl-3.4", 100_000);
    const site = await adopted(history, "enableAuth");
    await site.start("quorate");
    await until("it is revoked", WAIT_MS, () => /revoked a permission.*empty key/.test(site.log));
    await using reader = connect(site.member, READER);
    await assert.rejects(reader.kv.get("secret"), /permission denied/);
  });
});

describe("keys of the v2 API", () => {
  for (const [where, snapshotCount] of [
    ["the WAL", 100_000],
    ["a snapshot", 2],
  ] as const)
    it(`in ${where} are dropped only if the user agrees`, async () => {
      await using history = new History("3.5", "etcdutl-3.5", snapshotCount);
      const site = (history.site = await history.open());
      await history.start(site, "--enable-v2");
      for (const [method, key] of [
        ["PUT", "kept"],
        ["PUT", "gone"],
        ["DELETE", "gone"],
      ]) {
        const answer = await fetch(`${site.member.clientUrl}/v2/keys/db/${key}?value=1`, {
          method,
        });
        assert.ok(answer.ok, await answer.text());
      }
      await history.write();
      await site.member.stop("SIGTERM");
      assert.match(await site.refusal(), /keys of etcd's v2 API \(1, such as "\/db\/kept"\)/);
      await site.start("quorate", "--v2-deprecation=write-only-drop-data");
      assert.match(site.log, /"keys":1,"msg":"dropping the keys of the v2 API/);
    });
});
