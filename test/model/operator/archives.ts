/**
 * Runs the pod of an archive as its Deployment's controller and kubelet do, and answers for the program in it. The operator's
 * side is the real one.
 */
import type { BackupContext } from "../../../operator/backup/context.ts";
import type { ArchiveReport } from "../../../operator/backup/archive-report.ts";
import type { AskArchive } from "../../../operator/backup/observe-archive.ts";
import { reconcileArchive } from "../../../operator/backup/reconcile-archive.ts";
import type { Pod } from "../../../operator/cluster/model/kube-types.ts";
import type { KubeObject } from "../../../operator/kube/api.ts";
import { DEPLOYMENT, POD, QUORATE_CLUSTER } from "../../../operator/kube/resources.ts";
import type { FakeApi } from "./fake-api/fake-api.ts";
import type { VirtualTime } from "./virtual-time.ts";

interface Deployment extends KubeObject {
  readonly spec: {
    readonly replicas: number;
    readonly template: { readonly metadata: KubeObject["metadata"]; readonly spec: object };
  };
}

const IP = "10.0.1.1";
const TICK_MS = 500;

export class Archives {
  readonly #api: FakeApi;
  readonly #time: VirtualTime;
  /** What the program reports; by default it stores everything within a second. */
  report: () => Partial<ArchiveReport> = () => ({});
  /** Why the program does not answer; null if it does. */
  silence: string | null = null;
  #began: number | null = null;

  constructor(api: FakeApi, time: VirtualTime) {
    this.#api = api;
    this.#time = time;
  }

  /** Answers the operator instead of the pod. */
  readonly ask: AskArchive = (ip) => {
    if (ip !== IP || this.silence !== null)
      return Promise.reject(new Error(this.silence ?? `${ip} does not answer`));
    const now = this.#time.wall();
    const text = (ms: number): string => `${new Date(ms).toISOString().slice(0, 19)}Z`;
    this.#began ??= now;
    return Promise.resolve(
      JSON.stringify({
        restorableFrom: text(this.#began),
        restorableTo: text(now - 1_000),
        revision: Math.floor(now / 1_000),
        lagSeconds: 1,
        gaps: [],
        provedAt: text(this.#began),
        ...this.report(),
      }),
    );
  };

  /** The Deployment's pods follow its template, and the operator reconciles archives as often as it would. */
  start(context: BackupContext): void {
    const tick = (): void => {
      for (const object of this.#api.store.all(DEPLOYMENT)) this.#roll(object as Deployment);
      this.#time.after(TICK_MS, tick);
    };
    tick();
    const reconcile = (): void => {
      const clusters = this.#api.store.all(QUORATE_CLUSTER);
      const all = clusters.map(async ({ metadata: { name, namespace = "" } }) =>
        reconcileArchive(context, this.ask, { namespace, name }),
      );
      void Promise.allSettled(all).then(() => this.#time.after(2_000, reconcile));
    };
    reconcile();
  }

  #roll({ metadata, spec }: Deployment): void {
    const { namespace = "", uid = "" } = metadata;
    const { labels, annotations } = spec.template.metadata;
    const digest = JSON.stringify(spec.template);
    const own = (this.#api.store.all(POD) as Pod[]).filter((pod) =>
      pod.metadata.ownerReferences?.some((owner) => owner.uid === uid),
    );
    const isWanted = (pod: Pod): boolean =>
      spec.replicas > 0 && pod.metadata.annotations?.["template"] === digest;
    for (const pod of own)
      if (!isWanted(pod))
        this.#api.store.delete(
          POD,
          { namespace, name: pod.metadata.name },
          { gracePeriodSeconds: 0 },
        );
    if (spec.replicas === 0 || own.some(isWanted)) return;
    const name = `${metadata.name}-${this.#time.now()}`;
    const owner = { apiVersion: "apps/v1", kind: "Deployment", name: metadata.name, uid };
    const pod = {
      apiVersion: "v1",
      kind: "Pod",
      metadata: {
        name,
        namespace,
        labels: { ...labels },
        annotations: { ...annotations, template: digest },
        ownerReferences: [{ ...owner, controller: true }],
      },
      spec: spec.template.spec,
    };
    this.#api.store.create(POD, pod, "deployment-controller");
    const containerStatuses = [{ name: "transfer", ready: true, state: { running: {} } }];
    this.#api.setStatus(
      POD,
      { namespace, name },
      { phase: "Running", podIP: IP, containerStatuses },
    );
  }
}
