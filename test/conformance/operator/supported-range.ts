/** What must hold at both ends of the supported range of Kubernetes, with both major versions of Helm. No pod ever runs. */
import assert from "node:assert/strict";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { basename, join, relative } from "node:path";
import { after, before, describe, it } from "node:test";
import { parse } from "yaml";
import { DEFAULT_IMAGE } from "../../../node/tooling/install-manifest.ts";
import { QUORATE_CLUSTER, SERVICE, STATEFUL_SET } from "../../../operator/kube/resources.ts";
import { DEFAULT_REPOSITORY } from "../../../operator/runtime/config.ts";
import { run, succeed, tool, until } from "../../support/tools.ts";
import { ROOT } from "../../support/scan.ts";
import { CHART, objectsOf } from "../support/helm.ts";
import type { End } from "../../support/control-plane.ts";
import { operatorImageOf } from "../support/operator-image.ts";
import { check } from "./crd/case.ts";
import { changeCases } from "./crd/change-cases.ts";
import { clusterCases } from "./crd/cluster-cases.ts";
import { ApiServer, samples } from "./crd/server.ts";
import { OperatorProcess } from "./process.ts";

const read = (path: string): string => readFileSync(join(ROOT, path), "utf8");
const INSTALL = read("manifests/install.yaml");
const PAGE = read("docs/kubernetes.md");
const HELM_4_FLAG = /With Helm 4, also add `(\S+)`/.exec(PAGE)?.[1] ?? "";
const TAKEOVERS = { helm: ["--take-ownership"], "helm-4": ["--take-ownership", HELM_4_FLAG] };

/** The paths at which `stored` differs from `applied`. The API server may add fields, and omit empty strings. */
function lost(applied: unknown, stored: unknown, path: string): string[] {
  if (typeof applied !== "object" || applied === null)
    return applied === (stored ?? "") ? [] : [path];
  if (typeof stored !== "object" || stored === null) return [path];
  return Object.entries(applied).flatMap(([key, value]) =>
    lost(value, stored[key], `${path}.${key}`),
  );
}

