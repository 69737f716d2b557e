/** Keeps the members of one cluster from starting as a cluster each, after a restore that lacked their --initial-cluster. */
import { QuorateError } from "../../../src/base/errors.ts";
import type { StateMachine } from "../../../src/state-machine/state-machine.ts";
import type { Config } from "../../base/config/config.ts";
import { ignoredPeers } from "../../base/config/initial-cluster.ts";
import { programOf } from "../../base/runtime/program.ts";

/**
 * Throws "configuration" if the data is of a cluster of one that has never served, but the settings list other members. etcd
 * starts in that case, so the program of that name does too. `lastIndex` is that of the log.
 */
export function refuseLoneMember(config: Config, machine: StateMachine, lastIndex: number): void {
  const peers = ignoredPeers(config, machine.members);
  // A member publishes its client URLs before it serves.
  const hasServed =
    lastIndex > machine.appliedIndex ||
    machine.members.list().some(({ clientUrls }) => clientUrls.length > 0);
  if (peers.length === 0 || hasServed || programOf() !== "quorate") return;
  throw new QuorateError(
    "configuration",
    `${config.dataDir} holds a new cluster of one member, but --initial-cluster also lists ${peers.join(" and ")}: restore each member again with this --initial-cluster. To start alone and add the others later, remove them from the flag`,
  );
}
