/**
 * Carries out a plan in transactions. A step of the plan is one put or deletion, which happens only if its key is unchanged since
 * the plan was made. So sending a step twice does no harm.
 */
import { setTimeout as sleep } from "node:timers/promises";
import type { KeyValue } from "../../../../src/api/gen/mvcc.ts";
import { equalBytes } from "../../../../src/base/bytes.ts";
import { type Client, ClientError, compare, type Op, op } from "../../../../src/client/client.ts";
import { retryPauseMs } from "../../../../src/client/retry.ts";
import { eventsFrom, readRevision } from "../../../../src/reports/past-revision.ts";
import { CtlError, Exit } from "../exit.ts";
import { isTooLarge } from "../too-large.ts";
import type { Step } from "./compare.ts";
import { exceedsLimits, readKeys, withinLimits } from "./read.ts";

/** What became of a step. Unless the writer is strict, `done` also covers a step that another client has carried out. */
export type Outcome = "done" | "changedMeanwhile" | "leaseEnded" | "tooLarge" | "noSpace";

/** Writing fails after this many attempts in a row in which no step got an outcome. */
const ATTEMPTS_MAX = 4;
/** With these two limits, a batch fits into one transaction under a member's default limits. */
const BATCH_STEPS_MAX = 128;
const BATCH_BYTES_MAX = 1024 * 1024;

export interface WriteOptions {
  readonly client: Client;
  /** Takes effect between transactions, so that the outcome of each is known. */
  readonly signal: AbortSignal;
  readonly onOutcome: (step: Step, outcome: Outcome) => void;
  /** `--drop-leases`: a key whose lease has ended is written without a lease, instead of being skipped. */
  readonly dropsLeases?: boolean;
  /** Whether a put that is too large only because of its comparison is sent without it, and so replaces any change. */
  readonly forcesLargePuts?: boolean;
  /** A strict writer rejects at the first step that it cannot carry out. Any other reports the step, and goes on. */
  readonly strict?: {
    readonly planRevision: number;
    /** Whether steps that exceed the member's limits may take several transactions. */
    readonly maySplit: boolean;
  };
}

/** Collects the steps for one call of `Writer.write`. No key may be added twice. */
export class Batch {
  steps: Step[] = [];
  #bytes = 0;

  /** If the step does not fit, it begins a new batch, and the full one is returned. */
  add(step: Step): readonly Step[] | null {
    const bytes = sizeOf(step);
    const isFull = this.steps.length === BATCH_STEPS_MAX || this.#bytes + bytes > BATCH_BYTES_MAX;
    const full = isFull && this.steps.length > 0 ? this.steps : null;
    if (full !== null) [this.steps, this.#bytes] = [[], 0];
    this.steps.push(step);
    this.#bytes += bytes;
    return full;
  }
}

export function batchesOf(steps: readonly Step[]): (readonly Step[])[] {
  const batch = new Batch();
  return [...steps.map((step) => batch.add(step)).filter((full) => full !== null), batch.steps];
}

/** A transaction has each key twice: in the comparison and in the write. */
export function sizeOf({ key, value }: Step): number {
  return 2 * key.length + value.length;
}

export class Writer {
  readonly #options: WriteOptions;
  /** The revisions of the transactions that were applied, in their order. Complete only for a strict writer. */
  readonly revisions: number[] = [];
  /** Whether a transaction with steps that have no outcome yet may have been applied, or may still be. */
  isUnsure = false;

  constructor(options: WriteOptions) {
    this.#options = options;
  }

