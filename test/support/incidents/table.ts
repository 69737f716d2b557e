/** All staged incidents. */
import { CONNECTIONS, ETCD, FLOODS, READERS } from "./clients.ts";
import { DAMAGE, DIFFERENCES, FOUNDER, LOST_DISKS, ONLY_MEMBER } from "./disks.ts";
import { MEMORY, PAUSES, PROCESSES, RESOURCES } from "./machines.ts";
import { CERTIFICATES, NAMES } from "./names-and-certificates.ts";
import type { Series } from "./scene.ts";
import { SICK_DISKS, SICK_LINKS, SICK_READS } from "./sick-members.ts";
import { STANDBYS, TAKEOVERS } from "./standbys.ts";

/**
 * Each group is a job, in which three series run at once, the longest first. The peer traffic of sick members passes through the
 * test's process, so those stay apart from the series whose clients keep that process busy.
 */
export const GROUPS: Readonly<Record<string, readonly Series[]>> = {
  "links and standbys": [SICK_LINKS, STANDBYS, TAKEOVERS, SICK_READS, NAMES, MEMORY, ONLY_MEMBER],
  "disks and processes": [SICK_DISKS, PROCESSES, DAMAGE, DIFFERENCES, LOST_DISKS, FOUNDER, PAUSES],
  "clients and resources": [READERS, FLOODS, CERTIFICATES, RESOURCES, CONNECTIONS, ETCD],
};

/** The short form has one series for each place of a fault: the network, the disk, the process, the setup, and the clients. */
export const COMMON: typeof GROUPS = {
  "links, data, and certificates": [SICK_LINKS, DAMAGE, DIFFERENCES, CERTIFICATES],
  "processes and clients": [PROCESSES, READERS],
};

/** Alerts about members whose cause no incident stages, with the reason. Their rules are tested on recorded events. */
export const UNSTAGED_ALERTS: Readonly<Record<string, string>> = {
  ApplyBehind:
    "4,000 entries stay unapplied only while clients take all CPUs from the member, and then that is the first finding",
  RestartWouldTakeLong:
    "it takes 200,000 writes while only the store's disk hangs, and the slow disk of the tests also holds up the WAL",
};
