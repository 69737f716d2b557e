/** Three copies of the example `service.mjs` go through the failures of a cluster, with Quorate and with etcd. */
import assert from "node:assert/strict";
import { join } from "node:path";
import { it } from "node:test";
import { Client, ClientError, op } from "../../src/client/client.ts";
import { awaitLeader } from "../support/members.ts";
import { Cluster, STABLE } from "../support/cluster.ts";
import { Running, until } from "../support/tools.ts";
import { ROOT } from "../support/scan.ts";
import { restore, saveSnapshot } from "./support/client-scenes.ts";

const PREFIX = "examples/service/";
const JOBS = `${PREFIX}jobs`;
const WITHIN_MS = 120_000;

class Service {
  readonly copies: readonly Running[];
  readonly admin: Client;
  #changes = 0;

  constructor(cluster: Cluster) {
    const command = [process.execPath, join(ROOT, "src/client/examples/service.mjs")];
    const options = { env: { QUORATE_ENDPOINTS: cluster.endpoints }, timeoutMs: 900_000 };
    this.copies = [1, 2, 3].map(() => new Running(command, options));
    this.admin = new Client({ endpoints: cluster.endpoints.split(","), timeoutMs: WITHIN_MS });
  }

  /** Repeats a write whose outcome is unknown. */
  async write(call: () => Promise<unknown>): Promise<void> {
    await until("a write succeeds", WITHIN_MS, () =>
      call().then(Boolean, (error: unknown) => {
        if (error instanceof ClientError && error.outcomeUnknown) return false;
        throw error;
      }),
    );
  }

  async configure(): Promise<void> {
    const at = ++this.#changes;
    const txn = this.admin.kv
      .txn()
      .do(
        op.put(`${PREFIX}config/pause-ms`, String(200 + at)),
        op.put(`${PREFIX}config/${at}`, "new"),
        op.delete(`${PREFIX}config/${at - 1}`),
      );
    await this.write(() => txn.commit());
  }

  async leader(): Promise<Running> {
    const name = (await this.admin.election(`${PREFIX}leader`).leader())?.text;
    return this.copies.find((copy) => nameOf(copy) === name) ?? assert.fail("no copy leads");
  }

  /** Waits until all copies are registered, are candidates, and have the store's configuration, and until the leader works. */
  async settles(after: string): Promise<void> {
    const { kv } = this.admin;
    const { revision } = await kv.range(JOBS);
    const names = JSON.stringify(this.copies.map(nameOf).toSorted());
    const rowsOf = async (folder: string) => (await kv.getAll({ prefix: PREFIX + folder })).rows;
    const conditions: Record<string, () => Promise<boolean>> = {
      "the leader works": async () => ((await kv.get(JOBS))?.modRevision ?? 0) > revision,
      "all are candidates": async () =>
        JSON.stringify((await rowsOf("leader/")).map(({ text }) => text).toSorted()) === names,
      "all are registered": async () =>
        JSON.stringify((await rowsOf("workers/")).map((row) => row.keyText.split("/")[3])) ===
        names,
      "all copies equal the store": async () => {
        const stored = JSON.stringify(await rowsOf("config/"));
        return this.copies.every(({ stdout }) => stdout.endsWith(`${stored}\n`));
      },
    };
    for (const [what, holds] of Object.entries(conditions))
      await until(`after ${after}, ${what}`, WITHIN_MS, holds, 250);
  }

  /** Checks each write of the counter after `from`: its author led at that revision, and it added one. */
  async audit(from: number): Promise<void> {
    const { kv } = this.admin;
    const { revision: to } = await kv.range(JOBS);
    let writes = 0;
    for (let row = await kv.get(JOBS, { revision: to }); row !== null && row.modRevision > from;) {
      const revision = row.modRevision;
      const first = { revision, limit: 1, sort: { by: "create" } } as const;
      const [leader] = (await kv.range({ prefix: `${PREFIX}leader/` }, first)).rows;
      const previous = await kv.get(JOBS, { revision: revision - 1 });
      assert.equal(row.text, `${parseInt(previous?.text ?? "0") + 1} by ${leader?.text}`);
      row = previous;
      writes++;
    }
    assert.ok(writes > 0);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.admin.close();
    for (const { child } of this.copies) child.kill("SIGKILL");
    for (const { finished } of this.copies) assert.equal((await finished).stderr, "");
  }
}

function nameOf({ child }: Running): string {
  return `worker-${child.pid}`;
}

async function play(cluster: Cluster): Promise<void> {
  await using service = new Service(cluster);
  const { kv } = service.admin;
  await service.configure();
  await service.settles("the start");
  const snapshot = await saveSnapshot(cluster);

  const killed = await awaitLeader(cluster);
  await killed.stop("SIGKILL");
  await service.configure();
  await service.settles("the cluster's leader was killed");

  const second = cluster.members.find(({ running }) => running) ?? assert.fail();
  await second.stop("SIGKILL");
  await until("all copies say that they are stale", WITHIN_MS, () =>
    service.copies.every(({ stdout }) => !stdout.endsWith("]\n")),
  );
  for (const member of [killed, second]) cluster.restart(member);
  await cluster.awaitHealthy();
  await service.configure();
  await service.settles("a lost quorum");

  // The service's leader sleeps until another copy leads, and misses changes that are then compacted.
  const paused = await service.leader();
  paused.child.kill("SIGSTOP");
  await until("another copy works", WITHIN_MS, async () => {
    return (await kv.get(JOBS))?.text.endsWith(nameOf(paused)) === false;
  });
  await service.configure();
  await service.audit(1);
  const { revision: compacted } = await kv.range(JOBS);
  await kv.compact(compacted, { attemptTimeoutMs: WITHIN_MS });
  paused.child.kill("SIGCONT");
  await service.settles("a pause and a compaction");
  await service.audit(compacted);

  await restore(cluster, snapshot);
  assert.ok((await kv.range(JOBS)).revision < compacted, "the restore has lowered the revision");
  await service.settles("a restore");

  await service.write(() => kv.delete({ prefix: PREFIX }));
  await service.settles("the prefix was deleted");
  await service.configure();
  await service.settles("a last change");
  await service.audit(1);
}

for (const product of ["quorate", "etcd"] as const)
  it(`the copies of a service recover from each failure, and only their leader writes: ${product}`, async () => {
    const cluster = await Cluster.start({ product, members: 3, flags: STABLE });
    await cluster.use(play);
  });
