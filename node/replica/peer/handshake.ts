/** The handshake that begins each stream between members. */
import { handshake } from "../../../src/api/gen/peer.ts";
import type { Handshake } from "../../../src/api/gen/peer.ts";
import { isUnsupported, OLDEST_SUPPORTED } from "../../../src/base/releases.ts";
import type { Identity } from "../storage/data-dir.ts";
import type { MemberId } from "../../../src/raft/types.ts";
import { ETCD_VERSION, QUORATE_VERSION } from "../../base/runtime/version.ts";

/** The versions of the peer protocol that this release speaks, both inclusive. */
export const PROTOCOL_MIN = 5;
export const PROTOCOL_MAX = 5;

/** A member that a peer rejects with this text stops. Members of all versions compare the text, so it must not change. */
export const REMOVED_REFUSAL = "the member has been removed from the cluster";

/**
 * The fields of a handshake that show whether a member's disk has lost entries or votes
 * (node/replica/disk-identity/disk-identity.ts):
 * - `standing`: what the sender's disk holds.
 * - `sighting`: what the sender has seen of the receiver.
 * - `running`: whether the run in that sighting is connected to the sender now.
 * - `reinstatement`: sent by a leader to a suspended member.
 */
export type Evidence = Pick<Handshake, "standing" | "sighting" | "running" | "reinstatement">;

/** Returns this member's handshake for the peer `to`. `peerUrls` are this member's own; omit them if unknown or irrelevant. */
export function makeHandshake(
  self: Identity,
  to: MemberId,
  refusal = "",
  peerUrls: readonly string[] = [],
): Handshake {
  return handshake({
    clusterId: self.clusterId,
    from: self.memberId,
    to,
    incarnation: self.idSeed,
    protocolMin: PROTOCOL_MIN,
    protocolMax: PROTOCOL_MAX,
    version: QUORATE_VERSION,
    refusal,
    peerUrls,
    etcdVersion: ETCD_VERSION,
  });
}

/** Returns why this member rejects a peer with the handshake `theirs`, or "" if it accepts the peer. */
export function refusalOf(
  self: Identity,
  theirs: Handshake,
  isRemoved: (id: MemberId) => boolean,
): string {
  if (theirs.clusterId !== self.clusterId) {
    return `it belongs to cluster ${theirs.clusterId.toString(16)}, this member to ${self.clusterId.toString(16)}`;
  }
  if (theirs.incarnation !== self.idSeed)
    return "it belongs to a cluster with the same ID, but one of the two was restored from another snapshot";
  if (theirs.to !== self.memberId) {
    return `it asked for member ${theirs.to.toString(16)}, this is ${self.memberId.toString(16)}`;
  }
  if (theirs.from === self.memberId) return "it has the ID of this member";
  if (isRemoved(theirs.from as MemberId)) return REMOVED_REFUSAL;
  if (isUnsupported(theirs.version)) return unsupportedPeer(theirs.from, theirs.version);
  if (theirs.protocolMin > PROTOCOL_MAX || theirs.protocolMax < PROTOCOL_MIN) {
    const them = `member ${theirs.from.toString(16)} of version ${theirs.version}`;
    const us = `member ${self.memberId.toString(16)} of version ${QUORATE_VERSION}`;
    return `${them} speaks peer protocol ${theirs.protocolMin} to ${theirs.protocolMax}, ${us} speaks ${PROTOCOL_MIN} to ${PROTOCOL_MAX}`;
  }
  return "";
}

/** Says why this member does not work with the member `peer`, which runs an unsupported version. The logs of both show it. */
export function unsupportedPeer(peer: bigint, version: string): string {
  return `member ${peer.toString(16)} runs Quorate ${version}, and ${QUORATE_VERSION} works only with ${OLDEST_SUPPORTED} and later: upgrade all members to ${OLDEST_SUPPORTED} first, or stop all members and upgrade them together`;
}
