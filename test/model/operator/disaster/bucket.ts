/**
 * A bucket with the archive and the backups of a cluster, and the programs that use it. The files are modeled. The rules that say
 * which cluster continues which are the real ones, and get only what the operator puts into its Jobs and its Deployment.
 */
import type { Job } from "../../../../operator/backup/objects.ts";
import { DEPLOYMENT } from "../../../../operator/kube/resources.ts";
import { minRevisionAt } from "../../../../src/api/bump-revision.ts";
import {
  type LeftBehind,
  type Lineage,
  type Note,
  type Period,
  endsWith,
  leftBehindBy,
  planNotes,
} from "../../../../src/backup/succession.ts";
import { LINEAGE_VARIABLE, lastStateOf } from "../../../../src/backup/succession-notes.ts";
import { resultOf } from "../../../../operator/transfer/newest.ts";
import type { TransferFailure, TransferResult } from "../../../../src/backup/transfer/result.ts";
import { clusterIdOf } from "../identities.ts";
import { endJob, flagOf } from "../jobs.ts";
import type { Sandbox } from "../sandbox.ts";

export interface StoredState extends Period {
  readonly writes: readonly number[];
  readonly key?: string;
}

interface Folder {
  periods: StoredState[];
  readonly notes: Note[];
}

type WithPod = Pick<Job, "spec"> & { readonly spec: { readonly replicas?: number } };

const ARCHIVE_EVERY_MS = 5_000;
const UNREACHABLE: TransferFailure = {
  kind: "failure",
  reason: "StoreUnreachable",
  message: "the store does not answer",
};

export class Bucket {
  readonly #sandbox: Sandbox;
  readonly archive: Folder = { periods: [], notes: [] };
  readonly backups: Folder = { periods: [], notes: [] };
  /** For each restored cluster: the state that it began with, and the revision that it was raised to. */
  readonly restored = new Map<string, { readonly from: StoredState; readonly revision: number }>();
  /** While this is set, the archiver neither reads nor writes. */
  isArchiverSlow = false;
  /** What each search reports that it has passed over. */
  skipped: string[] = [];
  #isReachable = true;
  #isArchiveRead = false;
  #leftBehind: readonly LeftBehind[] = [];

