/** A pod with the programs in Quorate's image and a cluster's client certificate. It can mount further Secrets and a claim. */
import { PERSISTENT_VOLUME_CLAIM, POD } from "../../../operator/kube/resources.ts";
import type { KubeObject, ObjectRef } from "../../../operator/kube/api.ts";
import { run, tool } from "../../support/tools.ts";
import { api, eventually } from "./api.ts";
import { type PodObject, isReady } from "./cluster.ts";
import { IMAGE } from "./image.ts";

/** Mount path of the claim. */
export const CLAIM_DIR = "/claim";

export interface ToolboxOptions {
  /** Name of the pod. */
  readonly name?: string;
  /** Names of further Secrets, each mounted at `/NAME`. */
  readonly secrets?: readonly string[];
  /** Name of a PersistentVolumeClaim. */
  readonly claim?: string;
  /** The node to run on. A new claim gets its volume there. */
  readonly node?: string;
}

/** Directories in the toolbox with the files for a TLS connection. */
export interface Identity {
  /** Directory with the CA certificates to trust. */
  readonly ca: string;
  /** Directory with the client certificate and its key. */
  readonly own: string;
}

/** The current certificate: the volume follows the Secret. */
const CURRENT: Identity = { ca: "/tls", own: "/tls" };

/** Prints the SHA-256 of the certificate that the server at HOST PORT presents to a client with the files in FOLDER. */
const HANDSHAKE = `
const [host, port, folder] = process.argv.slice(1);
const read = (name) => require("node:fs").readFileSync(folder + "/" + name);
const [ca, cert, key] = ["ca.crt", "tls.crt", "tls.key"].map(read);
const socket = require("node:tls").connect({ host, port: Number(port), servername: host, ca, cert, key });
socket.on("error", (thrown) => { console.error(String(thrown)); process.exit(1); });
socket.on("secureConnect", () => {
  console.log(socket.getPeerCertificate().fingerprint256);
  process.exit(0);
});`;

/** Prints whether the server at HOST PORT speaks HTTP/2 to a client with the files in FOLDER. Fails if nothing listens there. */
const KNOCK = `
const [host, port, folder] = process.argv.slice(1);
const [cert, key] = ["tls.crt", "tls.key"].map((name) => require("node:fs").readFileSync(folder + "/" + name));
const link = require("node:http2").connect("https://" + host + ":" + port, { cert, key, rejectUnauthorized: false });
const end = (isAccepted) => { console.log(isAccepted); process.exit(0); };
link.on("remoteSettings", () => end(true)).on("close", () => end(false));
link.on("error", (thrown) => { if (/ENOTFOUND|ECONNREFUSED|EAI_AGAIN/.test(thrown.code)) throw thrown; });`;

/** Creates a claim with the default StorageClass. */
export async function createClaim(
  ref: ObjectRef,
  labels: Readonly<Record<string, string>> = {},
): Promise<void> {
  await api.create<KubeObject & { spec: object }>(PERSISTENT_VOLUME_CLAIM, {
    apiVersion: "v1",
    kind: "PersistentVolumeClaim",
    metadata: { name: ref.name, namespace: ref.namespace ?? "", labels: { ...labels } },
    spec: { accessModes: ["ReadWriteOnce"], resources: { requests: { storage: "1Gi" } } },
  });
}

export class Toolbox {
  readonly #ref: ObjectRef;
  readonly #endpoint: string;

