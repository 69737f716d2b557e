/** The tables of small values, with etcd's `benchmark` as the client. */
import type { Pki } from "../support/tls.ts";
import { BARS } from "./bars.ts";
import { Comparison, KUBERNETES } from "./comparison.ts";
import type { Figures } from "./figures.ts";
import { EchoServer } from "./limits.ts";
import {
  MILLION_PUTS,
  MILLION_RANGES,
  TLS_WORKLOADS,
  WORKLOADS,
  type Workload,
} from "./workloads.ts";

export interface SmallOptions {
  readonly members: number;
  readonly rounds: number;
  /** Chooses workloads by name. */
  readonly only: RegExp;
}

const MILLION = "a million keys";

/** The workloads that have a bar under this prefix. */
export function workloadsWithBars(prefix: string): Workload[] {
  return WORKLOADS.filter(({ name }) => BARS.has(`${prefix}${name}`));
}

export async function compareSmall(
  figures: Figures,
  options: SmallOptions,
  tls: Pki,
): Promise<void> {
  const { only, members, rounds } = options;
  const comparison = new Comparison(figures);
  const chosen = (prefix: string, all: readonly Workload[]): readonly Workload[] =>
    all.filter(({ name }) => only.test(`${prefix}${name}`));
  const plain = chosen("", WORKLOADS);
  if (plain.length > 0) {
    await using echo = members === 1 ? await EchoServer.start() : null;
    await comparison.with({ members }, async (clusters) => {
      await comparison.runWorkloads(clusters, "", plain, rounds, echo);
      await comparison.measureRest(clusters, "");
    });
  }
  const million = chosen("", MILLION_RANGES);
  if (million.length > 0) {
    await comparison.with({ members, prefix: MILLION }, async (clusters) => {
      await comparison.runWorkloads(clusters, "", [MILLION_PUTS], 1);
      await comparison.runWorkloads(clusters, "", million, rounds);
      await comparison.measureRest(clusters, ` with ${MILLION}`);
    });
  }
  if (only.test(KUBERNETES))
    await comparison.with({ members, prefix: KUBERNETES }, (clusters) =>
      comparison.measureKubernetes(clusters),
    );
  for (const setting of [
    { members, prefix: "TLS, ", tls },
    { members, prefix: "TLS, HTTP apart, ", tls, httpApart: true },
  ]) {
    const workloads = chosen(setting.prefix, TLS_WORKLOADS);
    if (workloads.length > 0)
      await comparison.with(setting, (clusters) =>
        comparison.runWorkloads(clusters, setting.prefix, workloads, rounds),
      );
  }
}
