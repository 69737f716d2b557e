/** The phases of a member's life in which faults are injected. They drive it only through its API and its flags. */
import assert from "node:assert/strict";
import { restoreFlags } from "../../support/cluster.ts";
import type { Ledger } from "../../support/ledger.ts";
import { unpackReleasedBuild } from "../../support/released-build.ts";
import { recordedFormat, valueFiles } from "../../support/store-format.ts";
import type { Finished } from "../../support/tools.ts";
import { CHANGES } from "./faults.ts";
import type { Machine } from "./machine.ts";
import type { CallName } from "./trace.ts";
import { LARGE_BYTES, type Workload } from "./workload.ts";

const MIB = 1024 * 1024;
/** A few hundred more records cause a checkpoint of the index, which needs a flush. */
const RECORDS_BEFORE_CHECKPOINT = 24_800;
/** Their compaction causes a flush. */
const RECORDS_TO_COMPACT = 17_000;
/** Longer than the pauses of background work. */
const SETTLED_MS = 250;
const RELEASE_LOG = ["--snapshot-catchup-entries=1"];
/** What a rewrite or a conversion changes. */
const CONVERTED_FILES = /\/FORMAT|store\.N(\/(N\.(values|ldb|log)|SEPARATED).*)?$/;

/** The machines of one job, while they run a phase or its preparation. */
export interface Scene {
  /** Its disk gets the faults. */
  readonly victim: Machine;
  readonly peers: readonly [Machine, Machine];
  /** The client of the victim. */
  readonly work: Workload;
  readonly ledger: Ledger;
  /** Starts the victim and waits until it serves. */
  readonly start: (flags?: readonly string[]) => Promise<void>;
  /** Starts a member without waiting. */
  readonly launch: (machine: Machine, flags?: readonly string[]) => void;
  /** The client of a peer. */
  readonly workOn: (peer: Machine) => Workload;
  /** The phase begins. */
  readonly arm: () => void;
}

export interface Phase {
  readonly name: string;
  /** The victim, and the first peers. Default 1. */
  readonly members?: number;
  /** Fills the disks, once for all cases. Members that still run afterwards are killed, with all that they have not synced. */
  prepare(scene: Scene): Promise<void>;
  run(scene: Scene): Promise<void>;
  /** Serves again after the fault. By default the victim is started, and nothing else. */
  recover?(scene: Scene): Promise<void>;
  /** For a phase that mostly repeats the calls of others: the only ones that get faults, unless all cases are asked for. */
  readonly focus?: readonly CallName[];
  /** The same for the kinds of files. */
  readonly files?: RegExp;
  /** Whether `--part` leaves it out. */
  readonly isOnlyInFull?: boolean;
  /** Calls without which the workload has missed the phase. */
  readonly needs: readonly CallName[];
}

/** Leaves the store with data of two runs. The writes of the second one are only in the log. */
async function runTwice({ victim, work, start }: Scene): Promise<void> {
  await start();
  await work.put(5);
  await victim.member.stop("SIGTERM");
  await start();
  await work.put(5);
  await work.awaitQuiet();
}

async function join({ peers: [peer], start, launch, workOn }: Scene): Promise<void> {
  launch(peer);
  using client = workOn(peer);
  await client.awaitListening();
  await start(["--initial-cluster-state=existing"]);
}

/** The cases, by their ledgers, in which the restore has reported success. */
const restored = new WeakSet<Ledger>();

function snapshotOf(machine: Machine): string {
  return `${machine.disk}.db`;
}

async function restore(machine: Machine): Promise<Finished> {
  const flags = [...restoreFlags(machine.member), `--data-dir=${machine.dataDir}`];
  return await machine.run([
    "snapshot",
    "restore",
    snapshotOf(machine),
    "--keep-revision",
    ...flags,
  ]);
}

