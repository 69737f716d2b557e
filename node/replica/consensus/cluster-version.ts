/**
 * Maintains the cluster version, which is the lowest etcd version that any member serves, or the target of a downgrade. Each
 * release of Quorate serves the API of one etcd version. All versions in this file are etcd's, not Quorate's.
 */
import { encodeClusterVersionSet } from "../../../src/api/gen/command.ts";
import { encodeDowngradeInfo } from "../../../src/api/gen/maintenance.ts";
import type { BackendView } from "../../../src/backend/backend.ts";
import { CommandField } from "../../../src/state-machine/command.ts";
import type { StateMachine } from "../../../src/state-machine/state-machine.ts";
import { clusterVersionIn } from "../../../src/state-machine/versions.ts";
import type { MemberId } from "../../../src/raft/types.ts";
import { proposeInternal } from "./propose.ts";
import { ETCD_VERSION } from "../../base/runtime/version.ts";
import type { Replica } from "./replica.ts";

export interface MinorVersion {
  readonly major: number;
  readonly minor: number;
}

/** The version to assume if the data records none. */
const FIRST_CLUSTER_VERSION = "3.6.0";
/** The first version of etcd whose database records its storage version. */
const FIRST_WITH_STORAGE_VERSION: MinorVersion = { major: 3, minor: 6 };
const INT64_MAX = 2n ** 63n - 1n;

/** Returns the cluster version as `major.minor.patch`. */
export function clusterVersionOf(machine: Pick<StateMachine, "versions">): string {
  return machine.versions.cluster ?? FIRST_CLUSTER_VERSION;
}

/**
 * Returns the version to write into a snapshot of `view`, as `major.minor.patch`. Returns an empty string before 3.6, when etcd's
 * database had no version.
 *
 * The cluster version selects the rules by which entries are applied, and it may have changed since the view was opened. So it is
 * read from the view. If the snapshot had the current version, a standby or a restore would apply the entries between the view
 * and that change by the wrong rules.
 */
export async function snapshotVersionOf(view: BackendView): Promise<string> {
  const version = (await clusterVersionIn(view)) ?? FIRST_CLUSTER_VERSION;
  return compareMinor(minorOf(version), FIRST_WITH_STORAGE_VERSION) < 0 ? "" : version;
}

/**
 * Major and minor of `X.Y` or of a semantic version. Accepts leading zeros, as etcd does. Null if the text is neither.
 */
export function parseMinor(text: string): MinorVersion | null {
  const found = /^(\d+)\.(\d+)(?:\.(\d+)(?:-([0-9A-Za-z.-]*))?(?:\+([0-9A-Za-z.-]*))?)?$/.exec(
    text,
  );
  if (found === null) return null;
  const [, major = "", minor = "", patch = "0"] = found;
  const overflowsInt64 = [major, minor, patch].some((part) => BigInt(part) > INT64_MAX);
  return overflowsInt64 ? null : { major: Number(major), minor: Number(minor) };
}

/** The only version that a cluster may be downgraded to. */
export function olderMinor(version: string): MinorVersion {
  const { major, minor } = minorOf(version);
  return { major, minor: minor - 1 };
}

export function compareMinor(a: MinorVersion, b: MinorVersion): number {
  return a.major - b.major || a.minor - b.minor;
}

function minorOf(version: string): MinorVersion {
  return parseMinor(version) ?? { major: 0, minor: 0 };
}

export interface ObservedVersions {
  readonly cluster: MinorVersion;
  /** Target of the downgrade in progress; null if there is none. */
  readonly downgradeTarget: MinorVersion | null;
  /** The version that each member serves; null for a member that is not connected. */
  readonly members: readonly (MinorVersion | null)[];
}

/**
 * Returns the new cluster version, or null if it stays the same. As in etcd, the version rises only once every member is
 * connected. The version also falls when a member is replaced by an older one without a downgrade. That differs from etcd, where
 * older members refuse to start in a newer cluster.
 */
