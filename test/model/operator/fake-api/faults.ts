/** Failures and delays of calls to the API server. */
import { KubeError } from "../../../../operator/kube/api.ts";
import { type Time, sleep } from "../../../../src/process/time.ts";

export interface Call {
  readonly verb:
    | "get"
    | "list"
    | "create"
    | "update"
    | "apply"
    | "applyStatus"
    | "patch"
    | "resize"
    | "delete"
    | "evict"
    | "watch"
    | "discover"
    | "logs";
  /** Plural name of the resource. */
  readonly resource: string;
  readonly namespace: string | null;
  /** Empty for calls about more than one object. */
  readonly name: string;
  /** The field manager that calls: the operator, or a part of the test. */
  readonly manager: string;
}

export interface Fault {
  /** The calls that fail. A missing field matches all; without `manager`, only the operator's calls match. */
  readonly on: Partial<Call>;
  /** Number of calls that fail; 1 unless given. */
  readonly times?: number;
  /** "before": the call has no effect. "after": it has, and the response is lost. */
  readonly when?: "before" | "after";
  /** Milliseconds by which the call is delayed. */
  readonly delayMs?: number;
  /** The error that the caller gets; null if the call is only delayed. */
  readonly error: KubeError | null;
}

/** Called before and after each call. If it throws or waits, so does the call. */
export type Hook = (call: Call, when: "before" | "after") => void | Promise<void>;

export class Faults {
  readonly #time: Time;
  readonly #planned: { readonly fault: Fault; left: number }[] = [];
  /** All calls, in order. */
  readonly calls: Call[] = [];
  hook: Hook = () => {};

  constructor(time: Time) {
    this.#time = time;
  }

  plan(fault: Fault): void {
    this.#planned.push({ fault, left: fault.times ?? 1 });
  }

  clear(): void {
    this.#planned.length = 0;
  }

  async pass(call: Call, when: "before" | "after"): Promise<void> {
    if (when === "before") this.calls.push(call);
    await this.hook(call, when);
    const found = this.#planned.find(
      ({ fault, left }) => left > 0 && (fault.when ?? "before") === when && befalls(fault.on, call),
    );
    if (found === undefined) return;
    found.left--;
    const { delayMs = 0, error } = found.fault;
    if (delayMs > 0) await sleep(this.#time, delayMs);
    if (error !== null) throw error;
  }
}

function befalls(on: Partial<Call>, call: Call): boolean {
  const wanted = { manager: "quorate-operator", ...on };
  return Object.entries(wanted).every(([name, value]) => call[name as keyof Call] === value);
}

export function unreachable(): KubeError {
  return new KubeError("unavailable", "cannot reach the API server: connect ECONNREFUSED");
}
