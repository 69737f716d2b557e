/** The kube-apiserver of `npm run bench -- age`, and its consistent lists. */
import assert from "node:assert/strict";
import { copyFileSync, globSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { ControlPlane, type End } from "../support/control-plane.ts";
import type { Cluster } from "../support/cluster.ts";
import { parseMetrics, valueOf } from "../support/scrape.ts";
import { issue } from "../support/tls.ts";
import type { Setup } from "./age-cluster.ts";

const NAMESPACE = "/api/v1/namespaces/kube-system";
const NAME = "age";
/** The same as in `kubeload/age.go`. */
const PATIENCE_MS = 30_000;
const PAUSE_MS = 50;

export class OldApiServer implements AsyncDisposable {
  /** While this is false, lists go on all the time. Each sends a request on the old watch stream. */
  isPaused = false;
  readonly #plane: ControlPlane;
  readonly #output: string;
  #isStopped = false;
  #writes = 0;

  /** The user `registry` must exist. */
  static async start(cluster: Cluster, { tls, output }: Setup, end: End): Promise<OldApiServer> {
    tls.write("registry", issue(tls.authority, { commonName: "registry", uses: ["client"] }));
    const flags = [
      `--etcd-cafile=${tls.path("ca.pem")}`,
      `--etcd-certfile=${tls.path("registry.pem")}`,
      `--etcd-keyfile=${tls.path("registry.key")}`,
      "--etcd-compaction-interval=0",
    ];
    const urls = cluster.members.map(({ clientUrl }) => clientUrl);
    const plane = await ControlPlane.start(urls, { controllers: false, end, flags });
    const server = new OldApiServer(plane, output);
    void server.#keepListing();
    return server;
  }

  private constructor(plane: ControlPlane, output: string) {
    this.#plane = plane;
    this.#output = output;
  }

  /**
   * Returns the seconds until a consistent list has shown a new write. Throws unless such a list soon comes from the watch cache:
   * if its watch stream is silent, kube-apiserver lists from the store instead.
   */
  async check(): Promise<number> {
    const beganMs = performance.now();
    const persist = async (attempt: () => Promise<void>): Promise<void> => {
      for (; ; await sleep(PAUSE_MS)) {
        try {
          return await attempt();
        } catch (error) {
          if (performance.now() - beganMs > PATIENCE_MS) throw error;
        }
      }
    };
    await persist(() => this.#writeAndList());
    const seconds = (performance.now() - beganMs) / 1000;
    await persist(async () => {
      const before = await this.#listsFromCache();
      await this.#writeAndList();
      assert.ok((await this.#listsFromCache()) > before, "its lists bypass the watch cache");
    });
    return seconds;
  }

  async #writeAndList(): Promise<void> {
    const write = `${++this.#writes}`;
    await this.#apply("ConfigMap", write);
    // The cache of ConfigMaps learns of this revision only by asking for progress.
    await this.#apply("Secret", write);
    assert.ok((await this.#list()).includes(`"write":"${write}"`), "a list lacks the last write");
  }

  async #apply(kind: string, write: string): Promise<void> {
    const metadata = { name: NAME, labels: { app: NAME, write } };
    const { status, body } = await this.#plane.call(
      "PATCH",
      `${NAMESPACE}/${kind.toLowerCase()}s/${NAME}?fieldManager=${NAME}`,
      { apiVersion: "v1", kind, metadata },
      "application/apply-patch+yaml",
    );
    assert.ok(status < 300, JSON.stringify(body));
  }

  async #list(): Promise<string> {
    const path = `${NAMESPACE}/configmaps?labelSelector=app%3D${NAME}`;
    const { status, body } = await this.#plane.call("GET", path);
    assert.ok(status === 200, JSON.stringify(body));
    return JSON.stringify(body);
  }

  async #listsFromCache(): Promise<number> {
    const { body } = await this.#plane.call("GET", "/metrics");
    // Parsing all metrics would hold up the peer traffic, which passes through this process.
    const name = "apiserver_watch_cache_consistent_read_total";
    // Older versions write the resource with a slash.
    const lines = String(body).match(new RegExp(`^${name}.*resource="/?configmaps".*`, "gm")) ?? [];
    const labels = { success: "true", fallback: "false" };
    return valueOf(parseMetrics(lines.join("\n")).get(name), labels) ?? 0;
  }

  async #keepListing(): Promise<void> {
    for (; !this.#isStopped; await sleep(PAUSE_MS))
      if (!this.isPaused) await this.#list().catch(() => {});
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#isStopped = true;
    const { folder } = this.#plane;
    for (const file of globSync("*.log", { cwd: folder }))
      copyFileSync(join(folder, file), join(this.#output, file));
    await this.#plane.stop();
  }
}