export function describeEnd(end: End): void {
  let server: ApiServer;
  before(async () => (server = await ApiServer.start({ end, hasDefinitions: false })));
  after(() => server.stop());

  const kubectl = (words: string, stdin = ""): Promise<string> =>
    succeed([...server.kubectlCommand, ...words.split(" ")], { stdin });
  const install = async (manifest = INSTALL): Promise<void> => {
    await kubectl("apply --server-side --force-conflicts -f -", manifest);
    await kubectl("wait --for=condition=Established --timeout=120s crd --all");
  };
  const helm = (program: string, command: string, ...words: string[]): Promise<string> => {
    const where = [`--kubeconfig=${server.kubeconfig}`, "--namespace=quorate-system"];
    return succeed([tool(program), command, "quorate-operator", ...where, ...words]);
  };
  const setTag = (tag: string): string => `--set=image.repository=example,image.tag=${tag}`;
  const image = (): Promise<string> =>
    kubectl("get deployment quorate-operator -n quorate-system -o jsonpath={..image}");

  /** The API server can put off the cleanup of a deleted definition for five minutes. A write makes it try again at once. */
  const areDefinitionsGone = async (): Promise<boolean> => {
    if ((await kubectl("get crd -o name")) === "") return true;
    // The exit code does not matter, because a definition may disappear before the write.
    await run([
      ...server.kubectlCommand,
      "annotate",
      "crd",
      "--all",
      "--overwrite",
      `at=${Date.now()}`,
    ]);
    return false;
  };

  if (end === "oldest")
    it("is the oldest version that the manual and the chart allow", async () => {
      const { serverVersion } = JSON.parse(await kubectl("version -o json"));
      const minor = `${serverVersion.major}.${serverVersion.minor}`;
      assert.ok(PAGE.includes(`requires Kubernetes ${minor} or newer`), minor);
      assert.equal(parse(read("charts/quorate-operator/Chart.yaml")).kubeVersion, `>=${minor}.0-0`);
    });

  for (const program of Object.keys(TAKEOVERS))
    it(`${program} installs, upgrades, rolls back, and uninstalls the chart`, async () => {
      await helm(
        program,
        "install",
        CHART,
        "--create-namespace",
        "--set=crds.keep=false",
        setTag("v1"),
      );
      await helm(program, "upgrade", CHART, "--reset-then-reuse-values", setTag("v2"));
      await helm(program, "rollback");
      assert.equal(await image(), "example:v1");
      await helm(program, "uninstall");
      await until("the definitions are gone", 120_000, areDefinitionsGone, 5_000);
    });

  describe("the install manifest", () => {
    before(() => install());

    // Argo CD applies an object again and again if the API server drops a part of it.
    it("is stored without the loss of any field", async () => {
      const { items } = JSON.parse(await kubectl("get -o json -f -", INSTALL));
      const differences = objectsOf(INSTALL).flatMap((object, at) =>
        lost(object, items[at], `${object.kind}/${object.metadata.name}`),
      );
      assert.deepEqual(differences, []);
    });

    it("lets kubectl get show the bucket of each kind of store", async () => {
      const specs = {
        s3: { bucket: "one" },
        gcs: { bucket: "two" },
        azure: { account: "account", container: "three" },
      };
      for (const [name, spec] of Object.entries(specs)) {
        const kind = { apiVersion: "quorate.io/v1alpha1", kind: "QuorateBackupStore" };
        const store = {
          ...kind,
          metadata: { name },
          spec: { [name]: { ...spec, serviceAccountName: "backups" } },
        };
        await kubectl("create -f -", JSON.stringify(store));
      }
      assert.match(await kubectl("get qbst"), /^azure +three .*^gcs +two .*^s3 +one /ms);
      await kubectl("delete qbst --all");
    });

    it("makes the API server accept every sample", async () => {
      await kubectl(`create --dry-run=server -f ${join(ROOT, "manifests/samples")}`);
    });

    // crd.test.ts has all cases for the newest version. The libraries for rules and the API server's own messages differ.
    if (end === "oldest")
      it("makes the API server judge clusters and changes as the newest version does", async () => {
        for (const { refused, ...rest } of [...clusterCases(), ...changeCases()]) {
          const judged = { ...rest, refused: refused && { ...refused, says: "" } };
          await check(server, judged).catch((error) => assert.fail(`${judged.claim}: ${error}`));
        }
      });

    it("lets the operator create the objects of every sample cluster", async (context) => {
      const { kubeconfig, client } = server;
      const operator = await OperatorProcess.start({ name: "a", namespace: "default", kubeconfig });
      context.after(() => operator.end("SIGKILL"));
      const clusters = samples()
        .filter((path) => basename(path).startsWith("cluster-"))
        .map((path) => parse(readFileSync(path, "utf8")));
      for (const [at, sample] of clusters.entries()) {
        // These fields make the operator wait for other objects and programs.
        const {
          bootstrap: _from,
          follow: _source,
          tls: _issuer,
          auth: _root,
          ...spec
        } = sample.spec;
        const metadata = { namespace: "default", name: `sample-${at}` };
        await client.create(QUORATE_CLUSTER, { ...sample, metadata, spec });
        const service = { ...metadata, name: `${metadata.name}-client` };
        await until(
          `the objects of ${sample.metadata.name} exist`,
          120_000,
          async () =>
            (await client.get(STATEFUL_SET, metadata)) !== null &&
            (await client.get(SERVICE, service)) !== null,
          250,
        ).catch((error) => assert.fail(`${error}\n${operator.log}`));
      }
    });
  });

  for (const [program, takeover] of Object.entries(TAKEOVERS))
    it(`${program} takes over from kubectl as the manual says, and upgrades afterward`, async () => {
      await install(INSTALL.replaceAll(/ghcr\.io\/quorate\/quorate:.*/g, "example:v1"));
      await helm(program, "install", CHART, setTag("v1"), ...takeover);
      await helm(program, "upgrade", CHART, "--reset-then-reuse-values", setTag("v2"));
      assert.equal(await image(), "example:v2");
      await helm(program, "uninstall");
    });

  describe("the ways to install", () => {
    const folder = mkdtempSync(join(tmpdir(), "overlay-"));
    after(() => rmSync(folder, { recursive: true }));

    /** Returns a new folder with a kustomization like the manual's. */
    const overlayOf = (root: string, newTag: string): string => {
      const overlay = mkdtempSync(join(folder, "install-"));
      const images = [{ name: DEFAULT_REPOSITORY, newName: "example", newTag }];
      const resources = [relative(overlay, join(root, "manifests"))];
      writeFileSync(join(overlay, "kustomization.yaml"), JSON.stringify({ resources, images }));
      return overlay;
    };
    const overlay = overlayOf(ROOT, "kustomized");
    const withHelm = (program: keyof typeof TAKEOVERS) => () =>
      helm(program, "upgrade", CHART, "--install", ...TAKEOVERS[program], setTag(program));
    /** Each way with the image that it installs. */
    const ways = {
      plain: [() => kubectl("apply -f -", INSTALL), DEFAULT_IMAGE],
      kustomized: [() => kubectl(`apply --server-side -k ${overlay}`), "example:kustomized"],
      forced: [
        () => kubectl(`apply --server-side --force-conflicts -k ${overlay}`),
        "example:kustomized",
      ],
      helm: [withHelm("helm"), "example:helm"],
      "helm-4": [withHelm("helm-4"), "example:helm-4"],
    };
    const assertInstalls = async (way: string): Promise<void> => {
      const [apply, expected] = ways[way];
      await apply();
      const stored = await kubectl("get deploy quorate-operator -n quorate-system -o json");
      const { template } = JSON.parse(stored).spec;
      const found = [template.spec.containers[0].image, operatorImageOf(template)];
      assert.deepEqual(found, [expected, expected], way);
    };

    it("can follow each other", async () => {
      for (const way of "plain kustomized helm forced plain helm plain".split(" "))
        await assertInstalls(way);
    });
  });
}
