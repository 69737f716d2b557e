/**
 * Lets the console's usage page find what fills the store by reading all keys, if the member cannot count them itself. This scan
 * is expensive, so it runs only when the user clicks.
 */
import type { VNode } from "preact";
import { useEffect, useMemo, useState } from "preact/hooks";
import type { UsageBy, UsageReport } from "../../../../src/reports/usage-report.ts";
import { type Known, NOTHING, received, type Received, useKnown } from "../base/known.ts";
import { request, toServerError } from "../base/server.ts";
import { sentence } from "../base/format.ts";
import { Loading, Placard } from "../base/states.tsx";

/** A scan is not repeated, so its result is marked as old after this time. */
const FRESH_MS = 60_000;

export type Scan = Known<UsageReport> & { readonly isRunning: boolean; readonly start: () => void };

const NOT_STARTED = { ...NOTHING, isRunning: false };

/** Returns the state of a scan, and a function that starts it. Leaving the page, or changing `prefix` or `by`, ends the scan. */
export function useScan(prefix: string, by: UsageBy | undefined): Scan {
  const controller = useMemo(() => new AbortController(), [prefix, by]);
  // Each `prefix` and `by` has its own controller. `of` says which one the state belongs to, so that an old state is ignored.
  const [state, setState] = useState<
    Received<UsageReport> & { isRunning: boolean; of?: AbortController }
  >(NOT_STARTED);
  useEffect(() => () => controller.abort(), [controller]);
  const run = async (): Promise<void> => {
    const blankState = { ...NOT_STARTED, of: controller };
    setState({ ...blankState, isRunning: true });
    try {
      const response = await request("usageScan", { prefix, by }, controller.signal);
      setState({ ...blankState, ...received((await response.json()) as UsageReport, FRESH_MS) });
    } catch (thrown) {
      if (!controller.signal.aborted) setState({ ...blankState, error: toServerError(thrown) });
    }
  };
  const currentState = state.of === controller ? state : NOT_STARTED;
  return { ...useKnown(currentState), isRunning: currentState.isRunning, start: () => void run() };
}

export function ScanOffer({ isRunning, error, start }: Scan): VNode {
  if (isRunning) return <Loading />;
  return (
    <div class="scan">
      <Placard icon="usage" title={error === null ? "Not counted yet" : "Could not read the keys"}>
        {error === null
          ? "The member runs etcd. To count, the console must read every key here with its value, which adds load to the member."
          : sentence(error.message)}
      </Placard>
      <button class="button" onClick={start}>
        Read all keys
      </button>
    </div>
  );
}
