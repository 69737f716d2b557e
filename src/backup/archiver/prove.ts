/**
 * Implements `archive prove`, a test restore. It restores the archive to a member's current revision, and compares the hash of
 * the result with the member's HashKV. The outcome is stored in the archive, and is called a proof. A difference counts against
 * the archive only if a second member confirms that hash, because the archiver then goes on from a snapshot of the members.
 */
import { randomBytes } from "node:crypto";
import { mkdtemp, rm } from "node:fs/promises";
import { join } from "node:path";
import { NEWEST_REVISION } from "../../base/hash-revision.ts";
import { ClientError } from "../../client/client.ts";
import { type Time, sleep } from "../../process/time.ts";
import { hashOf } from "../transfer/comparison.ts";
import { keepRevisionFlags, runQuorate } from "../transfer/quorate.ts";
import { type ArchiveProveResult, TransferError } from "../transfer/result.ts";
import {
  type Choice,
  type SourceOptions,
  chooseSource,
  openClient,
  toTransferError,
} from "../transfer/source.ts";
import type { ArchiveStore } from "./archive-store.ts";
import { fetchArchive } from "./fetch.ts";
import { proofKey } from "./layout.ts";
import { findPlace } from "./place.ts";

export interface ProveOptions {
  readonly archive: ArchiveStore;
  readonly source: SourceOptions;
  /** Command line of the program `quorate`. */
  readonly quorate: readonly string[];
  /** An existing folder with space for the snapshot, the log and the restored data. */
  readonly folder: string;
  readonly time: Time;
  readonly log: (line: string) => void;
}

/** How long to wait for the archive to reach the member's revision. */
const CATCH_UP_MS = 120_000;
/** The pause between two attempts to fetch the archive during that wait. */
const FETCH_RETRY_MS = 2_000;

/** A member's answer to HashKV, and the ID of its cluster, and what the other members say to it. */
interface HashedState extends Omit<Choice, "sources" | "hashed"> {
  readonly clusterId: bigint;
  readonly revision: number;
  readonly compactRevision: number;
  readonly hash: number;
}

/**
 * Restores the archive, compares it with the cluster, and stores the result in the archive. Rejects with "SnapshotDamaged" if the
 * data differ or a file is damaged. When the archiver reads such a result, it takes a new snapshot. Rejects with "Failed",
 * and stores nothing, if it is unknown whether the member is right.
 */
export async function proveArchive(
  options: ProveOptions,
): Promise<Omit<ArchiveProveResult, "seconds">> {
  const { archive, source, time, log } = options;
  const expected = await hashOfMember(source);
  const { revision, clusterId, finding } = expected;
  log(finding);
  log(`restoring revision ${revision}`);
  const folder = await mkdtemp(join(options.folder, "prove-"));
  const storeProof = async (
    outcome: "provedAt" | "differedAt",
    hash: number | null,
  ): Promise<void> => {
    const { folder: historyFolder } = await findPlace(archive, clusterId, source.signal);
    const key = proofKey(historyFolder, time.wall(), randomBytes(4).toString("hex"));
    const proof = { revision, hash, [outcome]: new Date(time.wall()).toISOString() };
    await archive.createJson(key, proof, source.signal);
  };
  try {
    const hash = await hashOfArchive(options, folder, expected).catch(async (thrown: unknown) => {
      if (thrown instanceof TransferError && thrown.reason === "SnapshotDamaged")
        await storeProof("differedAt", null);
      throw thrown;
    });
    const isEqual = hash === expected.hash;
    // If no member contradicts the others, their data is what the clients get.
    const isConclusive = isEqual ? !expected.isSplit : expected.isConfirmed || expected.isUnanimous;
    if (!isConclusive)
      throw new TransferError(
        "Failed",
        `it is unknown whether the archive or a member is wrong: at revision ${revision} the archive's hash is ${hash}, and the member's ${expected.hash}, but ${finding}. Compare all members with quorate ctl endpoint hashkv --cluster, and name all of them in --endpoints`,
      );
    await storeProof(isEqual ? "provedAt" : "differedAt", hash);
    if (isEqual) return { kind: "archiveProve", revision, hash };
    throw new TransferError(
      "SnapshotDamaged",
      `the archive differs from the cluster: at revision ${revision} its hash is ${hash}, and that of the cluster ${expected.hash}`,
    );
  } finally {
    await rm(folder, { recursive: true, force: true });
  }
}

async function hashOfMember(source: SourceOptions): Promise<HashedState> {
  const client = await openClient(source);
  try {
    const { sources, hashed, ...choice } = await chooseSource(client, { ...source, kind: "proof" });
    const [member] = sources;
    const { hash, revision, compactRevision } =
      hashed ?? (await hashOf(client, member, NEWEST_REVISION, source.signal));
    return { ...choice, clusterId: member.clusterId, revision, compactRevision, hash };
  } catch (thrown) {
    throw thrown instanceof ClientError ? toTransferError(thrown) : thrown;
  } finally {
    client.close();
  }
}

/** Restores the archive in `folder`, up to the revision that the member has hashed. Returns the hash of the restored data. */
async function hashOfArchive(
  { archive, source, quorate, time, log }: ProveOptions,
  folder: string,
  { clusterId, revision, compactRevision }: HashedState,
): Promise<number> {
  const { signal } = source;
  const target = { kind: "revision", revision } as const;
  const wanted = {
    archive,
    target,
    clusterId: clusterId.toString(16),
    // Leaves out the clusters that this one has replaced, in which the same revision means other data.
    isOwnOnly: true,
    signal,
    log,
  };
  const deadline = time.now() + CATCH_UP_MS;
  const fetchDir = join(folder, "archive");
  // The archive lags behind the cluster, so it may not have the revision yet.
  let files = null;
  while (files === null) {
    files = await fetchArchive(wanted, fetchDir).catch((thrown: unknown) => {
      const isNotArchivedYet = thrown instanceof TransferError && thrown.reason === "NotFound";
      if (!isNotArchivedYet || time.now() > deadline) throw thrown;
      return null;
    });
    if (files === null) await sleep(time, FETCH_RETRY_MS, signal);
    signal.throwIfAborted();
  }
  const dataDir = join(folder, "data");
  const sourceArgs = [files.base, `--log=${files.log}`, `--to-revision=${revision}`];
  const dataDirFlag = `--data-dir=${dataDir}`;
  const keepFlags = await keepRevisionFlags(quorate, signal);
  await runQuorate(
    quorate,
    ["snapshot", "restore", ...sourceArgs, ...keepFlags, dataDirFlag, "--write-out=json"],
    signal,
  );
  // The hash must use the member's compact revision, because the cluster may have compacted after `revision`.
  const compacted = compactRevision > 0 ? [`--compact-revision=${compactRevision}`] : [];
  const hashArgs = ["hashkv", dataDirFlag, `--rev=${revision}`, ...compacted, "--write-out=json"];
  const found = JSON.parse(await runQuorate(quorate, hashArgs, signal)) as Pick<
    HashedState,
    "hash" | "compactRevision"
  >;
  if (found.compactRevision > Math.max(compactRevision, 0))
    throw new TransferError(
      "Failed",
      `the hashes cannot be compared, because the cluster was just compacted at revision ${found.compactRevision}: run the command again`,
    );
  return found.hash;
}
