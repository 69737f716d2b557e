/**
 * Defines the paths and ids in a member's pod. They belong to a layout revision. A newer operator keeps rendering the old
 * revisions, so that upgrading the operator restarts no pod. `plan/security/layout-upgrade.ts` decides when a cluster leaves one.
 */

/**
 * From v2 on, the rules that spread members over nodes and zones leave out a surge member. From v3 on, members reject revoked
 * certificates of QuorateUsers, and peers whose certificate lacks the members' host name.
 */
export const LAYOUTS: ReadonlySet<string> = new Set(["v1", "v2", "v3"]);
export const LAYOUTS_WITHOUT_CHECKS: ReadonlySet<string> = new Set(["v1", "v2"]);
export const NEWEST_LAYOUT = "v3";

/** The volume's mount point. Members use a folder on it, since a file system may have entries of its own at its root. */
export const DATA_DIR = "/var/lib/quorate";
export const MEMBER_DIR = "/var/lib/quorate/data";
export const BOOT_DIR = "/etc/quorate/boot";
export const SERVER_TLS_DIR = "/etc/quorate/tls/server";
export const PEER_TLS_DIR = "/etc/quorate/tls/peer";
export const REVOCATIONS_DIR = "/etc/quorate/tls/revocations";
/** User and group in the image. */
export const USER_ID = 65_532;
