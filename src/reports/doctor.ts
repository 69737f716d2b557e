/** Diagnoses what is wrong with a cluster, and what has happened to it. `gather` collects the evidence, and `judge` weighs it. */
import type { Client } from "../client/client.ts";
import type { Diagnosis } from "./doctor-report.ts";
import type { Evidence } from "./doctor/evidence.ts";
import { gather, type GatherOptions } from "./doctor/gather.ts";
import { judge } from "./doctor/judge.ts";
import { withParticulars } from "./doctor/particulars.ts";

export interface Examination {
  readonly diagnosis: Diagnosis;
  /** A version to pass on to other people: the findings and their evidence, without any part of a key or a value. */
  readonly shareable: Diagnosis & { readonly evidence: Evidence };
}

/** Diagnoses the cluster. A member that is down is a finding. Rejects only if the members reject the user, or on an abort. */
export async function diagnose(client: Client, options: GatherOptions): Promise<Diagnosis> {
  return (await examine(client, options)).diagnosis;
}

export async function examine(client: Client, options: GatherOptions): Promise<Examination> {
  const { evidence, writers, lockWaits, gaps } = await gather(client, options);
  const judged = judge(evidence);
  const plain = { ...judged, gaps: [...gaps, ...judged.gaps] };
  const diagnosis = await withParticulars(plain, { client, evidence, writers, lockWaits, options });
  return { diagnosis, shareable: { ...plain, evidence } };
}