  /** Writes the steps, and calls `onOutcome` once for each. If this method rejects, some steps may not have been reported. */
  async write(steps: readonly Step[]): Promise<void> {
    let pending = steps;
    for (let attempt = 1; pending.length > 0; attempt++) {
      this.#options.signal.throwIfAborted();
      // The error to throw if this attempt is the last one. The initial value stands for a failed comparison.
      let failure: unknown = new ClientError("aborted", "other clients keep changing the keys");
      try {
        const txn = this.#options.client.kv.txn().if(...pending.map(guardOf));
        const { succeeded, revision } = await txn.do(...pending.map(opOf)).commit();
        if (succeeded) return this.#onApplied(pending, revision);
      } catch (thrown) {
        if (!(thrown instanceof ClientError)) throw thrown;
        if (await this.#mayHalvesSucceed(thrown)) return await this.#writeInHalves(pending, thrown);
        if (!thrown.outcomeUnknown && !thrown.is("tooManyRequests")) throw thrown;
        this.isUnsure ||= thrown.outcomeUnknown;
        failure = thrown;
        await sleep(retryPauseMs(attempt));
      }
      // A comparison failed, the member was overloaded, or it is unknown whether the transaction was applied. Any progress
      // restarts the count of attempts.
      const remaining = await this.#reportChanged(pending);
      if (remaining.length < pending.length) attempt = 0;
      if (attempt === ATTEMPTS_MAX) throw failure;
      pending = remaining;
    }
  }

  #onApplied(steps: readonly Step[], revision: number): void {
    this.isUnsure = false;
    this.revisions.push(revision);
    for (const step of steps) this.#options.onOutcome(step, "done");
  }

  /** Whether the error may be due to only some of the steps, or to their number. */
  async #mayHalvesSucceed(error: ClientError): Promise<boolean> {
    const { client, strict } = this.#options;
    if (strict !== undefined) return strict.maySplit && exceedsLimits(error);
    if (!error.is("noSpace")) return exceedsLimits(error) || error.is("leaseNotFound");
    // "No space" has two causes. If the whole store is full, there is an alarm, and no step can succeed. If only a prefix is at
    // its size limit, there is no alarm, and deletions and writes to other prefixes still succeed.
    const status = await client.maintenance.status().catch(() => null);
    return status?.errors.some((text) => text.includes("NOSPACE")) !== true;
  }

  /** Halves a rejected transaction until its parts are accepted, or the step that causes the error is alone. */
  async #writeInHalves(steps: readonly Step[], error: ClientError): Promise<void> {
    const { onOutcome, dropsLeases, strict } = this.#options;
    const [step] = steps;
    if (step === undefined || steps.length > 1) {
      const half = Math.ceil(steps.length / 2);
      await this.write(steps.slice(0, half));
      await this.write(steps.slice(half));
    } else if (strict !== undefined) throw error;
    else if (isTooLarge(error)) onOutcome(step, await this.#writeLarge(step));
    else if (error.is("noSpace")) onOutcome(step, "noSpace");
    else if (!error.is("leaseNotFound") || step.lease === 0n) throw error;
    else if (dropsLeases) await this.write([{ ...step, lease: 0n }]);
    else onOutcome(step, "leaseEnded");
  }

  async #writeLarge(step: Step): Promise<Outcome> {
    if (this.#options.forcesLargePuts !== true || step.action === "delete") return "tooLarge";
    try {
      await this.#options.client.kv.put(step.key, step.value, { lease: step.lease });
      return "done";
    } catch (thrown) {
      if (isTooLarge(thrown)) return "tooLarge";
      throw thrown;
    }
  }

