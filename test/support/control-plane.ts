/**
 * Starts a kube-apiserver and a kube-controller-manager on loopback, with their state in the given endpoints. There are no nodes.
 */
import { type ChildProcess, spawn } from "node:child_process";
import { generateKeyPairSync } from "node:crypto";
import { closeSync, mkdtempSync, openSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { Agent, request } from "node:https";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { freePorts } from "./cluster.ts";
import { tool, until } from "./tools.ts";

export const TOKEN = "conformance";

/** An end of the range of Kubernetes versions that the manual supports, or the kube-apiserver after it. */
export type End = "oldest" | "newest" | "next";

/** The name of a program of Kubernetes at that end. */
export function programAt(end: End, name: "kube-apiserver" | "kubectl"): string {
  return end === "newest" ? name : `${end}-${name}`;
}

export interface Answer {
  readonly status: number;
  readonly body: unknown;
}

/** Directories of a control plane: for `controlPlaneFiles`, and for the files that it writes. */
interface Folders {
  readonly files: string;
  readonly data: string;
}

/** The flags of a kube-apiserver without nodes. */
export function apiServerFlags({ files, data }: Folders, port: number): string[] {
  return [
    `--cert-dir=${data}/certs`,
    `--secure-port=${port}`,
    "--endpoint-reconciler-type=none",
    "--service-cluster-ip-range=10.96.0.0/16",
    `--service-account-key-file=${files}/sa.key`,
    `--service-account-signing-key-file=${files}/sa.key`,
    "--service-account-issuer=https://kubernetes.default.svc",
    "--authorization-mode=RBAC",
    `--token-auth-file=${files}/tokens.csv`,
    "--disable-admission-plugins=ServiceAccount",
  ];
}

/** The flags of its kube-controller-manager. */
function controllerFlags({ files, data }: Folders, port: number): string[] {
  const kubeconfig = `${files}/kubeconfig`;
  return [
    `--kubeconfig=${kubeconfig}`,
    `--authentication-kubeconfig=${kubeconfig}`,
    `--authorization-kubeconfig=${kubeconfig}`,
    `--service-account-private-key-file=${files}/sa.key`,
    `--cert-dir=${data}/manager-certs`,
    `--secure-port=${port}`,
    "--leader-elect=false",
    "--kube-api-qps=200",
    "--kube-api-burst=400",
  ];
}

/**
 * The files for both programs: the key of service accounts, an administrator's token, and a kubeconfig for the API server at
 * `url`.
 */
function controlPlaneFiles(url: string): Readonly<Record<string, string>> {
  const { privateKey } = generateKeyPairSync("rsa", { modulusLength: 2048 });
  return {
    "sa.key": privateKey.export({ type: "pkcs1", format: "pem" }).toString(),
    "tokens.csv": `${TOKEN},admin,admin,"system:masters"\n`,
    kubeconfig: JSON.stringify({
      apiVersion: "v1",
      kind: "Config",
      clusters: [{ name: "c", cluster: { server: url, "insecure-skip-tls-verify": true } }],
      users: [{ name: "u", user: { token: TOKEN } }],
      contexts: [{ name: "x", context: { cluster: "c", user: "u" } }],
      "current-context": "x",
    }),
  };
}

/** Sends requests as the administrator of a kube-apiserver with those files. */
class ApiServerCaller {
  readonly #url: string;
  readonly #agent = new Agent({ keepAlive: true, rejectUnauthorized: false });

  constructor(url: string) {
    this.#url = url;
  }

  /** Sends one request. Rejects if there is no response within 30 s. */
  call(
    method: string,
    path: string,
    body?: object,
    contentType = "application/json",
    more: Readonly<Record<string, string>> = {},
  ): Promise<Answer> {
    return new Promise((resolve, reject) => {
      const headers = { authorization: `Bearer ${TOKEN}`, "content-type": contentType, ...more };
      const outgoing = request(
        `${this.#url}${path}`,
        { method, headers, agent: this.#agent, timeout: 30_000 },
        (incoming) => {
          const chunks: Buffer[] = [];
          incoming.on("data", (chunk: Buffer) => chunks.push(chunk));
          incoming.on("error", reject);
          incoming.on("end", () => {
            const text = Buffer.concat(chunks).toString();
            const parsed: unknown = text.startsWith("{") ? JSON.parse(text) : text;
            resolve({ status: incoming.statusCode ?? 0, body: parsed });
          });
        },
      );
      outgoing.on("timeout", () => outgoing.destroy(new Error("no answer within 30 s")));
      outgoing.on("error", reject);
      outgoing.end(body === undefined ? undefined : JSON.stringify(body));
    });
  }

  close(): void {
    this.#agent.destroy();
  }
}

export class ControlPlane {
  readonly folder: string = mkdtempSync(join(tmpdir(), "conformance-kubernetes-"));
  readonly #port: number;
  readonly #children: ChildProcess[] = [];
  readonly #caller: ApiServerCaller;

  /** Without `controllers`, only the API server runs. That is enough for tests of its own responses. */
  static async start(
    etcdServers: readonly string[],
    options: {
      readonly controllers?: boolean;
      readonly end?: End;
      readonly flags?: readonly string[];
      readonly managerFlags?: readonly string[];
    } = {},
  ): Promise<ControlPlane> {
    const [port = 0, ...more] = await freePorts(2);
    const plane = new ControlPlane(port);
    try {
      await plane.#startServer(options.end ?? "newest", etcdServers, options.flags ?? []);
      if (options.controllers !== false)
        plane.#startControllers(more[0] ?? 0, options.managerFlags ?? []);
    } catch (thrown) {
      await plane.stop({ keep: true });
      throw thrown;
    }
    return plane;
  }

  private constructor(port: number) {
    this.#port = port;
    this.#caller = new ApiServerCaller(this.url);
  }

  #file(name: string): string {
    return join(this.folder, name);
  }

  get #folders(): Folders {
    return { files: this.folder, data: this.folder };
  }

  /** Path of the kubeconfig for kubectl. */
  get kubeconfig(): string {
    return this.#file("kubeconfig");
  }

  async #startServer(
    end: End,
    etcdServers: readonly string[],
    flags: readonly string[],
  ): Promise<void> {
    for (const [name, text] of Object.entries(controlPlaneFiles(this.url)))
      writeFileSync(this.#file(name), text);
    this.#spawn(programAt(end, "kube-apiserver"), [
      `--etcd-servers=${etcdServers.join(",")}`,
      "--bind-address=127.0.0.1",
      ...apiServerFlags(this.#folders, this.#port),
      ...flags,
    ]);
    await until("kube-apiserver is ready", 90_000, async () => (await this.#ready()) === 200, 250);
  }

  #startControllers(managerPort: number, flags: readonly string[]): void {
    this.#spawn("kube-controller-manager", [
      ...controllerFlags(this.#folders, managerPort),
      ...flags,
    ]);
  }

  async #ready(): Promise<number> {
    if (this.#children.some(({ exitCode }) => exitCode !== null)) throw new Error(this.logs());
    return this.call("GET", "/readyz").then(
      ({ status }) => status,
      () => 0,
    );
  }

  get isRunning(): boolean {
    return this.#children.every(
      ({ exitCode, signalCode }) => exitCode === null && signalCode === null,
    );
  }

  get url(): string {
    return `https://127.0.0.1:${this.#port}`;
  }

  #spawn(name: string, flags: readonly string[]): void {
    const log = openSync(join(this.folder, `${name}.log`), "a");
    this.#children.push(spawn(tool(name), flags, { stdio: ["ignore", log, log] }));
    closeSync(log);
  }

  /** The same as `ApiServerCaller.call`. */
  async call(...request: Parameters<ApiServerCaller["call"]>): Promise<Answer> {
    return await this.#caller.call(...request);
  }

  logOf(program: string): string {
    return readFileSync(this.#file(`${program}.log`), "utf8");
  }

  logs(): string {
    return ["kube-apiserver", "kube-controller-manager"]
      .map((name) => {
        try {
          return this.logOf(name).slice(-2000);
        } catch {
          return "";
        }
      })
      .join("\n");
  }

  async stop(options: { readonly keep?: boolean } = {}): Promise<void> {
    this.#caller.close();
    for (const child of this.#children.toReversed()) {
      // After SIGTERM, kube-apiserver would wait for its store.
      const exited = new Promise((resolve) => child.once("exit", resolve));
      if (child.exitCode === null && child.signalCode === null && child.kill("SIGKILL"))
        await exited;
    }
    if (options.keep === true) console.error(`logs are kept in ${this.folder}`);
    else rmSync(this.folder, { recursive: true, force: true });
  }
}
