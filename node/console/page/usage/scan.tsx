/**
 * Lets the console's usage page find what fills the store by reading all keys, if the member cannot count them itself. This scan
 * is expensive, so it runs only when the user clicks.
 */
import type { VNode } from "preact";
import { useEffect, useMemo, useState } from "preact/hooks";
import type { UsageBy, UsageReport } from "../../../../src/reports/usage-report.ts";
import { type Polled, request, toServerError } from "../base/server.ts";
import { sentence } from "../base/format.ts";
import { Empty, Loading } from "../base/states.tsx";

export interface Scan extends Polled<UsageReport> {
  readonly isRunning: boolean;
  readonly start: () => void;
}

const NOT_STARTED = { data: undefined, error: null, isRunning: false };

/** Returns the state of a scan, and a function that starts it. Leaving the page, or changing `prefix` or `by`, ends the scan. */
export function useScan(prefix: string, by: UsageBy | undefined): Scan {
  const controller = useMemo(() => new AbortController(), [prefix, by]);
  // Each `prefix` and `by` has its own controller. `of` says which one the state belongs to, so that an old state is ignored.
  const [state, setState] = useState<Omit<Scan, "start"> & { of?: AbortController }>(NOT_STARTED);
  useEffect(() => () => controller.abort(), [controller]);
  const run = async (): Promise<void> => {
    const blankState = { ...NOT_STARTED, of: controller };
    setState({ ...blankState, isRunning: true });
    try {
      const response = await request("usageScan", { prefix, by }, controller.signal);
      setState({ ...blankState, data: (await response.json()) as UsageReport });
    } catch (thrown) {
      if (!controller.signal.aborted) setState({ ...blankState, error: toServerError(thrown) });
    }
  };
  const currentState = state.of === controller ? state : NOT_STARTED;
  return { ...currentState, start: () => void run() };
}

export function ScanOffer({ isRunning, error, start }: Scan): VNode {
  if (isRunning) return <Loading />;
  return (
    <div class="scan">
      <Empty icon="usage" title={error === null ? "Not counted yet" : "Could not read the keys"}>
        {error === null
          ? "The member runs etcd. To count, the console must read every key here with its value, which adds load to the member."
          : sentence(error.message)}
      </Empty>
      <button class="button" onClick={start}>
        Read all keys
      </button>
    </div>
  );
}
