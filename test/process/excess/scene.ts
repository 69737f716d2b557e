/** A member, a client that asks too much of it, and another one that should notice nothing. */
import assert from "node:assert/strict";
import { status } from "@grpc/grpc-js";
import { Checker } from "../../support/checker.ts";
import { processorSeconds } from "../../support/usage.ts";
import { MemberClient, statusOf } from "../../support/client.ts";
import { Cluster, type Member } from "../../support/cluster.ts";
import { readHeap, withHeapProbe } from "../../support/heap.ts";
import { recordTiming } from "../../support/timings.ts";
import { until } from "../../support/tools.ts";
import { Bystander } from "./bystander.ts";

/** Syncing the disk takes hundreds of milliseconds while other programs write to it, and no test here is about that. */
const FLAGS = ["--unsafe-no-fsync"];
/** Ten times as much may cost at most so many times as much. What grows with the square would cost a hundred times as much. */
const GROWTH_MAX = 30;
/** Smaller costs than these are not compared, since chance decides them. */
const PROCESSOR_MS_MIN = 100;
const BYTES_MIN = 2 * 1024 * 1024;
/** Memory that a member may keep after a refusal: pools of buffers, and compiled code. */
const KEPT_BYTES_MAX = 16 * 1024 * 1024;

export interface SceneOptions {
  readonly flags?: readonly string[];
  /** Replaces the command that starts the member. */
  readonly command?: readonly string[];
  /** The bystander only reads. */
  readonly readsOnly?: boolean;
}

export interface Cost {
  readonly ms: number;
  /** Processor time of the member. */
  readonly processorMs: number;
  /** Memory that the member has in use, less what it had before. */
  readonly bytes: number;
}

/** A gRPC status, or what a test makes of the end of a connection. */
export interface Refusal {
  readonly code: number;
  readonly text: string | RegExp;
}

export class Scene {
  readonly member: Member;
  readonly client: MemberClient;
  readonly #bystander: Bystander;

  constructor(member: Member, readsOnly: boolean) {
    this.member = member;
    this.client = new MemberClient(member.endpoint);
    this.#bystander = new Bystander({ endpoint: member.endpoint, readsOnly });
  }

  /** Waits until both clients are connected. */
  async begin(): Promise<void> {
    await this.client.call("KV/Range", { key: Buffer.from("k") });
    await until("the bystander", 60_000, async () => {
      const { calls, errors } = await this.#bystander.report();
      return calls > 0 && errors.length === 0;
    });
  }

  async end(): Promise<void> {
    this.client.close();
    await this.#bystander.stop();
  }

  /** The member's memory in use, without garbage. */
  async usedBytes(): Promise<number> {
    return (await readHeap(this.member)) as number;
  }

  /** Does `work` and measures what it costs. The bystander must notice nothing. */
  async cost(what: string, work: () => Promise<void>): Promise<Cost> {
    const pids = [this.member.pid ?? 0];
    const bytes = await this.usedBytes();
    await this.#bystander.report();
    const processor = processorSeconds(pids);
    const began = performance.now();
    await work();
    const ms = performance.now() - began;
    const processorMs = (processorSeconds(pids) - processor) * 1000;
    const { longestMs, errors } = await this.#bystander.report();
    const cost = { ms, processorMs, bytes: (await this.usedBytes()) - bytes };
    show(what, { ...cost, longestMs });
    assert.deepEqual(errors, [], `${what}: another client's calls fail`);
    recordTiming("call beside an excessive client", longestMs);
    return cost;
  }

  /**
   * Does `work` with an amount, and with ten times as much, which must cost about ten times as much. `work` may return a function
   * that ends what it began.
   */
  async grows(
    what: string,
    amount: number,
    work: (amount: number) => Promise<(() => Promise<void> | void) | void>,
  ): Promise<void> {
    const costs: Cost[] = [];
    for (const each of [amount, amount * 10]) {
      let undo: (() => Promise<void> | void) | void = undefined;
      costs.push(
        await this.cost(`${each} ${what}`, async () => {
          undo = await work(each);
        }),
      );
      await (undo as (() => Promise<void> | void) | void)?.();
    }
    const [small, large] = costs;
    assert.ok(small !== undefined && large !== undefined);
    const processorMs = Math.max(small.processorMs, PROCESSOR_MS_MIN) * GROWTH_MAX;
    const bytes = Math.max(small.bytes, BYTES_MIN) * GROWTH_MAX;
    const figures = `${JSON.stringify(small)} becomes ${JSON.stringify(large)}`;
    assert.ok(large.processorMs <= processorMs, `${what}: processor time of ${figures}`);
    assert.ok(large.bytes <= bytes, `${what}: memory of ${figures}`);
  }

  /** `work` must be refused soon, and leave no memory in use. It returns what the client got. */
  async refuses(what: string, expected: Refusal, work: () => Promise<Refusal>): Promise<void> {
    let got: Refusal = { code: status.OK, text: "" };
    const { ms, bytes } = await this.cost(what, async () => {
      got = await work();
    });
    const { code, text } = got as Refusal;
    assert.equal(code, expected.code, `${what}: ${String(text)}`);
    if (typeof expected.text === "string") assert.equal(text, expected.text, what);
    else assert.match(String(text), expected.text, what);
    recordTiming("refusal of an excessive request", ms);
    assert.ok(bytes <= KEPT_BYTES_MAX, `${what}: ${bytes} bytes stay in use`);
  }

  /** `refuses` for one call. */
  async refusesCall(
    what: string,
    expected: Refusal,
    name: string,
    request: Readonly<Record<string, unknown>>,
  ): Promise<void> {
    await this.refuses(what, expected, () => outcomeOf(this.client.call(name, request, 60_000)));
  }
}

/** The status of a call. */
export async function outcomeOf(call: Promise<unknown>): Promise<Refusal> {
  try {
    await call;
    return { code: status.OK, text: "" };
  } catch (error) {
    return {
      code: statusOf(error),
      text: (error as { details?: string }).details ?? String(error),
    };
  }
}

/** Runs `body` with a new member of its own. */
export async function withScene(
  options: SceneOptions,
  body: (scene: Scene) => Promise<void>,
): Promise<void> {
  const cluster = await Cluster.start({
    product: "quorate",
    members: 1,
    flags: [...FLAGS, ...(options.flags ?? [])],
    command: withHeapProbe("bytes", options.command),
  });
  await cluster.use(async () => {
    const checker = new Checker(cluster.members);
    await checker.write();
    const scene = new Scene(cluster.member(0), options.readsOnly ?? false);
    try {
      await scene.begin();
      await body(scene);
      await checker.verify();
    } finally {
      await scene.end();
    }
  });
}

/** Does `count` things, `width` at a time. */
export async function inParallel(
  count: number,
  width: number,
  one: (at: number) => Promise<unknown>,
): Promise<void> {
  let next = 0;
  const lane = async (): Promise<void> => {
    while (next < count) await one(next++);
  };
  await Promise.all(Array.from({ length: width }, lane));
}

/** With TEST_FIGURES set, the tests print what they measure. */
function show(what: string, figures: Readonly<Record<string, number>>): void {
  if (process.env["TEST_FIGURES"] === undefined) return;
  const rounded = Object.entries(figures).map(([name, value]) => `${name} ${Math.round(value)}`);
  console.log(`${what}: ${rounded.join(", ")}`);
}
