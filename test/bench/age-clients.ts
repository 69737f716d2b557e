/** The process with the Go clients that grow old. `kubeload/age.go` explains the orders. */
import type { Cluster } from "../support/cluster.ts";
import { issue, type Pki } from "../support/tls.ts";
import { Running, tool, until } from "../support/tools.ts";

interface Answers {
  check: Record<string, number>;
  count: Record<string, number>;
  leader: number;
  lead: null;
  tidy: null;
  probe: { readonly requests: number; readonly clientCpuSeconds: number };
  pause: null;
  resume: null;
}

interface Answer<T> {
  readonly value: T;
  readonly error?: string;
  readonly losses: Record<string, number>;
}

export interface Terms {
  readonly leaseSeconds: number;
  readonly faultSeconds: number;
  readonly onLoss: (what: string) => void;
}

/** The process gives up an order sooner. */
const ANSWER_MS_MAX = 300_000;
/** The longest delay of a timer. */
const LIFE_MS_MAX = 2 ** 31 - 1;

export class OldClients extends Running implements Disposable {
  readonly #onLoss: Terms["onLoss"];

  constructor(cluster: Cluster, tls: Pki, { leaseSeconds, faultSeconds, onLoss }: Terms) {
    tls.write("root", issue(tls.authority, { commonName: "root", uses: ["client"] }));
    const flags = [
      "--age",
      `--endpoints=${cluster.endpoints}`,
      `--lease-seconds=${leaseSeconds}`,
      `--interval=${faultSeconds}s`,
      `--cacert=${tls.path("ca.pem")}`,
      `--cert=${tls.path("root.pem")}`,
      `--key=${tls.path("root.key")}`,
    ];
    super([tool("kubeload"), ...flags], { timeoutMs: LIFE_MS_MAX });
    this.#onLoss = onLoss;
  }

  get hasEnded(): boolean {
    return (this.child.exitCode ?? this.child.signalCode) !== null;
  }

  /** Takes one order at a time. `member` is the index of a member, for `lead`. */
  async order<K extends keyof Answers>(order: K, member = 0): Promise<Answers[K]> {
    this.stdout = "";
    this.child.stdin?.write(`${order} ${member}\n`);
    const isAnswered = (): boolean => this.stdout.endsWith("\n") || this.hasEnded;
    await until(`the answer to ${order}`, ANSWER_MS_MAX, isAnswered, 20);
    if (this.hasEnded) throw new Error(`the clients have ended: ${(await this.finished).stderr}`);
    const { value, error, losses } = JSON.parse(this.stdout) as Answer<Answers[K]>;
    for (const [what, count] of Object.entries(losses)) this.#onLoss(`${what} (${count}×)`);
    if (error !== undefined) throw new Error(`${order}: ${error}`);
    return value;
  }

  [Symbol.dispose](): void {
    this.child.kill();
  }
}
