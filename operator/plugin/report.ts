/**
 * Implements `kubectl quorate report`, which collects a cluster's objects, its logs, and the diagnosis of `quorate ctl doctor` in
 * one tar.gz file. That file has no Secrets. The command reads Secrets only to connect `doctor` to the members.
 */
import { mkdtemp, readFile, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { gzip } from "node:zlib";
import { stringify } from "yaml";
import { QUORATE_VERSION } from "../../src/base/version.ts";
import { ARCHIVE_LABEL } from "../backup/names.ts";
import * as resources from "../kube/resources.ts";
import { CLUSTER_LABEL } from "../cluster/model/names.ts";
import type { KubeObject, Resource } from "../kube/api.ts";
import { command } from "./command.ts";
import { runCtl } from "./ctl.ts";
import { logLines, podsOf } from "./logs.ts";
import { redactObject, redactText } from "./redact.ts";
import { type Session, clusterOf } from "./session.ts";

const LOG_LINES = 5000;
const DOCTOR_FILE = "doctor.json";
/** The report includes the objects of these kinds that have the cluster's label. */
const LABELED_KINDS: readonly Resource[] = [
  resources.STATEFUL_SET,
  resources.POD,
  resources.PERSISTENT_VOLUME_CLAIM,
  resources.SERVICE,
  resources.CONFIG_MAP,
  resources.SERVICE_ACCOUNT,
  resources.POD_DISRUPTION_BUDGET,
  resources.NETWORK_POLICY,
  resources.JOB,
];
/** The report includes all objects of these kinds in the cluster's namespace. */
const NAMESPACE_KINDS: readonly Resource[] = [
  resources.QUORATE_BACKUP,
  resources.QUORATE_BACKUP_SCHEDULE,
  resources.QUORATE_BACKUP_STORE,
  resources.QUORATE_TASK,
  resources.EVENT,
];
const OPERATOR_SELECTOR = "app.kubernetes.io/name=quorate-operator";

export const REPORT_COMMAND = command({
  words: "report",
  usage: "CLUSTER [--output FILE]",
  help: "collects objects, logs, and the output of the doctor command in one archive, without Secrets",
  async run(session, flags, [name]) {
    const cluster = await clusterOf(session, name);
    const report = new Report(session);
    report.addObjects("cluster.yaml", [cluster]);
    for (const resource of LABELED_KINDS)
      await report.addList(resource, session.namespace, `${CLUSTER_LABEL}=${name}`);
    for (const resource of NAMESPACE_KINDS) await report.addList(resource, session.namespace);
    await report.addList(resources.NODE, null);
    await report.addList(resources.STORAGE_CLASS, null);
    for (const pod of await podsOf(session, name)) await report.addLogs(session, pod);
    await report.addArchiver(name);
    await report.addOperator();
    await report.addDoctor(name);
    const path = flags.output ?? `quorate-report-${name}.tar.gz`;
    await session.writeFile(path, await report.toTarGz());
    session.out(`${path}\n`);
  },
});

class Report {
  readonly #session: Session;
  readonly #entries: { readonly name: string; readonly body: Buffer }[] = [];
  /** One line for each thing that could not be read. */
  readonly #errors: string[] = [];

  constructor(session: Session) {
    this.#session = session;
  }

  addObjects(path: string, objects: readonly KubeObject[]): void {
    const texts = objects.map((object) =>
      stringify(redactObject(object), { aliasDuplicateObjects: false, lineWidth: 0 }),
    );
    this.#add(path, texts.join("---\n"));
  }

  async addList(
    resource: Resource,
    namespace: string | null,
    labelSelector?: string,
  ): Promise<readonly KubeObject[]> {
    const selector = labelSelector === undefined ? {} : { labelSelector };
    const found = await this.#try(resource.plural, async () => {
      const { items } = await this.#session.api.list(resource, { namespace, ...selector });
      return items;
    });
    if (found !== null && found.length > 0) this.addObjects(`${resource.plural}.yaml`, found);
    return found ?? [];
  }

  /** Adds the logs of a pod's current and previous run. */
  async addLogs(session: Session, pod: string, folder = "logs"): Promise<void> {
    for (const previous of [false, true]) {
      const lines: string[] = [];
      const options = { previous, tailLines: LOG_LINES };
      await this.#try(`the log of ${pod}`, async () => {
        for await (const line of logLines(session, pod, options)) lines.push(redactText(line));
      });
      // If a log cannot be read, `logLines` yields a single line with the error in parentheses. That line is kept for the current
      // run. For the previous run it is dropped, because there may have been none.
      const hasLog = lines.length > 1 || lines[0]?.startsWith("(") === false;
      if (hasLog || !previous)
        this.#add(`${folder}/${pod}${previous ? ".previous" : ""}.log`, `${lines.join("\n")}\n`);
    }
  }

  /** Adds the objects and logs of the cluster's archiver, and of the Jobs that have tested a restore from the archive. */
  async addArchiver(cluster: string): Promise<void> {
    const { namespace } = this.#session;
    const labelSelector = `${ARCHIVE_LABEL}=${cluster}`;
    const found = await this.#try("the archive", async () => {
      const { api } = this.#session;
      const lists = [resources.DEPLOYMENT, resources.JOB, resources.POD].map(
        async (resource) =>
          (await api.list<KubeObject>(resource, { namespace, labelSelector })).items,
      );
      return (await Promise.all(lists)).flat();
    });
    if (found === null || found.length === 0) return;
    this.addObjects("archive.yaml", found);
    for (const { kind, metadata } of found)
      if (kind === resources.POD.kind) await this.addLogs(this.#session, metadata.name, "archive");
  }

  async addOperator(): Promise<void> {
    const pods = await this.#try("the operator's pods", async () => {
      const { api } = this.#session;
      const options = { namespace: null, labelSelector: OPERATOR_SELECTOR };
      return (await api.list<KubeObject>(resources.POD, options)).items;
    });
    if (pods === null || pods.length === 0) return;
    this.addObjects("operator.yaml", pods);
    for (const { metadata } of pods) {
      const session = { ...this.#session, namespace: metadata.namespace ?? "" };
      await this.addLogs(session, metadata.name, "operator");
    }
  }

  async addDoctor(cluster: string): Promise<void> {
    const folder = await mkdtemp(join(tmpdir(), "kubectl-quorate-"));
    await this.#try("doctor", async () => {
      const file = join(folder, DOCTOR_FILE);
      // `runCtl` passes the exit code or signal of `doctor` to `endAs`, which would normally end this process in the same way.
      let exitStatus: number | NodeJS.Signals = 0;
      const session = {
        ...this.#session,
        endAs: (how: typeof exitStatus) => void (exitStatus = how),
      };
      await runCtl(session, cluster, ["doctor", "--quick", `--report=${file}`], {
        stdio: ["ignore", "ignore", "inherit"],
        needsNoQuorum: true,
      });
      // The exit code does not show a failure, because `doctor` also exits with an error when it finds a problem. A missing file
      // does.
      const text = await readFile(file, "utf8").catch(() => null);
      if (text === null) throw new Error(`it ended with ${exitStatus}, and wrote no report`);
      this.#add(DOCTOR_FILE, text);
    });
    await rm(folder, { recursive: true, force: true });
  }

  async toTarGz(): Promise<Uint8Array> {
    const now = this.#session.time.wall();
    const about = [`kubectl-quorate ${QUORATE_VERSION}, ${new Date(now).toISOString()}`];
    this.#add("about.txt", `${[...about, ...this.#errors].join("\n")}\n`);
    const { packTar } = await import("modern-tar");
    const entries = this.#entries.map(({ name, body }) => ({
      header: { name, size: body.length, mtime: new Date(now) },
      body,
    }));
    return await promisify(gzip)(await packTar(entries));
  }

  #add(path: string, text: string): void {
    this.#entries.push({ name: path, body: Buffer.from(text) });
  }

  /** Records an error and continues, because an incomplete report is better than none. */
  async #try<T>(what: string, act: () => Promise<T>): Promise<T | null> {
    try {
      return await act();
    } catch (thrown) {
      const line = `${what}: ${thrown instanceof Error ? thrown.message : String(thrown)}`;
      this.#session.note(line);
      this.#errors.push(line);
      return null;
    }
  }
}
