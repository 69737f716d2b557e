/** The cluster version that the members have agreed on, and a downgrade in progress. */
import { decodeDowngradeInfo, encodeDowngradeInfo } from "../api/gen/maintenance.ts";
import type { DowngradeInfo } from "../api/gen/maintenance.ts";
import type { BackendView, BucketReader, BucketWriter } from "../backend/backend.ts";
import { Bucket } from "../backend/buckets.ts";
import { checkedPayload, toRecordKey } from "../backend/record.ts";

/** Keys in the bucket `meta`. The values are `major.minor.patch` as text, and an etcdserverpb.DowngradeInfo. */
const CLUSTER_VERSION_KEY = Buffer.from("clusterVersion");
const DOWNGRADE_KEY = Buffer.from("downgrade");
const NO_DOWNGRADE: DowngradeInfo = { enabled: false, targetVersion: "" };

/**
 * Says whether an entry is applied as in etcd 3.7 or as in 3.6. That depends on this cluster's version, or on the version of the
 * followed cluster if the entry is from its log.
 */
export type Rules = Pick<Versions, "uses37Rules">;

export class Versions {
  readonly #buffer: BucketReader & BucketWriter;
  #clusterVersion: string | null;
  #uses37Rules = false;
  #downgrade: DowngradeInfo;

  constructor(buffer: BucketReader & BucketWriter) {
    this.#buffer = buffer;
    const cluster = buffer.getSync(Bucket.meta, CLUSTER_VERSION_KEY);
    this.#clusterVersion = cluster === undefined ? null : Buffer.from(cluster).toString();
    this.#uses37Rules = isSince37(this.#clusterVersion);
    const downgrade = buffer.getSync(Bucket.meta, DOWNGRADE_KEY);
    this.#downgrade = downgrade === undefined ? NO_DOWNGRADE : decodeDowngradeInfo(downgrade);
  }

  /** The cluster version, as `major.minor.patch`; null if it was never set. */
  get cluster(): string | null {
    return this.#clusterVersion;
  }

  /**
   * Whether entries are applied by the rules of etcd 3.7, which differ from those of 3.6 in some permissions and in negative
   * revisions. All members must apply an entry in the same way, so the rules take effect with the entry that sets the cluster
   * version to 3.7.
   */
  get uses37Rules(): boolean {
    return this.#uses37Rules;
  }

  /** The target version is `major.minor.patch`; empty if no downgrade is in progress. */
  get downgrade(): DowngradeInfo {
    return this.#downgrade;
  }

  setCluster(version: string): void {
    this.#clusterVersion = version;
    this.#uses37Rules = isSince37(version);
    this.#buffer.put(Bucket.meta, CLUSTER_VERSION_KEY, Buffer.from(version));
  }

  setDowngrade({ enabled, targetVersion }: DowngradeInfo): void {
    this.#downgrade = enabled ? { enabled, targetVersion } : NO_DOWNGRADE;
    this.#buffer.put(Bucket.meta, DOWNGRADE_KEY, Buffer.from(encodeDowngradeInfo(this.#downgrade)));
  }
}

/** The cluster version at the time of a view of the store; null if it was never set. */
export async function clusterVersionIn(view: BackendView): Promise<string | null> {
  const key = toRecordKey(Bucket.meta, CLUSTER_VERSION_KEY);
  const [stored] = await view.getMany([key]);
  return stored === undefined ? null : Buffer.from(checkedPayload(key, stored)).toString();
}

/** Whether a cluster of this version, `major.minor.patch`, applies entries by the rules of etcd 3.7. */
export function isSince37(version: string | null): boolean {
  const [major = 0, minor = 0] = (version ?? "").split(".").map(Number);
  return major > 3 || (major === 3 && minor >= 7);
}
