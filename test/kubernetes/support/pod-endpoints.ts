/** The members of a cluster as clients reach them: by the addresses of their pods, which change. */
import { POD } from "../../../operator/kube/resources.ts";
import type { KubeObject } from "../../../operator/kube/api.ts";
import { api } from "./api.ts";
import type { ClusterUnderTest } from "./cluster.ts";

const EVERY_MS = 500;
const CLIENT_PORT = 2379;

type Pod = KubeObject & { readonly status?: { readonly podIP?: string } };

export class PodEndpoints {
  readonly all: readonly { name: string; address: string; port: number }[];
  readonly #cluster: ClusterUnderTest;
  readonly #timer: NodeJS.Timeout;

  /** For a cluster of three whose pods run. */
  static async follow(cluster: ClusterUnderTest): Promise<PodEndpoints> {
    const endpoints = new PodEndpoints(cluster);
    await endpoints.#update();
    return endpoints;
  }

  private constructor(cluster: ClusterUnderTest) {
    this.#cluster = cluster;
    this.all = [0, 1, 2].map((ordinal) => {
      return { name: cluster.pod(ordinal).name, address: "", port: CLIENT_PORT };
    });
    // An update that fails is made up for by the next one.
    this.#timer = setInterval(() => void this.#update().catch(() => {}), EVERY_MS);
  }

  close(): void {
    clearInterval(this.#timer);
  }

  async #update(): Promise<void> {
    const { namespace } = this.#cluster;
    const { items } = await api.list<Pod>(POD, { namespace });
    for (const { metadata, status } of items) {
      const found = this.all.find(({ name }) => name === metadata.name);
      if (found !== undefined && status?.podIP !== undefined) found.address = status.podIP;
    }
  }
}
