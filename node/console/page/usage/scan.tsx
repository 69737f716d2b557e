/**
 * Measures usage by reading all keys, for a server that cannot count them itself. The scan is expensive, so it runs only when the
 * user clicks.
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
  const abort = useMemo(() => new AbortController(), [prefix, by]);
  // `of` identifies the scan by its controller, so that the state of an earlier `prefix` or `by` is ignored.
  const [state, setState] = useState<Omit<Scan, "start"> & { of?: AbortController }>(NOT_STARTED);
  useEffect(() => () => abort.abort(), [abort]);
  const run = async (): Promise<void> => {
    const ended = { ...NOT_STARTED, of: abort };
    setState({ ...ended, isRunning: true });
    try {
      const response = await request("usageScan", { prefix, by }, abort.signal);
      setState({ ...ended, data: (await response.json()) as UsageReport });
    } catch (thrown) {
      if (!abort.signal.aborted) setState({ ...ended, error: toServerError(thrown) });
    }
  };
  return { ...(state.of === abort ? state : NOT_STARTED), start: () => void run() };
}

export function ScanOffer({ isRunning, error, start }: Scan): VNode {
  if (isRunning) return <Loading />;
  return (
    <div class="scan">
      <Empty icon="usage" title={error === null ? "Not counted yet" : "Could not read the keys"}>
        {error === null
          ? "The member runs etcd or an older release of Quorate. To count, the console must read every key here with its value, which adds load to the member."
          : sentence(error.message)}
      </Empty>
      <button class="button" onClick={start}>
        Read all keys
      </button>
    </div>
  );
}
