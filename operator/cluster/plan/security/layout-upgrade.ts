/** Moves a cluster to the newest layout when it needs the checks of that layout. A layout that the spec names is kept. */
import type { DefaultedClusterSpec } from "../../../api/gen/types.ts";
import type { Action } from "../../model/action.ts";
import type { ClusterView } from "../../model/cluster-view.ts";
import { managedCertificatesOf } from "../../model/managed-certificates.ts";
import { clusterNames } from "../../model/names.ts";
import { REMEDIES } from "../../model/remedies.ts";
import { write } from "../../model/step.ts";
import { entriesIn, isRevoked } from "../../model/user-certificates.ts";
import { checksPeerHost, hasOwnRevocations, mountsRevocations } from "../../objects/arguments.ts";
import { LAYOUTS_WITHOUT_CHECKS, NEWEST_LAYOUT } from "../../objects/layout.ts";
import { rolloutStateFor } from "../rollout/rollout-rollback.ts";
import { mayAccept } from "../spec-acceptance.ts";

/**
 * Pins the newest layout in two cases. A rollout follows.
 * - A certificate is revoked, so the members must read the revocation list.
 * - The members restart for another version anyway, and would accept every certificate of a supplied CA as that of a peer.
 */
export function planLayoutUpgrade(view: ClusterView): Action | null {
  const { spec, journal } = view;
  const { lastGood, failed } = journal;
  const isUpgradable =
    spec.layoutRevision === undefined && LAYOUTS_WITHOUT_CHECKS.has(journal.pinned.layoutRevision);
  if (!isUpgradable || failed !== null || !mayAccept(view)) return null;
  const pinned = { ...journal.pinned, layoutRevision: NEWEST_LAYOUT };
  const source = { spec, pinned };
  const [, peer] = managedCertificatesOf(view);
  const changesVersion = lastGood !== null && lastGood.pinned.version !== pinned.version;
  const isNeeded =
    (hasRevokedCertificates(view) && mountsRevocations(source)) ||
    (changesVersion && peer.from !== null && checksPeerHost(source));
  return isNeeded ? write(view, { pinned, ...rolloutStateFor(view, source) }) : null;
}

export function hasRevokedCertificates({ observed: { cluster, secrets } }: ClusterView): boolean {
  const record = secrets.get(clusterNames(cluster.metadata.name).userCertificates);
  return entriesIn(record).some(isRevoked);
}

/** Returns what in the spec keeps members from reading the operator's revocation list, or null if nothing does. */
export function whyListIsNotRead(spec: DefaultedClusterSpec): string | null {
  if (hasOwnRevocations(spec))
    return `they use your own revocation list: ${REMEDIES.removeOwnRevocations()}`;
  return LAYOUTS_WITHOUT_CHECKS.has(spec.layoutRevision ?? NEWEST_LAYOUT)
    ? `the cluster's spec names the layout ${spec.layoutRevision}: ${REMEDIES.useNewestLayout(NEWEST_LAYOUT)}`
    : null;
}
