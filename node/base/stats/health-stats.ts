/** Counts the results of health checks over HTTP. */

export interface CheckOutcome {
  readonly type: "livez" | "readyz";
  readonly name: string;
  succeeded: number;
  failed: number;
  lastOk: boolean;
}

export class HealthStats {
  /** Results of /health. */
  succeeded = 0;
  failed = 0;
  /** Results of each check of /livez and /readyz. */
  readonly checks: Map<string, CheckOutcome> = new Map();

  onHealth(ok: boolean): void {
    if (ok) this.succeeded++;
    else this.failed++;
  }

  onCheck(type: "livez" | "readyz", name: string, ok: boolean): void {
    const key = `${type}/${name}`;
    const outcome = this.checks.getOrInsert(key, {
      type,
      name,
      succeeded: 0,
      failed: 0,
      lastOk: ok,
    });
    outcome.lastOk = ok;
    if (ok) outcome.succeeded++;
    else outcome.failed++;
  }
}
