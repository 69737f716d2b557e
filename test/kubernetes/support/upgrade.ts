/** Types the commands of docs/upgrade.md, with the test's registry and builder, against a cluster that a witness writes to. */
import assert from "node:assert/strict";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { findCondition } from "../../../operator/api/conditions.ts";
import { buildTag } from "../../../node/tooling/build/tag.ts";
import { versionInTag } from "../../../src/base/version.ts";
import { ownCommit } from "../../../src/process/commit.ts";
import { ROOT } from "../../support/scan.ts";
import { codeBlocks } from "../../support/markdown.ts";
import { run } from "../../support/tools.ts";
import { ClusterUnderTest } from "./cluster.ts";
import { type ImageName, REGISTRY, parseImage } from "./image.ts";
import { kubectl } from "./kubectl.ts";
import { createNamespace, operatorWorks, uninstallOperator } from "./operator.ts";
import { Witness } from "./witness.ts";

export const STEP_MS_MAX = 300_000;

/** What the members of a release report. */
const COMMITS: Readonly<Record<string, string>> = {
  "0.5.0": "f4af87847634dfe5be739cfe8860be9a3c2618f7",
};

const TEXT = readFileSync(join(ROOT, "docs/upgrade.md"), "utf8");

function blockIn(heading: string, index = 0): string {
  const [, rest = ""] = TEXT.split(`\n### ${heading}\n`);
  return (
    codeBlocks(rest.split("\n##", 1)[0] ?? "")[index]?.code ??
    assert.fail(`"${heading}" lacks a block of commands`)
  );
}

export const PAGE = {
  deploy: blockIn("Upgrade the operator"),
  members: blockIn("Upgrade the members"),
  membersBack: blockIn("Go back on Kubernetes", 0),
  helmBack: blockIn("Go back on Kubernetes", 1),
} as const;

export class Upgrade {
  readonly cluster: ClusterUnderTest;
  readonly newImage: ImageName;
  readonly #registry: string;
  #folder = "";
  #witness: Witness | null = null;

  constructor(namespace: string) {
    this.cluster = new ClusterUnderTest({ namespace, name: "kv" });
    // Nodes keep images, and different builds may share a tag.
    this.#registry = `${REGISTRY}/${namespace}`;
    this.newImage = this.image(buildTag());
  }

  /** The image with this tag in the test's repository. */
  image(tag: string): ImageName {
    return parseImage(`${this.#registry}/quorate:${tag}`);
  }

  /** `install` creates the old operator and the cluster on a Kubernetes without Quorate. */
  async start(install: () => Promise<unknown>): Promise<void> {
    const { namespace, ref } = this.cluster;
    this.#folder = mkdtempSync(join(tmpdir(), "upgrade-"));
    writeFileSync(
      join(this.#folder, "kubeconfig"),
      await kubectl(["config", "view", "--flatten", "--minify"]),
      { mode: 0o600 },
    );
    await this.type(`kubectl config set-context --current --namespace=${namespace}`);
    await uninstallOperator();
    await createNamespace(namespace);
    await install();
    await this.cluster.ready(STEP_MS_MAX);
    this.#witness = await Witness.start(ref, { members: 3 });
  }

  async stop(): Promise<void> {
    rmSync(this.#folder, { recursive: true });
    await this.cluster.remove().finally(uninstallOperator);
  }

  async type(commands: string, { cwd = ROOT, exitCode = 0 } = {}): Promise<string> {
    const script = commands.replace("registry.example/team", `${this.#registry} --builder=buildah`);
    const env = { KUBECONFIG: join(this.#folder, "kubeconfig") };
    // `timeout` also ends the programs that the shell has started.
    const shell = ["timeout", `${STEP_MS_MAX / 1000}`, "bash", "-eo", "pipefail", "-c", script];
    const { code, stdout, stderr } = await run(shell, { cwd, env, timeoutMs: 2 * STEP_MS_MAX });
    assert.equal(code, exitCode, `${script}\n${stdout}${stderr}`);
    return stdout;
  }

  /** Asserts that after `change`, an operator with this image manages the cluster, and has restarted no member. */
  async changeOperator(image: ImageName, change: () => Promise<unknown>): Promise<void> {
    const state = async (): Promise<unknown> => [
      await this.cluster.lives(),
      await this.type("kubectl get statefulset kv -o jsonpath={.spec.template}"),
    ];
    const before = await state();
    await change();
    await operatorWorks(image);
    await this.cluster.patch({ clientService: { annotations: { operator: image.tag } } });
    await this.cluster.ready(STEP_MS_MAX);
    assert.equal(
      await this.type("kubectl get service kv-client -o jsonpath={.metadata.annotations.operator}"),
      image.tag,
    );
    assert.deepEqual(await state(), before);
    await this.#assertServed(`operator ${image.tag}`);
  }

  /** A member of `to` starts, and exits because of a flag. Afterward, the spec is set back. */
  async failAndRollBack(from: ImageName, to: ImageName): Promise<void> {
    const { cluster } = this;
    const [{ spec }, before] = [await cluster.get(), await cluster.lives()];
    await cluster.patch({
      version: to.tag,
      server: { extraArgs: { "no-such-flag": "1" } },
    });
    const message = await this.stalled("RollFailed");
    assert.ok(message.includes(to.name) && message.includes("no-such-flag"), message);
    await cluster.until(
      "three members of the old version are ready",
      ({ status }) =>
        status?.members?.filter(({ ready, version }) => ready && version === versionInTag(from.tag))
          .length === 3,
      STEP_MS_MAX,
    );
    const lives = await cluster.lives();
    assert.equal(Object.keys(lives).filter((name) => lives[name] !== before[name]).length, 1);
    await cluster.patch({ version: spec.version ?? null, server: { extraArgs: null } });
    await cluster.ready(STEP_MS_MAX);
    assert.deepEqual(await cluster.lives(), lives);
    await this.assertMembersRun(from);
  }

  /** Asserts that the operator refuses this version, and that the members go on with `image`. */
  async assertRefuses(version: string, says: RegExp, image: ImageName): Promise<void> {
    const lives = await this.cluster.lives();
    await this.cluster.patch({ version });
    assert.match(await this.stalled("SpecRefused"), says);
    await this.assertMembersRun(image);
    assert.deepEqual(await this.cluster.lives(), lives);
  }

  /** Waits for this reason, and returns the message. */
  async stalled(reason: string): Promise<string> {
    const { status } = await this.cluster.until(
      reason,
      (now) => findCondition(now.status?.conditions, "Stalled")?.reason === reason,
      STEP_MS_MAX,
    );
    return findCondition(status?.conditions, "Stalled")?.message ?? "";
  }

  /** Does not wait: the page's commands must have done that. */
  async assertMembersRun(image: ImageName): Promise<void> {
    const version = versionInTag(image.tag);
    const build = [version, image === this.newImage ? ownCommit() : COMMITS[version]];
    const { status } = await this.cluster.get();
    const reported = [status, ...(status?.members ?? [])].map((each) => [
      each?.version,
      each?.commit,
    ]);
    assert.deepEqual(reported, [build, build, build, build]);
    assert.equal(status?.image, image.name);
    await this.#assertServed(`members ${image.tag}`);
  }

  async #assertServed(step: string): Promise<void> {
    assert.ok(this.#witness !== null);
    await this.#witness.assertServed(step);
    await this.#witness.assertTrue();
  }
}
