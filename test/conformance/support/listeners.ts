/** A member opens its listeners in turn, so /health may answer on one URL before the next is open. */
import { until } from "../../support/tools.ts";

/** Waits until /health reports a healthy member on a URL without TLS. */
export async function awaitHealthyAt(url: string): Promise<void> {
  await until(`${url} is healthy`, 30_000, () =>
    fetch(`${url}/health`, { signal: AbortSignal.timeout(2000) }).then(
      (answer) => answer.ok,
      () => false,
    ),
  );
}
