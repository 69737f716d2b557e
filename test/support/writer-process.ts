/**
 * A `Writer` in a process of its own, for tests that report the latency of writes. In the process of a test, the hooks of
 * `node:test` track every promise, and each child process that starts stops the writer. Both would count as the members' latency.
 */
import { type ChildProcess, fork } from "node:child_process";
import { once } from "node:events";
import { Client } from "../../src/client/client.ts";
import { lightPut } from "./light-put.ts";
import { Writer, type WriterOptions } from "./writer.ts";

type Target = { readonly endpoints: readonly string[]; readonly attemptTimeoutMs: number };
type Endpoints = readonly { readonly endpoint: string }[];
type Request = { readonly finishAt?: Endpoints };

export class WriterProcess implements Disposable {
  readonly #child: ChildProcess;
  readonly #exited: Promise<never>;

  static async start(client: Target, options: Omit<WriterOptions, "put">): Promise<WriterProcess> {
    const execArgv = process.execArgv.filter((flag) => !flag.startsWith("--test"));
    const child = fork(import.meta.filename, [JSON.stringify([client, options])], {
      execArgv,
      stdio: ["ignore", "ignore", "inherit", "ipc"],
    });
    const writer = new WriterProcess(child);
    await writer.#reply();
    return writer;
  }

  private constructor(child: ChildProcess) {
    this.#child = child;
    this.#exited = once(child, "exit").then(([code, signal]) => {
      throw new Error(`the writer ended with ${String(code ?? signal)}: see its output`);
    });
  }

  /** See `Writer.takeLatencies`. */
  async takeLatencies(): Promise<number[]> {
    this.#child.send({} satisfies Request);
    return await this.#reply();
  }

  /** See `Writer.finish`. */
  async finish(members: Endpoints): Promise<void> {
    this.#child.send({ finishAt: members.map(({ endpoint }) => ({ endpoint })) } satisfies Request);
    await this.#reply();
  }

  [Symbol.dispose](): void {
    this.#child.kill();
  }

  async #reply(): Promise<number[]> {
    const [reply] = await Promise.race([once(this.#child, "message"), this.#exited]);
    return reply as number[];
  }
}

if (import.meta.main) {
  const [settings, options] = JSON.parse(process.argv[2] ?? "") as [Target, WriterOptions];
  const client = new Client(settings);
  const put = lightPut(settings.endpoints, settings.attemptTimeoutMs);
  const writer = await Writer.start(client, { ...options, put });
  const reply = async ({ finishAt }: Request): Promise<void> => {
    if (finishAt !== undefined) await writer.finish(client, finishAt);
    process.send?.(writer.takeLatencies());
  };
  // A violation is an unhandled rejection, which prints it and ends the process.
  process.on("message", (request: Request) => void reply(request));
  process.once("disconnect", () => process.exit());
  await reply({});
}
