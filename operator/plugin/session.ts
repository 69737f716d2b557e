/** What every command of the kubectl plugin needs: the API client, the namespace, and the output. */
import type { QuorateCluster } from "../api/gen/types.ts";
import { QUORATE_CLUSTER } from "../kube/resources.ts";
import { QuorateError } from "../../src/base/errors.ts";
import type { KubeApi, KubeExtras, ObjectRef } from "../kube/api.ts";
import type { Time } from "../../src/process/time.ts";

export interface Session {
  readonly api: KubeApi & KubeExtras;
  readonly namespace: string;
  readonly time: Time;
  /** Aborted when the user interrupts the command. */
  readonly signal: AbortSignal;
  /** Writes the result to standard output. */
  readonly out: (text: string) => void;
  /** The width of standard output; null if it is not a terminal. */
  readonly columns: number | null;
  /** Writes progress to standard error. */
  readonly note: (line: string) => void;
  /** Ends the process with this exit code, or by this signal. */
  readonly endAs: (exitCodeOrSignal: number | NodeJS.Signals) => void;
  readonly writeFile: (path: string, bytes: Uint8Array) => Promise<void>;
}

export function usageError(message: string): QuorateError {
  return new QuorateError("configuration", message);
}

export function refOf(session: Session, name: string): ObjectRef {
  return { namespace: session.namespace, name };
}

/** Reads the cluster. Throws a usage error if it does not exist. */
export async function clusterOf(session: Session, name: string): Promise<QuorateCluster> {
  const found = await session.api.get<QuorateCluster>(QUORATE_CLUSTER, refOf(session, name));
  if (found === null)
    throw usageError(`there is no QuorateCluster ${name} in the namespace ${session.namespace}`);
  return found;
}

/**
 * Reads the cluster again while a command changes it or waits for the effect. If the cluster is missing now, it was deleted, so
 * the error is "aborted" instead of a usage error.
 */
export async function rereadCluster(session: Session, name: string): Promise<QuorateCluster> {
  const found = await session.api.get<QuorateCluster>(QUORATE_CLUSTER, refOf(session, name));
  if (found === null) throw new QuorateError("aborted", `QuorateCluster ${name} was deleted`);
  return found;
}