function conversion(): Phase {
  const awaitConverted = (work: Workload): Promise<unknown> =>
    work.awaitMetric("quorate_store_converting", (converting) => converting === 0);
  return {
    name: "conversion",
    isOnlyInFull: true,
    prepare: async ({ victim, work, start }) => {
      using released = unpackReleasedBuild("f4af8784");
      using _ = victim.useProgram(released.command);
      await start(["--store-format=1"]);
      await work.put(7);
      await victim.member.stop("SIGTERM");
    },
    run: async ({ work, start, arm }) => {
      arm();
      await start();
      await work.put(2);
      await awaitConverted(work);
      await work.put(1);
    },
    recover: async ({ victim: { dataDir }, work, start }) => {
      const isRefused = recordedFormat(dataDir) === 2;
      assert.ok(
        isRefused || valueFiles(dataDir).length === 0,
        "an older release would open value files",
      );
      await start();
      await awaitConverted(work);
    },
    focus: CHANGES,
    files: CONVERTED_FILES,
    needs: ["create", "write", "sync", "rename", "remove"],
  };
}

export const PHASES: readonly Phase[] = [
  {
    name: "first-start",
    prepare: async () => {},
    run: async ({ work, start, arm }) => {
      arm();
      await start();
      await work.put(3);
    },
    needs: ["mkdir", "create", "write", "sync", "rename"],
  },
  {
    name: "flush",
    prepare: runTwice,
    run: async ({ work, start, arm }) => {
      await start();
      arm();
      await work.put(9, MIB);
      await work.awaitMetric("quorate_store_flush_seconds_count", (count) => count > 0);
      await work.put(1);
    },
    needs: ["create", "write", "sync"],
  },
  {
    name: "log-release",
    prepare: async ({ victim, work, start }) => {
      await start();
      await work.putMany(RECORDS_BEFORE_CHECKPOINT);
      await victim.member.stop("SIGTERM");
      await start();
      await work.fillLog(10);
      await work.awaitQuiet();
    },
    run: async ({ work, start, arm }) => {
      await start(RELEASE_LOG);
      // A start may prepare a log file in the background, which would reach into the phase in some runs.
      await work.awaitQuiet(SETTLED_MS);
      const entries = await work.awaitMetric("quorate_log_entries", (count) => count > 0);
      arm();
      await work.putMany(256);
      await work.awaitMetric("quorate_store_flush_seconds_count", (count) => count > 0);
      await work.awaitMetric("quorate_log_entries", (count) => count < entries);
      // These writes reach a file that was released and is reused.
      await work.fillLog(5);
    },
    needs: ["sync", "rename", "remove"],
  },
  {
    name: "compaction",
    prepare: async ({ victim, work, start }) => {
      await start();
      await work.putMany(RECORDS_TO_COMPACT);
      await work.deleteMany();
      await work.put(2);
      await victim.member.stop("SIGTERM");
    },
    run: async ({ work, start, arm }) => {
      await start([...RELEASE_LOG, "--compaction-sleep-interval=1ms"]);
      await work.awaitQuiet();
      arm();
      await work.compact();
      await work.awaitMetric("quorate_store_flush_seconds_count", (count) => count > 0);
      await work.put(1);
    },
    needs: ["write", "sync"],
  },
  {
    name: "defragmentation",
    prepare: async (scene) => {
      await runTwice(scene);
      await scene.work.putMany(1024);
      await scene.victim.member.stop("SIGTERM");
      await scene.start();
      await scene.work.deleteMany();
      await scene.work.compact();
    },
    run: async ({ work, start, arm }) => {
      await start();
      await work.awaitQuiet();
      arm();
      await work.put(1);
      await work.defragment();
      await work.put(1);
    },
    needs: ["create", "write", "sync", "remove"],
  },
  {
    name: "value-rewrite",
    isOnlyInFull: true,
    prepare: runTwice,
    // The file that grows is sealed and rewritten, together with that of an earlier run.
    run: async ({ work, start, arm }) => {
      await start();
      await work.putMany(1, LARGE_BYTES);
      await work.put(1);
      await work.deleteMany();
      await work.put(1);
      await work.awaitQuiet();
      arm();
      await work.compact();
      await work.defragment();
      await work.put(1);
    },
    focus: CHANGES,
    files: CONVERTED_FILES,
    needs: ["create", "write", "sync", "rename", "remove"],
  },
  conversion(),
  {
    name: "snapshot-install",
    members: 3,
    // The victim misses entries that its peers then release.
    prepare: async ({ victim, peers, work, start, launch, workOn }) => {
      for (const peer of peers) launch(peer, RELEASE_LOG);
      await start();
      await work.put(5);
      await victim.member.stop("SIGTERM");
      using other = workOn(peers[0]);
      await other.awaitServing();
      await other.fillLog(5);
      // A member that stops flushes its store, so that it can release its log after the next start.
      await Promise.all(peers.map(({ member }) => member.stop("SIGTERM")));
      for (const peer of peers) launch(peer, RELEASE_LOG);
      for (const peer of peers) {
        using client = workOn(peer);
        await client.awaitServing();
        await client.awaitMetric("quorate_log_entries", (count) => count < 8);
        await client.awaitQuiet();
      }
    },
    // With one peer down, nothing is acknowledged without the victim.
    run: async ({ victim, peers, work, launch, arm }) => {
      launch(victim);
      await work.awaitListening();
      await work.awaitQuiet();
      arm();
      launch(peers[0]);
      await work.awaitServing();
      await work.put(3);
    },
    // The peer that was down has none of the new writes, so they can only come from the victim's disk.
    recover: async ({ peers, start, launch }) => {
      launch(peers[1]);
      await start();
    },
    needs: ["mkdir", "create", "write", "sync", "rename", "remove"],
  },
  {
    name: "join",
    members: 2,
    prepare: async ({ victim, peers: [peer], launch, workOn }) => {
      launch(peer, [`--initial-cluster=${peer.member.name}=${peer.member.peerUrl}`]);
      using client = workOn(peer);
      await client.awaitServing();
      await client.put(5);
      await client.addMember(victim.member.peerUrl);
      await peer.member.stop("SIGTERM");
    },
    run: async (scene) => {
      scene.arm();
      await join(scene);
      await scene.work.put(3);
    },
    recover: join,
    focus: ["sync"],
    needs: ["sync"],
  },
  {
    name: "restore",
    prepare: async ({ victim, work, start }) => {
      await start();
      await work.put(5);
      const endpoints = `--endpoints=${victim.member.endpoint}`;
      const saved = await victim.run(["ctl", endpoints, "snapshot", "save", snapshotOf(victim)]);
      assert.equal(saved.code, 0, saved.stderr);
      await victim.member.stop("SIGKILL");
      victim.load([]);
    },
    run: async ({ victim, ledger, arm }) => {
      arm();
      const { code, stderr } = await restore(victim);
      assert.ok(code === 0 || victim.hasFired, stderr);
      if (code === 0) restored.add(ledger);
    },
    // The second attempt is rejected if the first one was complete, but could not say so.
    recover: async ({ victim, ledger, start }) => {
      if (!restored.has(ledger)) await restore(victim);
      await start();
    },
    focus: ["sync"],
    needs: ["sync"],
  },
  {
    name: "shutdown",
    prepare: runTwice,
    run: async ({ victim, work, start, arm }) => {
      await start();
      await work.put(2);
      await work.awaitQuiet();
      arm();
      await victim.member.stop("SIGTERM");
    },
    needs: ["write", "sync"],
  },
  {
    name: "restart",
    prepare: runTwice,
    run: async ({ work, start, arm }) => {
      arm();
      await start();
      await work.put(3);
    },
    needs: ["open", "read", "write"],
  },
];