  constructor(sandbox: Sandbox) {
    this.#sandbox = sandbox;
    const { api, time, gauges, archives, backups, restores } = sandbox;
    archives.start({
      kube: api.operator,
      recorder: { event: () => {} },
      gauges,
      wall: () => time.wall(),
      image: { image: "example.org/quorate:1", pullPolicy: "IfNotPresent", pullSecrets: [] },
    });
    archives.report = () => ({
      leftBehind: this.#leftBehind,
      revision: this.archive.periods.at(-1)?.revision ?? 0,
      ...(this.#isArchiveRead ? {} : { restorableFrom: null, restorableTo: null }),
    });
    backups.onStored = (job, result, { writes }) => {
      const key = `kv/${flagOf(job, "backup-name")}-${flagOf(job, "backup-uid")}/snapshot.db.gz`;
      const state = { ...this.#stateOf(result.clusterId, writes), key };
      this.backups.periods.push(state);
      const leftBehind = review(this.backups, result.clusterId, job);
      return { ...result, revision: state.revision, leftBehind };
    };
    backups.onRemoved = (uid) => {
      this.backups.periods = this.backups.periods.filter(
        ({ key }) => key?.includes(`-${uid}/`) !== true,
      );
    };
    restores.bucket = (job) => this.#read(job);
    this.#every(ARCHIVE_EVERY_MS, () => this.#archive());
    this.#every(1_000, () => {
      for (const job of restores.placed("newest-archived"))
        endJob(api, time, job, this.#search(this.archive));
      for (const job of restores.placed("newest-backup"))
        endJob(api, time, job, this.#search(this.backups));
    });
  }

  get states(): readonly StoredState[] {
    return [...this.archive.periods, ...this.backups.periods];
  }

  setReachable(isReachable: boolean): void {
    this.#isReachable = isReachable;
    this.#sandbox.backups.failing = isReachable ? 0 : 1;
  }

  /** Adds the archive of a cluster that has ended a minute ago. */
  addHistory(clusterId: string, writes: readonly number[]): void {
    const toMs = this.#sandbox.time.wall() - 60_000;
    this.archive.periods.push({ ...this.#stateOf(clusterId, writes), fromMs: toMs, toMs });
  }

  #every(ms: number, work: () => void): void {
    work();
    this.#sandbox.time.after(ms, () => this.#every(ms, work));
  }

  #stateOf(clusterId: string, writes: readonly number[]): StoredState {
    const nowMs = this.#sandbox.time.wall();
    const revision = (this.restored.get(clusterId)?.revision ?? 1) + writes.length;
    const range = { fromMs: nowMs, toMs: nowMs, firstRevision: revision, revision };
    return { name: clusterId, clusterId, ...range, writes: [...writes] };
  }

  #archive(): void {
    const { api, world } = this.#sandbox;
    const [deployment] = api.store.all(DEPLOYMENT) as unknown as WithPod[];
    if (deployment?.spec.replicas !== 1) {
      this.#leftBehind = [];
      this.#isArchiveRead = false;
      return;
    }
    const serving = [...world.lineages.values()].find(({ leader }) => leader !== null);
    if (serving === undefined || !this.#isReachable || this.isArchiverSlow) return;
    this.#isArchiveRead = true;
    const { clusterId, writes } = serving;
    const state = this.#stateOf(clusterId, writes);
    const { fromMs, firstRevision } =
      this.archive.periods.find(({ name }) => name === clusterId) ?? state;
    const others = this.archive.periods.filter(({ name }) => name !== clusterId);
    this.archive.periods = [...others, { ...state, fromMs, firstRevision }];
    this.#leftBehind = review(this.archive, clusterId, deployment);
  }

  #search(folder: Folder): TransferResult {
    if (!this.#isReachable) return UNREACHABLE;
    if (folder.periods.length === 0)
      return { kind: "newest", newest: null, continued: [], skipped: this.skipped };
    const found = newestIn(folder);
    return resultOf(folder, "kind" in found ? null : found, this.skipped);
  }

  #read(job: Job): (StoredState & { readonly password: null }) | TransferFailure {
    if (!this.#isReachable) return UNREACHABLE;
    const [key, id] = [flagOf(job, "key"), flagOf(job, "cluster-id")];
    const from =
      key === "" && id === ""
        ? newestIn(this.archive)
        : this.states.find((each) =>
            key === "" ? each.name === id && each.key === undefined : each.key === key,
          );
    if (from === undefined || "kind" in from) return from ?? notFound(`there is no ${key}${id}`);
    const revision = minRevisionAt(this.#sandbox.time.wall());
    this.restored.set(clusterIdOf(flagOf(job, "nonce")), { from, revision });
    return { ...from, password: null };
  }
}

function review(folder: Folder, own: string, { spec }: Pick<Job, "spec">): LeftBehind[] {
  const variable = spec.template.spec.containers[0]?.env?.find(
    ({ name }) => name === LINEAGE_VARIABLE,
  );
  const lineage = JSON.parse((variable?.["value"] as string | undefined) ?? "{}") as Lineage;
  folder.notes.push(...planNotes(folder, own, lineage));
  return leftBehindBy(folder, own).map(lastStateOf);
}

function newestIn(folder: Folder): StoredState | TransferFailure {
  const [newest = folder.periods.at(-1), other] = endsWith("open", folder);
  if (newest === undefined) return notFound("the folder is empty");
  return other === undefined ? newest : notFound(`${newest.name} and ${other.name} are unrelated`);
}

function notFound(message: string): TransferFailure {
  return { kind: "failure", reason: "NotFound", message };
}
