/** A pod that continuously writes to a cluster and watches it, see witness-program.ts. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { CONFIG_MAP, POD } from "../../../operator/kube/resources.ts";
import type { KubeObject, ObjectRef } from "../../../operator/kube/api.ts";
import { until } from "../../support/tools.ts";
import { api, askPod, eventually } from "./api.ts";
import { IMAGE } from "./image.ts";

const PORT = 8000;
const WRITER = "../../support/writer.ts";
/** The longest time without a successful write that a step may cause. */
export const GAP_MS_MAX = 5000;

export interface Testimony {
  readonly acknowledged: number;
  readonly failed: number;
  /** How often it has loaded new certificates. */
  readonly reloads: number;
  readonly gaps: readonly { readonly from: string; readonly ms: number }[];
  readonly errors: readonly string[];
  readonly violations: readonly string[];
  readonly violationCount: number;
}

export interface WitnessOptions {
  /** The node to run on, if the test makes other nodes fail. */
  readonly node?: string;
  /** The largest number of members during the test. Their names are the endpoints. */
  readonly members: number;
  /** Uses plaintext and another pod name, so that it can run beside a witness with TLS. */
  readonly plaintext?: boolean;
  /** The Secret with its certificate, in whose namespace it runs; by default the one for all clients of the cluster. */
  readonly secret?: ObjectRef;
}

interface PodObject extends KubeObject {
  readonly spec: object;
  readonly status?: { readonly conditions?: readonly { type: string; status: string }[] };
}

export class Witness {
  readonly #ref: ObjectRef;

  /** Starts the pod and waits until it writes. */
  static async start(cluster: ObjectRef, options: WitnessOptions): Promise<Witness> {
    const suffix = options.plaintext === true ? "witness-plain" : "witness";
    const witness = new Witness({
      ...(options.secret ?? cluster),
      name: `${cluster.name}-${suffix}`,
    });
    await witness.#create(cluster, options);
    await eventually<PodObject>(
      "the witness runs",
      POD,
      witness.#ref,
      (pod) =>
        pod?.status?.conditions?.some(
          ({ type, status }) => type === "Ready" && status === "True",
        ) ?? false,
      60_000,
    );
    // The pod is ready before it has connected.
    await witness.writes(1);
    return witness;
  }

  private constructor(ref: ObjectRef) {
    this.#ref = ref;
  }

  async #create(cluster: ObjectRef, options: WitnessOptions): Promise<void> {
    const { name, namespace } = this.#ref;
    const metadata = { name, namespace: namespace ?? "" };
    const read = (path: string): string => readFileSync(new URL(path, import.meta.url), "utf8");
    const program = read("witness-program.ts").replace(WRITER, "./writer.mts");
    await api.apply(CONFIG_MAP, {
      apiVersion: "v1",
      kind: "ConfigMap",
      metadata,
      data: { "witness.mts": program, "writer.mts": read(WRITER) },
    } as KubeObject);
    await api.create<PodObject>(POD, {
      apiVersion: "v1",
      kind: "Pod",
      metadata,
      spec: podSpec(cluster, options, name),
    });
  }

  /** The measurements since the last call of `assertServed`. */
  async report(): Promise<Testimony> {
    return (await askPod(this.#ref, PORT, "/report")) as Testimony;
  }

  /** The keys of all acknowledged writes, in the order of their revisions. */
  async acknowledgedKeys(): Promise<string[]> {
    return (await askPod(this.#ref, PORT, "/acknowledged")) as string[];
  }

  /** Waits until this many more writes are acknowledged. */
  async writes(more: number): Promise<void> {
    const { acknowledged } = await this.report();
    await until(
      `${more} more writes`,
      60_000,
      async () => {
        return (await this.report()).acknowledged >= acknowledged + more;
      },
      250,
    );
  }

  /** Asserts that no period without a successful write since the last call was longer than `ms`. */
  async assertServed(step: string, ms: number = GAP_MS_MAX): Promise<void> {
    const { gaps, errors } = (await askPod(this.#ref, PORT, "/mark")) as Testimony;
    const worst = gaps[0]?.ms ?? 0;
    console.log(`    ${step}: longest time without a write ${worst} ms`);
    assert.ok(
      worst <= ms,
      `${step}: ${worst} ms without a write: ${JSON.stringify({ gaps, errors })}`,
    );
  }

  /** Asserts that every acknowledged write is stored once, and was received as an event once. */
  async assertTrue(): Promise<void> {
    const { acknowledged, failed, violations, violationCount, errors } = (await askPod(
      this.#ref,
      PORT,
      "/verify",
    )) as Testimony;
    console.log(`    ${acknowledged} writes acknowledged, ${failed} attempts failed`);
    assert.ok(acknowledged > 0, errors.join("\n"));
    assert.deepEqual({ violations, violationCount }, { violations: [], violationCount: 0 });
  }

  /** Deletes the pod, so that another one can be started. */
  async stop(): Promise<void> {
    await api.delete(POD, this.#ref, { gracePeriodSeconds: 0 });
    await eventually("the witness is gone", POD, this.#ref, (pod) => pod === null, 60_000);
  }
}

function podSpec(cluster: ObjectRef, options: WitnessOptions, program: string): object {
  const { plaintext = false } = options;
  const secretName = options.secret?.name ?? `${cluster.name}-client-tls`;
  const endpoints = Array.from(
    { length: options.members },
    (_, i) =>
      `${plaintext ? "http" : "https"}://${cluster.name}-${i}.${cluster.name}-peers.${cluster.namespace}.svc.cluster.local:2379`,
  );
  const settings = {
    endpoints,
    tls: plaintext ? null : "/tls",
    prefix: `witness/${Date.now()}/`,
    lanes: 2,
    everyMs: 200,
    port: PORT,
  };
  return {
    restartPolicy: "Never",
    automountServiceAccountToken: false,
    terminationGracePeriodSeconds: 1,
    ...(options.node === undefined
      ? {}
      : { nodeSelector: { "kubernetes.io/hostname": options.node } }),
    securityContext: {
      runAsNonRoot: true,
      runAsUser: 65532,
      seccompProfile: { type: "RuntimeDefault" },
    },
    containers: [
      {
        name: "witness",
        image: IMAGE.name,
        imagePullPolicy: "IfNotPresent",
        command: ["node", "--disable-warning=ExperimentalWarning", "/program/witness.mts"],
        env: [
          { name: "QUORATE_CLIENT", value: "/opt/quorate/dist/src/client/client.js" },
          { name: "WITNESS", value: JSON.stringify(settings) },
        ],
        // Without a request, it would stall whenever a member starts on its node, and report that as an outage.
        resources: { requests: { cpu: "100m" } },
        readinessProbe: { httpGet: { path: "/report", port: PORT }, periodSeconds: 1 },
        securityContext: {
          allowPrivilegeEscalation: false,
          readOnlyRootFilesystem: true,
          capabilities: { drop: ["ALL"] },
        },
        volumeMounts: [
          { name: "program", mountPath: "/program", readOnly: true },
          ...(plaintext ? [] : [{ name: "tls", mountPath: "/tls", readOnly: true }]),
        ],
      },
    ],
    volumes: [
      { name: "program", configMap: { name: program } },
      ...(plaintext ? [] : [{ name: "tls", secret: { secretName } }]),
    ],
  };
}
