/** The feature gates of etcd 3.6 to 3.8, and the flags of etcd 3.5 that they replaced. */
import { boolean, type Flag } from "../../../src/process/flag.ts";

export interface Gate {
  readonly stage: "alpha" | "beta";
  /** The flag of etcd 3.5 with the same effect; empty if there was none. */
  readonly flag: string;
  /** If Quorate ignores the gate, whether it always behaves as if the gate were on or off. Null if the gate has an effect. */
  readonly always: boolean | null;
  /** One line for the reference: the effect on a Quorate member. */
  readonly help: string;
}

export const GATES: ReadonlyMap<string, Gate> = new Map<string, Gate>([
  [
    "InitialCorruptCheck",
    {
      stage: "alpha",
      flag: "experimental-initial-corrupt-check",
      always: null,
      help: "compares the member's data with the other members before it serves",
    },
  ],
  [
    "CompactHashCheck",
    {
      stage: "alpha",
      flag: "experimental-compact-hash-check-enabled",
      always: null,
      help: "the leader compares the hashes that members take at each compaction",
    },
  ],
  [
    "StopGRPCServiceOnDefrag",
    {
      stage: "alpha",
      flag: "experimental-stop-grpc-service-on-defrag",
      always: false,
      help: "always off: requests are served during a defragmentation",
    },
  ],
  [
    "TxnModeWriteWithSharedBuffer",
    {
      stage: "beta",
      flag: "experimental-txn-mode-write-with-shared-buffer",
      always: true,
      help: "always on: the reads of a write transaction copy no buffer",
    },
  ],
  [
    "LeaseCheckpoint",
    {
      stage: "alpha",
      flag: "experimental-enable-lease-checkpoint",
      always: true,
      help: "always on: after a change of leader, long leases keep the time that was left",
    },
  ],
  [
    "LeaseCheckpointPersist",
    {
      stage: "alpha",
      flag: "experimental-enable-lease-checkpoint-persist",
      always: true,
      help: "always on: every member stores the remaining time of leases",
    },
  ],
  [
    "SetMemberLocalAddr",
    {
      stage: "alpha",
      flag: "",
      always: null,
      help: "connects to peers from the first advertised peer address that is an IP address and not loopback",
    },
  ],
  [
    "FastLeaseKeepAlive",
    {
      stage: "beta",
      flag: "",
      always: true,
      help: "always on: an existing lease is renewed without waiting for writes to be applied",
    },
  ],
  [
    "PriorityRequest",
    {
      stage: "alpha",
      flag: "",
      always: false,
      help: "always off: requests to revoke leases have no priority under load",
    },
  ],
  [
    "NonBlockingDefrag",
    {
      stage: "beta",
      flag: "",
      always: true,
      help: "always on: a defragmentation blocks neither reads nor writes",
    },
  ],
]);

/** The flags of etcd 3.5 that the gates replaced, by name. Members still accept them. */
export const GATE_FLAGS: Readonly<Record<string, Flag<boolean>>> = Object.fromEntries(
  Array.from(GATES).flatMap(([name, { flag, always }]) =>
    flag === ""
      ? []
      : [[flag, boolean(always ?? false, `as the gate ${name}`, { checkedOnUse: true })]],
  ),
);
