/** Reads the facts from the data directory that decide.ts needs to decide whether a member may start. Changes nothing. */
import { readFileSync } from "node:fs";
import { QuorateError } from "../../../src/base/errors.ts";
import type { DataDir, Identity } from "../../replica/storage/data-dir.ts";
import { readPeers } from "../../replica/storage/peers-file.ts";
import { ReadOnlyDevice, recoverReadOnly } from "../../replica/storage/read-only-log.ts";
import { refuseUnfinishedRestore } from "../../replica/storage/unfinished-restore.ts";
import type { Progress } from "../http/boot-status.ts";
import { type Surroundings, findOriginalNamespace } from "./copied-disk.ts";
import type { BootDisk } from "./decide.ts";
import { readForceRequest } from "./force-request.ts";

/** Returns the state of the data directory. Throws "configuration" or "corruption" if the directory cannot be read. */
export function readBootDisk(dataDir: DataDir, pod: Omit<Surroundings, "peers">): BootDisk {
  dataDir.checkFormat();
  // A force request on the disk means that the member has begun to force a new cluster. It finishes that, whatever the boot file
  // says now. So its identity in the new cluster counts, and it has no peers.
  const forceRequest = dataDir.hasMember ? readForceRequest(dataDir) : null;
  const peers = dataDir.hasMember && forceRequest === null ? readPeers(dataDir) : [];
  return {
    identity: dataDir.hasMember ? (forceRequest?.identity ?? dataDir.readIdentity()) : null,
    copyOf: findOriginalNamespace({ ...pod, peers }),
    removed: dataDir.isRemoved,
    foreign: dataDir.hasMember ? null : foreignReason(dataDir),
  };
}

/**
 * Returns the text of /etc/hosts, or an empty string if the file cannot be read. The kubelet writes the pod's true name there,
 * which reveals a pod that was copied from another namespace.
 */
export function readHosts(): string {
  try {
    return readFileSync("/etc/hosts", "utf8");
  } catch {
    return "";
  }
}

/** Returns why no member may be created in the directory, such as an unfinished restore or another program's files, or null. */
function foreignReason(dataDir: DataDir): string | null {
  try {
    refuseUnfinishedRestore(dataDir);
    dataDir.checkForeign();
    return null;
  } catch (error) {
    return QuorateError.from(error).message;
  }
}

/** Returns the last index and term in a stopped member's log, for its report at `/boot`. Both are null if the log is damaged. */
export function readProgress(dataDir: DataDir, identity: Identity): Progress {
  try {
    const { map } = recoverReadOnly(new ReadOnlyDevice(dataDir.wal), identity);
    return { lastIndex: map.last, lastTerm: map.term(map.last), appliedIndex: null };
  } catch {
    return { lastIndex: null, lastTerm: null, appliedIndex: null };
  }
}
