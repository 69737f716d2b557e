/** Runs the operator's process as it is installed. */
import assert from "node:assert/strict";
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { freePorts, OPERATOR } from "../../support/cluster.ts";
import { until } from "../../support/tools.ts";

export interface OperatorPlace {
  /** Name of the operator's pod. */
  readonly name: string;
  readonly namespace: string;
  readonly kubeconfig: string;
  readonly flags?: readonly string[];
}

export class OperatorProcess {
  readonly child: ChildProcess;
  readonly #port: number;
  log = "";

  /** Resolves once the operator responds to probes. */
  static async start(place: OperatorPlace): Promise<OperatorProcess> {
    const [port = 0] = await freePorts(1);
    const made = new OperatorProcess(place, port);
    await until(`${place.name} answers`, 20_000, async () => {
      assert.equal(made.child.exitCode, null, made.log);
      return !Number.isNaN(await made.metric("quorate_operator_leader"));
    });
    return made;
  }

  private constructor(place: OperatorPlace, port: number) {
    const { name, namespace, kubeconfig } = place;
    this.#port = port;
    const flags = [
      ...(place.flags ?? []),
      `--kubeconfig=${kubeconfig}`,
      `--metrics-port=${port}`,
      "--metrics-host=127.0.0.1",
    ];
    const env = { ...process.env, POD_NAME: name, POD_NAMESPACE: namespace };
    const stdio: ["ignore", "ignore", "pipe"] = ["ignore", "ignore", "pipe"];
    this.child = spawn(process.execPath, [OPERATOR, ...flags], { env, stdio });
    this.child.stderr?.setEncoding("utf8").on("data", (text: string) => (this.log += text));
  }

  /** NaN if the operator does not respond, or the metric is missing. */
  async metric(line: string): Promise<number> {
    const text = await this.metrics();
    const found = text.split("\n").find((each) => each.startsWith(`${line} `));
    return found === undefined ? Number.NaN : Number(found.slice(line.length + 1));
  }

  /** Empty if the operator does not respond. */
  async metrics(): Promise<string> {
    const answer = await fetch(`http://127.0.0.1:${this.#port}/metrics`).catch(() => null);
    return (await answer?.text()) ?? "";
  }

  /** HTTP status of the readiness probe; 0 if the operator does not respond. */
  async ready(): Promise<number> {
    const answer = await fetch(`http://127.0.0.1:${this.#port}/readyz`).catch(() => null);
    await answer?.text();
    return answer?.status ?? 0;
  }

  /** Returns the exit code and signal; empty if the process had already ended. */
  async end(signal: NodeJS.Signals): Promise<unknown[]> {
    if (this.child.exitCode !== null || this.child.signalCode !== null) return [];
    const ended = once(this.child, "exit");
    this.child.kill(signal);
    return await ended;
  }
}