  static async start(cluster: ObjectRef, options: ToolboxOptions = {}): Promise<Toolbox> {
    const box = new Toolbox(cluster, options.name ?? `${cluster.name}-toolbox`);
    await api.create<KubeObject & { spec: object }>(POD, {
      apiVersion: "v1",
      kind: "Pod",
      metadata: { name: box.#ref.name, namespace: box.#ref.namespace ?? "" },
      spec: podSpec(cluster.name, options),
    });
    await eventually<PodObject>(
      "the toolbox runs",
      POD,
      box.#ref,
      (pod) => pod !== null && isReady(pod),
      60_000,
    );
    return box;
  }

  private constructor(cluster: ObjectRef, name: string) {
    this.#ref = { ...cluster, name };
    this.#endpoint = `https://${cluster.name}-client.${cluster.namespace ?? ""}.svc:2379`;
  }

  /** Runs `quorate ctl ARGS` and returns its output. Throws its error. */
  async ctl(...args: string[]): Promise<string> {
    return await this.ctlAs(CURRENT, ...args);
  }

  /** The same as `ctl`, with other certificates. */
  async ctlAs({ ca, own }: Identity, ...args: string[]): Promise<string> {
    const tls = [`--cacert=${ca}/ca.crt`, `--cert=${own}/tls.crt`, `--key=${own}/tls.key`];
    return await this.run("quorate", "ctl", `--endpoints=${this.#endpoint}`, ...tls, ...args);
  }

  /** SHA-256 of the server's certificate, in lowercase. Throws if either side rejects the other's certificate. */
  async handshake(host: string, port: number, folder: string = CURRENT.own): Promise<string> {
    const print = await this.run("node", "-e", HANDSHAKE, host, String(port), folder);
    return print.replaceAll(":", "").toLowerCase();
  }

  /** Whether the server accepts the client certificate in `folder`. The server's own certificate is not checked. */
  async isAccepted(host: string, port: number, folder: string): Promise<boolean> {
    return (await this.run("node", "-e", KNOCK, host, String(port), folder)) === "true";
  }

  /** Runs a command in the pod and returns its output. Throws its error. */
  async run(...command: string[]): Promise<string> {
    const { name, namespace } = this.#ref;
    const exec = [tool("kubectl"), "exec", "--namespace", namespace ?? "", name, "--", ...command];
    const { code, stdout, stderr } = await run(exec, { timeoutMs: 60_000 });
    if (code !== 0) throw new Error(`${command.slice(-4).join(" ")}: ${stderr}`);
    return stdout.trimEnd();
  }

  /** Sorted paths of all files on the claim. */
  async files(): Promise<string[]> {
    const found = await this.run("find", CLAIM_DIR, "-type", "f", "-printf", "%P\\n");
    return found.split("\n").toSorted();
  }

  async stop(): Promise<void> {
    await api.delete(POD, this.#ref, { gracePeriodSeconds: 0 });
    await eventually("the toolbox is gone", POD, this.#ref, (pod) => pod === null, 60_000);
  }
}

function podSpec(cluster: string, { secrets = [], claim, node }: ToolboxOptions): object {
  return {
    ...(node === undefined ? {} : { nodeSelector: { "kubernetes.io/hostname": node } }),
    automountServiceAccountToken: false,
    terminationGracePeriodSeconds: 0,
    securityContext: {
      runAsNonRoot: true,
      runAsUser: 65532,
      seccompProfile: { type: "RuntimeDefault" },
    },
    containers: [
      {
        name: "toolbox",
        image: IMAGE.name,
        imagePullPolicy: "IfNotPresent",
        command: ["sleep", "infinity"],
        securityContext: {
          allowPrivilegeEscalation: false,
          readOnlyRootFilesystem: true,
          capabilities: { drop: ["ALL"] },
        },
        volumeMounts: [
          { name: "tls", mountPath: "/tls", readOnly: true },
          ...secrets.map((name) => ({ name, mountPath: `/${name}`, readOnly: true })),
          ...(claim === undefined ? [] : [{ name: "claim", mountPath: CLAIM_DIR }]),
        ],
      },
    ],
    volumes: [
      { name: "tls", secret: { secretName: `${cluster}-client-tls` } },
      ...secrets.map((name) => ({ name, secret: { secretName: name } })),
      ...(claim === undefined
        ? []
        : [{ name: "claim", persistentVolumeClaim: { claimName: claim } }]),
    ],
  };
}
