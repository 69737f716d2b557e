/**
 * Lets a command of the kubectl plugin wait until the operator has finished a QuorateTask or QuorateBackup, and prints its
 * progress.
 */
import { QuorateError } from "../../src/base/errors.ts";
import { timeoutSignal } from "../../src/base/timer.ts";
import { KubeError, type KubeObject, type Resource } from "../kube/api.ts";
import { sleep } from "../../src/process/time.ts";
import { type Session, refOf } from "./session.ts";

interface ObjectWithPhase extends KubeObject {
  readonly status?: { readonly phase?: string | undefined; readonly message?: string | undefined };
}

const WATCH_SECONDS = 300;
const RETRY_MS = 1000;

/** Resolves with the object when its phase is Complete. Throws if it fails, is deleted, or exceeds the timeout. */
export async function follow<T extends ObjectWithPhase>(
  session: Session,
  resource: Resource,
  name: string,
  timeoutMs: number,
): Promise<T> {
  const timeout = timeoutSignal(timeoutMs);
  const signal = AbortSignal.any([session.signal, timeout]);
  let lastPrintedLine = "";
  // Prints the status if it has changed. Returns the object if it is complete, and throws if it has failed or is gone (null).
  const onObject = (object: T | null): T | null => {
    if (object === null) throw new QuorateError("aborted", `${resource.kind} ${name} was deleted`);
    const { phase = "Pending", message = "" } = object.status ?? {};
    // The error has the message of a failure, so it is not printed here too.
    if (phase === "Failed")
      throw new QuorateError(
        "aborted",
        `${resource.kind} ${name} has failed${message === "" ? "" : `: ${message}`}`,
      );
    const line = message === "" ? phase : `${phase}: ${message}`;
    if (line !== lastPrintedLine) session.note(line);
    lastPrintedLine = line;
    return phase === "Complete" ? object : null;
  };
  while (!signal.aborted) {
    try {
      const completed = await listAndWatch<T>(session, resource, name, signal, onObject);
      if (completed !== null) return completed;
    } catch (thrown) {
      if (signal.aborted) break;
      if (!(thrown instanceof KubeError) || thrown.code === "forbidden") throw thrown;
      await sleep(session.time, RETRY_MS, signal);
    }
  }
  const reason = timeout.aborted ? `not finished after ${timeoutMs / 1000} s` : "interrupted";
  throw new QuorateError(
    "aborted",
    `${reason}; the operator continues with ${resource.kind} ${name}`,
  );
}

/** Watches the object, and returns it once it is complete. Returns null if the watch ends before that. */
async function listAndWatch<T extends ObjectWithPhase>(
  session: Session,
  resource: Resource,
  name: string,
  signal: AbortSignal,
  onObject: (object: T | null) => T | null,
): Promise<T | null> {
  const { namespace } = refOf(session, name);
  const options = { namespace, fieldSelector: `metadata.name=${name}` };
  const { items, resourceVersion } = await session.api.list<T>(resource, options);
  const completed = onObject(items[0] ?? null);
  if (completed !== null) return completed;
  const request = { ...options, resourceVersion, timeoutSeconds: WATCH_SECONDS };
  for await (const event of session.api.watch(resource, request, signal)) {
    if (event.type === "BOOKMARK") continue;
    const completed = onObject(event.type === "DELETED" ? null : (event.object as T));
    if (completed !== null) return completed;
  }
  return null;
}