export function planClusterVersion(observed: ObservedVersions): MinorVersion | null {
  const { cluster, downgradeTarget: target } = observed;
  const known = observed.members.filter((each) => each !== null);
  const [lowest = cluster] = known.toSorted(compareMinor);
  if (compareMinor(lowest, cluster) < 0) return lowest;
  if (known.length < observed.members.length) return null;
  if (target === null) return compareMinor(lowest, cluster) > 0 ? lowest : null;
  // A downgrade lowers the cluster version first, while the members still serve the minor version above the target.
  const isOneMinorBelow = target.major === lowest.major && target.minor === lowest.minor - 1;
  return isOneMinorBelow && compareMinor(target, cluster) < 0 ? target : null;
}

export function isDowngradeComplete({
  downgradeTarget: target,
  members,
}: ObservedVersions): boolean {
  if (target === null) return false;
  return members.every((each) => each !== null && compareMinor(each, target) === 0);
}

/** The version that each member serves, this one first; null for a member that is not connected. */
function memberVersions({
  identity,
  machine,
  links,
}: Pick<Replica, "identity" | "machine" | "links">): (MinorVersion | null)[] {
  const peers = machine.members.list().filter(({ id }) => id !== identity.memberId);
  const versions = peers.map(({ id }) => links.etcdVersionOf(id as MemberId));
  return [ETCD_VERSION, ...versions].map((version) => (version === null ? null : minorOf(version)));
}

/**
 * Returns whether every connected member serves at least the version `minimum`. An RPC that was introduced in `minimum` is
 * offered only then, so that a client does not lose the RPC when it changes its endpoint.
 */
export function allMembersServe(
  replica: Pick<Replica, "identity" | "machine" | "links">,
  minimum: MinorVersion,
): boolean {
  return memberVersions(replica).every((each) => each === null || compareMinor(each, minimum) >= 0);
}

/** Announces a downgrade to `targetVersion`, `major.minor.patch`; null ends the downgrade in progress. */
export async function proposeDowngrade(
  replica: Pick<Replica, "loop" | "requestIds" | "stats">,
  targetVersion: string | null,
): Promise<void> {
  const info = { enabled: targetVersion !== null, targetVersion: targetVersion ?? "" };
  await proposeInternal(replica, CommandField.downgrade, Buffer.from(encodeDowngradeInfo(info)));
}

/** Keeps the cluster version and the downgrade up to date with what the members serve. */
export class ClusterVersion {
  readonly #replica: Replica;
  #proposing = false;

  constructor(replica: Replica) {
    this.#replica = replica;
  }

  /**
   * Proposes a new cluster version, or the end of a completed downgrade, if one is due. Runs on the leader, when it is elected
   * and then once a second.
   */
  tick(): void {
    if (this.#proposing) return;
    const observed = this.#observe();
    const next = planClusterVersion(observed);
    if (next === null && !isDowngradeComplete(observed)) return;
    this.#proposing = true;
    (next === null ? this.#endDowngrade() : this.#set(next))
      .catch(() => {}) // retried a second later
      .finally(() => {
        this.#proposing = false;
      });
  }

  #observe(): ObservedVersions {
    const { machine } = this.#replica;
    const { enabled, targetVersion } = machine.versions.downgrade;
    return {
      cluster: minorOf(clusterVersionOf(machine)),
      downgradeTarget: enabled ? minorOf(targetVersion) : null,
      members: memberVersions(this.#replica),
    };
  }

  async #set({ major, minor }: MinorVersion): Promise<void> {
    const { machine, logger } = this.#replica;
    const before = clusterVersionOf(machine);
    const version = `${major}.${minor}.0`;
    const body = Buffer.from(encodeClusterVersionSet({ version }));
    await proposeInternal(this.#replica, CommandField.clusterVersion, body);
    logger.info({ before, version }, "cluster version changed");
  }

  async #endDowngrade(): Promise<void> {
    const { machine, logger } = this.#replica;
    const { targetVersion } = machine.versions.downgrade;
    await proposeDowngrade(this.#replica, null);
    logger.info({ version: targetVersion }, "cluster has been downgraded");
  }
}
