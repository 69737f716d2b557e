/** A client of the search: it makes calls with the conduct of its plan, and tells the ledger how they end. */
import { setTimeout as sleep } from "node:timers/promises";
import { status } from "@grpc/grpc-js";
import type { AnyMethod, MethodSpec } from "../../../src/api/method.ts";
import type { Prng } from "../../../src/base/prng.ts";
import { PAUSE_MS_MAX } from "./excuses.ts";
import { GrpcLine } from "./grpc-line.ts";
import { JsonLine } from "./json-line.ts";
import type { Ledger } from "./ledger.ts";
import { type Ending, type Exchange, FAST, LEFT, type Line } from "./line.ts";
import type { ClientPlan } from "./plan.ts";

/** The pause after a call without an answer, so that errors and cancellations do not become a flood. */
const RETRY_MS = 50;

export interface CallOptions<Response> {
  /** Gets each response of a stream. */
  readonly onResponse?: (response: Response) => void;
  /** Gets the call when it has begun. */
  readonly onOpen?: (exchange: Exchange) => void;
  /** Not even a client that cancels its calls cancels this one. */
  readonly isKept?: boolean;
  /** Whether an error is one that the manual promises for this call. */
  readonly expects?: (ending: Ending) => boolean;
  /** Finds out whether the call's writes were applied. */
  readonly wasApplied?: () => Promise<boolean>;
}

export function isRetried({ code, text }: Ending): boolean {
  return code === status.RESOURCE_EXHAUSTED || text.includes("too many requests");
}

export class Client {
  readonly plan: ClientPlan;
  readonly random: Prng;
  readonly ledger: Ledger;
  readonly line: Line;
  readonly #port: number;

  constructor(plan: ClientPlan, port: number, random: Prng, ledger: Ledger) {
    this.plan = plan;
    this.random = random;
    this.ledger = ledger;
    this.#port = port;
    const { host, conduct, windowBytes, usesGzip } = plan;
    const route = { host, port, speeds: conduct.kind === "slow" ? conduct.speeds : FAST };
    this.line =
      windowBytes === null ? new JsonLine(route) : new GrpcLine(route, windowBytes, usesGzip);
  }

  /** The same client on a new connection. */
  reconnected(): Client {
    return new Client(this.plan, this.#port, this.random, this.ledger);
  }

  /** Pauses or freezes as the plan says. A frozen client stays so. */
  async behave(isLoading: () => boolean): Promise<void> {
    const { conduct } = this.plan;
    if (conduct.kind === "freezes") {
      await sleep(conduct.afterMs);
      this.line.halt(conduct.halt);
    }
    if (conduct.kind !== "pauses") return;
    while (isLoading()) {
      await sleep(this.random.between(300, 1_000));
      this.line.halt(conduct.halt);
      await sleep(this.random.between(20, PAUSE_MS_MAX));
      this.line.halt(null);
    }
  }

  /** Opens a stream that only the client may end. */
  open<Request, Response>(
    method: MethodSpec<Request, Response>,
    onResponse: (response: Response) => void,
  ): Exchange {
    const exchange = this.#open(method, onResponse);
    void exchange.ended.then((ending) => {
      if (ending !== LEFT) this.ledger.onFailure(this.plan, method.name, performance.now(), ending);
    });
    return exchange;
  }

  /** Returns the last response, or null if the call has failed or was canceled. */
  async call<Request extends object, Response>(
    method: MethodSpec<Request, Response>,
    request: Request,
    options: CallOptions<Response> = {},
  ): Promise<Response | null> {
    const { ledger, plan } = this;
    const beganMs = performance.now();
    let last: Response | null = null;
    const exchange = this.#open(method, (response) => {
      last = response;
      options.onResponse?.(response);
    });
    exchange.send(request, true);
    options.onOpen?.(exchange);
    const share =
      plan.conduct.kind === "cancels" && options.isKept !== true ? plan.conduct.share : 0;
    if (this.random.chance(share)) this.cancelSoon(exchange);
    const ending = await this.wait(exchange.ended, () => `${method.name}: ${exchange.describe()}`);
    if (ending.code === status.OK) {
      ledger.answers++;
      return last;
    }
    if (ending !== LEFT && options.expects?.(ending) !== true)
      ledger.onFailure(plan, method.name, beganMs, ending);
    if (isRetried(ending) && (await options.wasApplied?.()) === true)
      ledger.report("applied", plan, `${method.name} got code ${ending.code}: ${ending.text}`);
    await sleep(RETRY_MS);
    return null;
  }

  /** Repeats a call until it is answered. Returns null only if the connection is lost. */
  async insist<Request extends object, Response>(
    method: MethodSpec<Request, Response>,
    request: Request,
  ): Promise<Response | null> {
    while (!this.line.isLost) {
      const response = await this.call(method, request, { isKept: true });
      if (response !== null) return response;
    }
    return null;
  }

  /** If the round falls silent meanwhile, `describe` says what was missing. */
  async wait<T>(promise: Promise<T>, describe: () => string): Promise<T> {
    const wait = { client: this.plan, describe };
    this.ledger.waits.add(wait);
    const result = await promise;
    this.ledger.waits.delete(wait);
    return result;
  }

  /** Cancels together with the request, or while the call waits or is answered. */
  cancelSoon(exchange: Exchange): void {
    if (this.random.chance(0.4)) exchange.cancel();
    else setTimeout(() => exchange.cancel(), 2 ** this.random.between(0, 10));
  }

  #open<Request, Response>(
    method: MethodSpec<Request, Response>,
    onResponse: (response: Response) => void,
  ): Exchange {
    return this.line.open(method as AnyMethod, (response) => {
      this.ledger.onResponse(response);
      onResponse(response as Response);
    });
  }
}
