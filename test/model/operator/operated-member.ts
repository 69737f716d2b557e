/**
 * A real member with the flags and the mounted files that the operator gives it. The operator runs on its model, and reconciles
 * QuorateUsers against this member. Only the addresses and the bootstrap differ from a pod.
 */
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { connectAsRoot } from "../../../operator/cluster/observe/connect.ts";
import { QUORATE_USER, SECRET, STATEFUL_SET } from "../../../operator/kube/resources.ts";
import { MemberAdminPool } from "../../../operator/members/client.ts";
import type { AdminPool } from "../../../operator/members/port.ts";
import { reconcileUser } from "../../../operator/users/reconcile-user.ts";
import { at } from "./problems.ts";
import type { Sandbox } from "./sandbox.ts";
import { make } from "./users.ts";
import { Member, commandOf, freePorts } from "../../support/cluster.ts";
import { until } from "../../support/tools.ts";

export type Texts = Readonly<Record<string, string>>;

export function textsOf({ api }: Sandbox, name: string): Texts {
  const data: Texts = Reflect.get(api.store.get(SECRET, at(name)) ?? {}, "data") ?? {};
  return Object.fromEntries(Object.entries(data).map(([key, text]) => [key, atob(text)]));
}

export class OperatedMember implements AsyncDisposable {
  readonly member: Member;
  readonly probeUrl: string;
  readonly #sandbox: Sandbox;
  readonly #folder = mkdtempSync(join(tmpdir(), "operated-"));
  readonly #pool = new MemberAdminPool();

  /** With `httpApart`, the HTTP API has a port of its own. */
  static async create(sandbox: Sandbox, httpApart: boolean): Promise<OperatedMember> {
    return new OperatedMember(sandbox, await freePorts(httpApart ? 4 : 3));
  }

  private constructor(sandbox: Sandbox, [probe, ...ports]: readonly number[]) {
    this.#sandbox = sandbox;
    this.probeUrl = `http://127.0.0.1:${probe}`;
    // A member takes any Pki as the sign to use https, and reads it only to check its health.
    this.member = new Member("kv-0", this.#folder, ports, commandOf("quorate"), {} as never);
  }

  /** Starts the member, or restarts it with the current Secrets. */
  async start(): Promise<void> {
    await this.member.stop("SIGTERM");
    const { template } = Reflect.get(
      this.#sandbox.api.store.get(STATEFUL_SET, at("kv")) ?? {},
      "spec",
    );
    const [{ args, volumeMounts }] = template.spec.containers;
    for (const { name, secret } of template.spec.volumes) {
      if (secret === undefined) continue;
      const folder =
        this.#folder + volumeMounts.find((each: { name: string }) => each.name === name).mountPath;
      mkdirSync(folder, { recursive: true });
      for (const [file, text] of Object.entries(textsOf(this.#sandbox, secret.secretName)))
        writeFileSync(join(folder, file), text);
    }
    const flags = (args as string[])
      .filter((flag) => !/^--(name|[a-z]+-dir|[a-z-]+-urls)=/.test(flag))
      .map((flag) => flag.replace("-file=", `-file=${this.#folder}`));
    this.member.start(`kv-0=${this.member.peerUrl}`, "new", [
      ...flags,
      `--listen-metrics-urls=${this.probeUrl}`,
      "--bcrypt-cost=4",
    ]);
    await until("the member serves", 60_000, async () => {
      if (!this.member.running) throw new Error(this.member.logTail());
      return await fetch(`${this.probeUrl}/readyz`).then(
        ({ ok }) => ok,
        () => false,
      );
    });
  }

  async enableAuth(password: string): Promise<void> {
    const { api, cluster } = this.#sandbox;
    await (await connectAsRoot(api.operator, this.#admins, cluster))?.enableAuth(password);
  }

  /** Creates a QuorateUser, and resolves to its Secret. */
  async createUser(name: string, spec: object): Promise<Texts> {
    make(this.#sandbox, QUORATE_USER, name, { spec: { clusterRef: { name: "kv" }, ...spec } });
    return await this.reconcile(name);
  }

  /** Reconciles a QuorateUser, and resolves to its Secret. */
  async reconcile(name: string): Promise<Texts> {
    const { kube, recorder, now } = this.#sandbox.reconciler();
    const context = { kube, recorder, wall: now, admins: this.#admins };
    while ((await reconcileUser(context, at(name))).afterMs === 0);
    await this.#sandbox.time.run(2_000);
    return textsOf(this.#sandbox, name);
  }

  get #admins(): AdminPool {
    const members = [{ name: "kv-0", client: this.member.clientUrl, probe: this.probeUrl }];
    return {
      connect: (name, access) => this.#pool.connect(name, { ...access, members }),
      forget: () => {},
    };
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#pool.close();
    await this.member.stop("SIGKILL");
    rmSync(this.#folder, { recursive: true });
  }
}
