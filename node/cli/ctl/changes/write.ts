/**
 * Carries out a plan in transactions. A step of the plan is one put or deletion, which happens only if
 * its key is unchanged since the plan was made. So sending a step twice does no harm.
 */
import { setTimeout as sleep } from "node:timers/promises";
import type { KeyValue } from "../../../../src/api/gen/mvcc.ts";
import { type Client, ClientError, compare, op } from "../../../../src/client/client.ts";
import { retryPauseMs } from "../../../../src/client/retry.ts";
import { isTooLarge } from "../too-large.ts";
import type { Step } from "./compare.ts";

/** What became of a step. `done` also covers a step that another run of the command has carried out. */
export type Outcome = "done" | "changedMeanwhile" | "leaseEnded" | "tooLarge" | "noSpace";

/** Writing fails after this many attempts in a row in which no step got an outcome. */
const ATTEMPTS_MAX = 4;
const PARALLEL_READS = 16;
/** With these two limits, a batch fits into one transaction under a member's default limits. */
const BATCH_STEPS_MAX = 128;
const BATCH_BYTES_MAX = 1024 * 1024;

export interface WriteOptions {
  readonly client: Client;
  /** `--drop-leases`: a key whose lease has ended is written without a lease, instead of being skipped. */
  readonly dropsLeases: boolean;
  /** Whether a put that is too large only because of its comparison is sent without it, and so replaces any change. */
  readonly forcesLargePuts?: boolean;
  /** Takes effect between transactions, so that the outcome of each is known. */
  readonly signal: AbortSignal;
  readonly onOutcome: (step: Step, outcome: Outcome) => void;
}

/** Collects the steps for one call of `writeSteps`. No key may be added twice. */
export class Batch {
  steps: Step[] = [];
  #bytes = 0;

  /** If the step does not fit, it begins a new batch, and the full one is returned. */
  add(step: Step): readonly Step[] | null {
    // A transaction has each key twice: in the comparison and in the write.
    const bytes = 2 * step.key.length + step.value.length;
    const isFull = this.steps.length === BATCH_STEPS_MAX || this.#bytes + bytes > BATCH_BYTES_MAX;
    const full = isFull && this.steps.length > 0 ? this.steps : null;
    if (full !== null) [this.steps, this.#bytes] = [[], 0];
    this.steps.push(step);
    this.#bytes += bytes;
    return full;
  }
}

/** Writes the steps, and calls `onOutcome` once for each. If this function rejects, some steps may not have been reported. */
export async function writeSteps(options: WriteOptions, steps: readonly Step[]): Promise<void> {
  let pending = steps;
  for (let attempt = 1; pending.length > 0; attempt++) {
    options.signal.throwIfAborted();
    // The error to throw if this attempt is the last one. The initial value stands for a failed comparison.
    let failure: unknown = new ClientError("aborted", "other clients keep changing the keys");
    try {
      if (await commit(options.client, pending)) {
        for (const step of pending) options.onOutcome(step, "done");
        return;
      }
    } catch (thrown) {
      if (!(thrown instanceof ClientError)) throw thrown;
      if (await isDueToSomeSteps(options.client, thrown))
        return await writeInHalves(options, pending, thrown);
      if (!thrown.outcomeUnknown && !thrown.is("tooManyRequests")) throw thrown;
      failure = thrown;
      await sleep(retryPauseMs(attempt));
    }
    // A comparison failed, the member was overloaded, or it is unknown whether the transaction was applied. Read the keys to find
    // out which steps remain. Any progress restarts the count of attempts.
    const remaining = await reportChanged(options, pending);
    const hasProgressed = remaining.length < pending.length;
    if (hasProgressed) attempt = 0;
    if (attempt === ATTEMPTS_MAX) throw failure;
    pending = remaining;
  }
}

async function commit(client: Client, steps: readonly Step[]): Promise<boolean> {
  const compares = steps.map(({ key, modRevision }) => compare.modRevision(key, "=", modRevision));
  const ops = steps.map(({ action, key, value, lease }) =>
    action === "delete" ? op.delete(key) : op.put(key, value, { lease }),
  );
  const txn = client.kv.txn().if(...compares);
  return (await txn.do(...ops).commit()).succeeded;
}

/**
 * Returns whether the error may be due to only some of the steps, or to their number, so that a smaller transaction may succeed.
 */
async function isDueToSomeSteps(client: Client, error: ClientError): Promise<boolean> {
  if (!error.is("noSpace"))
    return isTooLarge(error) || error.is("tooManyOps") || error.is("leaseNotFound");
  // "No space" has two causes. If the whole store is full, there is an alarm, and no step can succeed. If only a prefix is at its
  // size limit, there is no alarm, and deletions and writes to other prefixes still succeed.
  const status = await client.maintenance.status().catch(() => null);
  const hasAlarm = status?.errors.some((text) => text.includes("NOSPACE")) === true;
  return !hasAlarm;
}

/** Halves a rejected transaction until its parts are accepted, or the step that causes the error is alone. */
async function writeInHalves(
  options: WriteOptions,
  steps: readonly Step[],
  error: ClientError,
): Promise<void> {
  const [step] = steps;
  const isSingleStep = step !== undefined && steps.length === 1;
  if (!isSingleStep) {
    const half = Math.ceil(steps.length / 2);
    await writeSteps(options, steps.slice(0, half));
    await writeSteps(options, steps.slice(half));
    return;
  }
  // This step alone causes the error.
  if (isTooLarge(error)) options.onOutcome(step, await writeLarge(options, step));
  else if (error.is("noSpace")) options.onOutcome(step, "noSpace");
  else if (error.is("leaseNotFound") && step.lease !== 0n) {
    if (options.dropsLeases) await writeSteps(options, [{ ...step, lease: 0n }]);
    else options.onOutcome(step, "leaseEnded");
  } else throw error;
}

async function writeLarge(options: WriteOptions, step: Step): Promise<Outcome> {
  if (options.forcesLargePuts !== true || step.action === "delete") return "tooLarge";
  try {
    await options.client.kv.put(step.key, step.value, { lease: step.lease });
    return "done";
  } catch (thrown) {
    if (isTooLarge(thrown)) return "tooLarge";
    throw thrown;
  }
}

/** Reports the steps whose keys have changed since the plan, and returns the others. */
async function reportChanged(options: WriteOptions, steps: readonly Step[]): Promise<Step[]> {
  const unchanged: Step[] = [];
  for (let from = 0; from < steps.length; from += PARALLEL_READS) {
    const batch = steps.slice(from, from + PARALLEL_READS);
    const rows = await Promise.all(batch.map(({ key }) => options.client.kv.get(key)));
    for (const [at, step] of batch.entries()) {
      const row = rows[at] ?? null;
      if ((row?.modRevision ?? 0) === step.modRevision) unchanged.push(step);
      else options.onOutcome(step, isDone(step, row) ? "done" : "changedMeanwhile");
    }
  }
  return unchanged;
}

/** Whether the key already is as the step would leave it. `row` is null if the key does not exist. */
function isDone({ action, value, lease }: Step, row: KeyValue | null): boolean {
  if (action === "delete") return row === null;
  return row?.lease === lease && Buffer.compare(row.value, value) === 0;
}
