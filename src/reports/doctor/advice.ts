/**
 * The texts that `quorate ctl doctor` prints with a finding: the usual effect and remedy of each kind of fault. They follow a
 * sentence about the fault, so "it" is usually the affected member. A rule that detects a fault can give more specific texts.
 */
import type { FaultKind } from "./fault.ts";

const CALLS_WAIT = "Calls to this member wait. If it is the leader, all writes wait.";
const CLOSE_CONNECTIONS =
  "Stop the client that leaks connections. `ss -tn` on the member's machine lists them. Or raise the limit on open files (LimitNOFILE, ulimit -n).";

export const ADVICE: Readonly<Record<FaultKind, readonly [effect: string, remedy: string]>> = {
  down: [
    "The cluster tolerates one failure less.",
    "Read its last log line to see why it stopped, and start it. If its disk is lost, replace the member (docs/recovery.md).",
  ],
  unreachable: [
    "Clients may not reach it either.",
    "Check its --advertise-client-urls and its certificate, or name its address in --endpoints.",
  ],
  crashed: [
    "Its clients had to connect again.",
    "Read the end of its previous log, and the kernel's log for an out-of-memory kill or a reboot.",
  ],
  restarted: [
    "Its clients had to connect again.",
    "Restart members one at a time, and give clients the endpoints of all of them.",
  ],
  paused: [
    CALLS_WAIT,
    "Find what froze it: a migration or snapshot of its virtual machine, swapping, SIGSTOP, or a log output that blocks.",
  ],
  stalled: [CALLS_WAIT, "Give it CPUs of its own, or move other work off its machine."],
  stuck: [CALLS_WAIT, "Restart it, and check its disk."],
  throttled: [CALLS_WAIT, "Raise its CPU limit, or remove the limit and keep the request."],
  slowDisk: [
    "Writes through this member wait for its disk. If the majority needs this member, all writes wait.",
    "Find what else uses the disk, or give the WAL a faster one (--wal-dir). `quorate ctl doctor --disk=DIR` measures a disk.",
  ],
  slowNetwork: [
    "Writes and linearizable reads that need this path wait for it.",
    "Check the path for congestion, packet loss, and an MTU that is too small, and the load of the machines.",
  ],
  partition: [
    "A member without a path to the leader serves only serializable reads.",
    "Check routes, firewalls, and network policies between the peer URLs.",
  ],
  election: [
    "Writes wait during an election, and those in flight may fail.",
    "Look for packet loss and overloaded machines. Between distant sites, raise --election-timeout and --heartbeat-interval.",
  ],
  noQuorum: [
    "Without a quorum, writes and linearizable reads fail.",
    "Start the missing members or repair the network, and delete no data. If most disks are lost for good, see docs/recovery.md.",
  ],
  behind: [
    "Its watchers and serializable reads see old data, and its linearizable reads wait.",
    "If it does not catch up, check its disk, CPU, and network.",
  ],
  quota: [
    "At the quota, the cluster rejects puts and new leases.",
    "Delete what is not needed, compact, and defragment, or raise --quota-backend-bytes (docs/disk-space.md).",
  ],
  prefixLimit: [
    "At its limit, a prefix gets no new or clearly larger keys. Deletes and other prefixes still work.",
    "Stop the client that fills it and delete its keys, or raise the limit in --prefix-limits (docs/disk-space.md).",
  ],
  fragmented: [
    "The unused space counts toward its quota.",
    "Run `quorate ctl defrag` for one member at a time. An etcd member serves nothing meanwhile.",
  ],
  diskFull: [
    "With a full disk, a member rejects puts and new leases.",
    "Free or add disk space, or delete keys and compact. The member resumes by itself (docs/disk-space.md).",
  ],
  memory: [
    "It slows down, and the kernel may kill it.",
    "Raise its memory limit, or delete keys and compact (docs/disk-space.md).",
  ],
  clock: [
    "Certificates, tokens, and the times in its log may be wrong. Leases and elections do not depend on it.",
    "Check the time service of its machine, such as chrony.",
  ],
  certificate: [
    "With an expired certificate, new connections fail.",
    "Replace the file. The member loads it without a restart (docs/tls.md).",
  ],
  damaged: [
    "It served nothing until it was rebuilt.",
    "Its log names the file. Replace the disk if it happens again.",
  ],
  differs: [
    "Clients get different answers from different members.",
    "Replace or rebuild the member that differs from the majority (docs/recovery.md).",
  ],
  frozen: [
    "It rejects writes.",
    "Move its clients to the other cluster. After a switch, this one can follow it with `quorate ctl follow begin`. Do not disarm the alarm while the other cluster runs (docs/standby.md).",
  ],
  following: [
    "Its data is out of date. If it had to take over now, the latest writes would be lost.",
    "Start the followed cluster, or correct --follow-endpoints, --follow-user, and the password and certificate files (docs/standby.md).",
  ],
  secondWriter: [
    "Their data drifts apart, and one of them will lose its writes.",
    "Stop one of the two clusters, and move its clients to the other (docs/standby.md).",
  ],
  overloaded: [
    'Writes wait, and can fail with "too many requests".',
    "Slow down the clients that write most.",
  ],
  slowWatcher: [
    "Its client sees old data. The watch is canceled when its revision is compacted.",
    "Restart that client, or make it read faster. `quorate ctl watchers` lists all watchers.",
  ],
  connections: ["At the limit, it closes new connections.", CLOSE_CONNECTIONS],
  slowCalls: [
    "Clients wait, and no fault of a member explains it.",
    "Make those calls smaller or fewer. The member's log describes each slow request (docs/troubleshooting.md).",
  ],
  heavyCaller: [
    "Other clients of this member wait for it.",
    "Slow that client down, or have it read in pages and watch instead of polling.",
  ],
  failedCalls: [
    "No fault of a member explains it.",
    "Check the timeouts and the load of the clients. `quorate ctl events` lists the calls.",
  ],
  failingClient: [
    "The members reject these calls, so that part of the client's work does not get done.",
    "Correct what the error names: its requests, its permissions, or a limit of the members. Its own log says more.",
  ],
  stuckClient: [
    "The client gets no error, so it keeps waiting.",
    "Restart that client (docs/troubleshooting.md).",
  ],
  rejectedConnections: ["Those clients are not served.", CLOSE_CONNECTIONS],
  emptyLeases: [
    "Each takes memory on every member until it expires, and then a write.",
    "Have the client reuse its lease, or revoke the ones that it no longer needs. `quorate ctl lease list --holders` shows who holds them.",
  ],
  leasesEnded: [
    "Their keys were deleted, and their holders lost locks and leaderships.",
    "`quorate ctl lease history` lists them. A longer TTL outlasts such a fault.",
  ],
};
