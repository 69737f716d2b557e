/** What is wrong with a cluster, and what has happened to it. `gather` collects the evidence, and `judge` weighs it. */
import { size } from "../base/columns.ts";
import { span } from "../base/time-text.ts";
import type { Client } from "../client/client.ts";
import type { Diagnosis } from "./doctor-report.ts";
import type { Evidence } from "./doctor/evidence.ts";
import { gather, type GatherOptions } from "./doctor/gather.ts";
import { judge } from "./doctor/judge.ts";
import { membersNearQuota } from "./doctor/state-rules.ts";
import { whyUntold } from "./members.ts";
import type { Report } from "./report.ts";
import { readUsage } from "./usage.ts";

const USAGE_TIMEOUT_MS = 20_000;
/** Counting takes a member half a second for a million keys, and the console asks again and again. */
const USAGE_AGE_MS = 60_000;

export interface Examination {
  readonly diagnosis: Diagnosis;
  /** For other people: the findings and their evidence, without any part of a key or a value. */
  readonly shareable: Diagnosis & { readonly evidence: Evidence };
}

/** Members that are down are findings. Rejects only if the members reject the user, or the signal is aborted. */
export async function diagnose(client: Client, options: GatherOptions): Promise<Diagnosis> {
  return (await examine(client, options)).diagnosis;
}

export async function examine(client: Client, options: GatherOptions): Promise<Examination> {
  const { evidence, gaps } = await gather(client, options);
  const judged = judge(evidence);
  const plain = { ...judged, gaps: [...gaps, ...judged.gaps] };
  const shareable = { ...plain, evidence };
  if (membersNearQuota(evidence).length === 0) return { diagnosis: plain, shareable };
  const fill = await readFill(client, evidence, options);
  const { findings } = judge(evidence, fill.sentence);
  return { diagnosis: { ...plain, findings, gaps: [...plain.gaps, ...fill.gaps] }, shareable };
}

/** What takes the most space. */
async function readFill(
  client: Client,
  { members }: Evidence,
  { signal, readsAllData = false }: GatherOptions,
): Promise<Report & { readonly sentence: string }> {
  const untold = (why: string) => ({ sentence: "", gaps: [`What fills the store: ${why}.`] });
  if (!readsAllData && members.some(({ status, vitals }) => status !== null && vitals === null))
    return untold("that would take reading all keys, as `quorate ctl usage` does");
  const timeout = AbortSignal.timeout(USAGE_TIMEOUT_MS);
  try {
    const { rows, space } = await readUsage(client, {
      limit: 1,
      maxAgeMs: USAGE_AGE_MS,
      signal: signal === undefined ? timeout : AbortSignal.any([timeout, signal]),
    });
    const [row] = rows;
    if (row === undefined) return { sentence: "", gaps: [] };
    const history = row.historyBytes ? ` and ${size(row.historyBytes)} of history` : "";
    const left = space?.fullInMs ? ` At this growth, it is full in ${span(space.fullInMs)}.` : "";
    const largest = `The largest part is ${row.name}, with ${size(row.liveBytes)} of current data${history}.`;
    return { sentence: largest + left, gaps: [] };
  } catch (thrown) {
    signal?.throwIfAborted();
    return untold(timeout.aborted ? "counting takes too long" : whyUntold(thrown));
  }
}