  /** Reads the keys, reports the steps whose keys have changed since the plan, and returns the others. */
  async #reportChanged(steps: readonly Step[]): Promise<readonly Step[]> {
    const { client, onOutcome, strict } = this.#options;
    const rows = await readSteps(client, steps);
    const unchanged = steps.filter((step) => isAsPlanned(step, rows.get(step) ?? null));
    if (unchanged.length === steps.length) return steps;
    const ownRevision =
      strict !== undefined && this.isUnsure ? await this.#findApplied(steps, strict) : null;
    if (ownRevision !== null) {
      this.#onApplied(steps, ownRevision);
      return [];
    }
    // A transaction that is still on its way now fails its comparisons.
    this.isUnsure = false;
    for (const step of new Set(steps).difference(new Set(unchanged))) {
      const isAsWanted = strict === undefined && isDone(step, rows.get(step) ?? null);
      onOutcome(step, isAsWanted ? "done" : "changedMeanwhile");
    }
    if (strict !== undefined)
      throw new CtlError(
        Exit.error,
        "stopped at a key that another client changed after the plan was made",
      );
    return unchanged;
  }

  /**
   * Returns the revision at which a transaction with these steps was applied, or null if none was. The present keys cannot tell:
   * another client may have changed them again, and a deleted key has no revision.
   */
  async #findApplied(
    steps: readonly Step[],
    { planRevision }: { readonly planRevision: number },
  ): Promise<number | null> {
    const { client, signal } = this.#options;
    const range = steps[0]?.key ?? new Uint8Array();
    const scope = { client, range, signal, revision: await readRevision(client, range, signal) };
    for await (const { row } of eventsFrom(scope, (this.revisions.at(-1) ?? planRevision) + 1)) {
      const revision = row.modRevision;
      const before = [...(await readSteps(client, steps, revision - 1))];
      const after = [...(await readSteps(client, steps, revision))];
      if (before.every((each) => isAsPlanned(...each)) && after.every((each) => isDone(...each)))
        return revision;
    }
    return null;
  }
}

/**
 * Rejects unless the user may write all steps, which are under `prefix`. Writes nothing. Permission on the whole prefix takes one
 * request to check.
 */
export async function checkPermissions(
  client: Client,
  prefix: Uint8Array,
  steps: readonly Step[],
): Promise<void> {
  const key = steps[0]?.key;
  if (key === undefined) return;
  const rehearseAll = async (part: readonly Step[]): Promise<never[]> => {
    const deletes = part.map((step) => op.delete(step.key));
    await rehearse(client, key, deletes);
    return [];
  };
  try {
    await rehearse(client, key, [op.delete({ prefix })]);
  } catch (thrown) {
    if (!(thrown instanceof ClientError && thrown.is("permissionDenied"))) throw thrown;
    for (const batch of batchesOf(steps)) await withinLimits(batch, rehearseAll);
  }
}

/** Whether the member accepts a transaction with only this step. Writes nothing. */
export async function fitsAlone(client: Client, step: Step): Promise<boolean> {
  try {
    // The request enters the member's log, so it has zeros instead of the value.
    await rehearse(client, step.key, [opOf({ ...step, value: Buffer.alloc(step.value.length) })]);
    return true;
  } catch (thrown) {
    if (isTooLarge(thrown)) return false;
    throw thrown;
  }
}

/** Sends operations under a condition that never holds. A member checks their size and permissions all the same. */
async function rehearse(
  client: Client,
  key: Uint8Array,
  ops: readonly Op<unknown>[],
): Promise<void> {
  // No revision is this high, and none takes more bytes in a request.
  const never = compare.modRevision(key, "=", Number.MAX_SAFE_INTEGER);
  await client.kv
    .txn()
    .if(never)
    .do(...ops)
    .commit();
}

function guardOf({ key, modRevision }: Step): ReturnType<typeof compare.modRevision> {
  return compare.modRevision(key, "=", modRevision);
}

function opOf({ action, key, value, lease }: Step): Op<unknown> {
  return action === "delete" ? op.delete(key) : op.put(key, value, { lease });
}

/** Returns the row of each step's key, or null if the key does not exist. */
async function readSteps(
  client: Client,
  steps: readonly Step[],
  revision = 0,
): Promise<ReadonlyMap<Step, KeyValue | null>> {
  const rows = await readKeys(client, steps, revision);
  return new Map(steps.map((step, at) => [step, rows[at] ?? null]));
}

function isAsPlanned({ modRevision }: Step, row: KeyValue | null): boolean {
  return (row?.modRevision ?? 0) === modRevision;
}

/** Whether the key already is as the step would leave it. `row` is null if the key does not exist. */
function isDone({ action, value, lease }: Step, row: KeyValue | null): boolean {
  if (action === "delete") return row === null;
  return row?.lease === lease && equalBytes(row.value, value);
}
