/** Turns what the real operator exports into series for promtool. */
import { Metrics } from "../../../operator/metrics.ts";
import type { Labels } from "../../support/pod-monitor.ts";
import { type Series, selector } from "../../support/promtool.ts";
import { parseMetrics } from "../../support/scrape.ts";

/** How Prometheus labels the operator's series. */
interface Setup {
  readonly target: Labels;
  readonly honorsLabels?: true;
}

export const SETUPS: Readonly<Record<string, Setup>> = {
  "by default": { target: {} },
  "with honor_labels": { target: {}, honorsLabels: true },
  "if each target has a label cluster": { target: { cluster: "production" } },
};

/** What the replicas of the operator export in each minute. */
export type Scrapes = readonly (readonly string[])[];

/** Turns scrapes into series as Prometheus does, which renames a metric's label if the target has it too. */
export function ingested(
  scrapes: Scrapes,
  { target, honorsLabels }: Setup,
  labelsOfReplica: (replica: number) => Labels,
): Series[] {
  const values = new Map<string, (number | undefined)[]>();
  for (const [minute, texts] of scrapes.entries())
    for (const [replica, text] of texts.entries()) {
      const added = { ...labelsOfReplica(replica), ...target };
      const renamed = (name: string): string =>
        name in added && honorsLabels !== true ? `exported_${name}` : name;
      for (const { name, samples } of parseMetrics(text).values()) {
        if (!/^quorate_operator_(leader|condition|cluster_|schedule_)/.test(name)) continue;
        for (const { labels, value } of samples) {
          const own = [...labels].filter(([, text]) => text !== "");
          const all = { ...added, ...Object.fromEntries(own.map(([k, v]) => [renamed(k), v])) };
          const series = `${name}${selector(all)}`;
          const list = values.get(series) ?? Array.from<undefined>({ length: scrapes.length });
          values.set(series, list.with(minute, value));
        }
      }
    }
  return [...values].map(([series, list]) => ({
    series,
    values: list
      .map((value, at) => value ?? (list[at - 1] === undefined || at === 0 ? "_" : "stale"))
      .join(" "),
  }));
}

/** Scrapes one operator for some minutes. `set` changes its metrics before each scrape. */
export async function scrapesOf(
  minutes: number,
  set: (metrics: Metrics, minute: number) => void,
): Promise<Scrapes> {
  const metrics = new Metrics("1.2.3");
  metrics.onLeader(true);
  const scrapes: string[][] = [];
  for (let minute = 0; minute <= minutes; minute++) {
    set(metrics, minute);
    scrapes.push([await metrics.registry.metrics()]);
  }
  return scrapes;
}
