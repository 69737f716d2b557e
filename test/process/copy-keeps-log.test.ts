/** The log after a snapshot stays for the standby or the archive that begins with it, although clients go on writing. */
import assert from "node:assert/strict";
import { readdirSync } from "node:fs";
import { join } from "node:path";
import { describe, it } from "node:test";
import { runTransfer } from "../../operator/transfer/transfer.ts";
import type { Client } from "../../src/client/client.ts";
import { Archiver, currentMoment } from "../support/archiver.ts";
import { Cluster, commandOf, type Member } from "../support/cluster.ts";
import { awaitEqual, clientOf, followFlag } from "../support/following.ts";
import { Running, until } from "../support/tools.ts";
import { captured } from "../support/transfer-commands.ts";
import { command } from "../support/command-io.ts";
import { fill, growLog, SHORT_LOG, WAIT_MS } from "./copy-pair.ts";
import { withMembers } from "../support/members.ts";

/** Enough entries of 1 MiB for the store to be flushed, after which the log is released. */
const FLUSHED_ENTRIES = 140;
/** More than the log keeps for a reader that makes no progress. */
const BEYOND_LIMIT_ENTRIES = 560;

async function withSource(body: (source: Cluster, client: Client) => Promise<void>): Promise<void> {
  await withMembers(1, SHORT_LOG, async (source) => {
    await using client = clientOf(source);
    await growLog(client, 12);
    await body(source, client);
  });
}

/** Writes at least `entries`, and goes on until the log has dropped what came before the snapshot. */
async function writeUntilReleased(client: Client, entries: number): Promise<void> {
  await growLog(client, entries);
  await until("the log is released", WAIT_MS, async () => {
    await growLog(client, 1);
    await using reader = await client.log.read({});
    return reader.firstIndex > 4;
  });
}

async function assertStandbyFollows(
  source: Cluster,
  client: Client,
  entries: number,
  seed: (member: Member, initialCluster: string) => Promise<void>,
): Promise<void> {
  const flags = [followFlag(source)];
  const standby = await Cluster.prepare({ product: "quorate", members: 1, flags });
  await standby.use(async () => {
    await seed(standby.member(0), standby.initialCluster);
    await writeUntilReleased(client, entries);
    standby.restart(standby.member(0));
    await standby.awaitHealthy(WAIT_MS);
    await using follower = clientOf(standby);
    await awaitEqual(client, follower, WAIT_MS);
  });
}

async function succeeds(...args: readonly string[]): Promise<void> {
  const { code, stderr } = await command(args);
  assert.equal(code, 0, stderr);
}

describe("a standby starts after many writes", () => {
  it("from snapshot save --keep-log, even beyond the log's usual size", () =>
    withSource((source, client) =>
      assertStandbyFollows(source, client, BEYOND_LIMIT_ENTRIES, async (member, initial) => {
        const file = join(source.folder, "snapshot.db");
        await succeeds(
          "snapshot",
          "save",
          file,
          `--endpoints=${source.endpoints}`,
          "--keep-log=1h",
        );
        await succeeds(
          "snapshot",
          "restore",
          file,
          "--follow=quorate",
          `--data-dir=${member.dataDir}`,
          `--name=${member.name}`,
          `--initial-cluster=${initial}`,
          `--initial-advertise-peer-urls=${member.peerUrl}`,
        );
      }),
    ));

  it("from the operator's seed", () =>
    withSource((source, client) =>
      assertStandbyFollows(source, client, FLUSHED_ENTRIES, async (member, initial) => {
        const { code, result } = await captured(runTransfer, [
          "restore",
          "--follow=quorate",
          `--endpoints=${source.member(0).clientUrl}`,
          `--quorate=${commandOf("quorate").join(" ")}`,
          `--data-dir=${member.dataDir}`,
          "--nonce=n1",
          `--member=${member.name}`,
          `--initial-cluster=${initial}`,
          "--initial-cluster-token=standby",
          `--peer-urls=${member.peerUrl}`,
        ]);
        assert.equal(code, 0, JSON.stringify(result));
      }),
    ));
});

it("an archive restores the writes that arrived while its first snapshot stood still", () =>
  withSource(async (source, client) => {
    await fill(client);
    const archiver = new Archiver(source);
    const flags = [...archiver.flags, `--endpoints=${source.member(0).clientUrl}`, "--interval=1s"];
    const run = [
      ...commandOf("quorate"),
      "archive",
      "run",
      ...flags,
      "--host=127.0.0.1",
      "--port=0",
    ];
    const { child, finished } = new Running(run, { stdin: "", timeoutMs: 3 * WAIT_MS });
    try {
      const paths = (): string[] =>
        readdirSync(archiver.root, { recursive: true, encoding: "utf8" });
      await until("the snapshot begins", WAIT_MS, () => paths().join().includes("/base/"), 5);
      child.kill("SIGSTOP");
      await growLog(client, FLUSHED_ENTRIES);
      const moment = await currentMoment(client);
      await growLog(client, 16);
      child.kill("SIGCONT");
      await until(
        "the moment is archived",
        WAIT_MS,
        async () => {
          const status = await archiver.tryResult("status");
          return (
            typeof status["restorableFrom"] === "string" &&
            Number(status["revision"]) > moment.revision
          );
        },
        1_000,
      );
      await archiver.compare(moment, join(source.folder, "restored"));
    } finally {
      child.kill("SIGKILL");
      await finished;
    }
  }));
