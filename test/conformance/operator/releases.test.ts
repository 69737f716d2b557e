// @needs control-plane, helm
/** The chart on a real API server: upgrades from earlier versions, and several releases side by side. No pod ever runs. */
import assert from "node:assert/strict";
import { join } from "node:path";
import { after, before, describe, it } from "node:test";
import { ROOT } from "../../support/scan.ts";
import { fileOf, SUPPORTED_RELEASES } from "../../support/releases.ts";
import { Cluster } from "../../support/cluster.ts";
import { type Finished, run, tool } from "../../support/tools.ts";
import { CHART, helm } from "../support/helm.ts";
import { ControlPlane } from "../../support/control-plane.ts";

const NAME = "quorate-operator";
const OWNER =
  "jsonpath={.metadata.annotations.meta\\.helm\\.sh/release-namespace}/{.metadata.annotations.meta\\.helm\\.sh/release-name}";

describe("releases of the chart", () => {
  let store: Cluster;
  let plane: ControlPlane;

  before(async () => {
    store = await Cluster.start({ product: "quorate", members: 1, flags: ["--log-level=error"] });
    const urls = store.members.map(({ clientUrl }) => clientUrl);
    plane = await ControlPlane.start(urls, { controllers: false });
  });
  after(async () => {
    await plane.stop();
    await store.stop();
  });

  const attempt = (command: string, release: string, ...flags: string[]): Promise<Finished> => {
    const [namespace = "", name = ""] = release.split("/");
    const at = [`--kubeconfig=${plane.kubeconfig}`, `--namespace=${namespace}`];
    return helm(command, name, ...at, ...flags);
  };
  const succeed = async (...words: Parameters<typeof attempt>): Promise<string> => {
    const { code, stdout, stderr } = await attempt(...words);
    assert.equal(code, 0, `${words.join(" ")}: ${stderr}`);
    return stdout;
  };
  const kubectl = async (...words: string[]): Promise<string> => {
    const flags = [`--kubeconfig=${plane.kubeconfig}`, ...words];
    const { code, stdout, stderr } = await run([tool("kubectl"), ...flags]);
    assert.equal(code, 0, stderr);
    return stdout;
  };
  /** The release that has the CustomResourceDefinitions. */
  const owner = (): Promise<string> =>
    kubectl("get", "crd", "quorateclusters.quorate.io", "-o", OWNER);

  it("of earlier versions can be upgraded", async () => {
    const charts = SUPPORTED_RELEASES.map((release) => fileOf(release, "chart.tar.gz"));
    for (const chart of charts)
      await succeed("upgrade", `system/${NAME}`, chart, "--install", "--create-namespace");
    const image = ["get", "deployment", NAME, "--namespace=system", "-o", "jsonpath={..image}"];
    const [repository] = (await kubectl(...image)).split(":");
    const notes = await succeed("upgrade", `system/${NAME}`, CHART);
    assert.equal((await kubectl(...image)).split(":")[0], repository);
    assert.match(notes, new RegExp(`does not publish ${repository}`));
    const team = ["--set=watchNamespaces={blue},crds.enabled=false"];
    for (const chart of charts) {
      await succeed("install", "blue/old", chart, "--create-namespace", ...team);
      await succeed("upgrade", "blue/old", CHART, ...team);
      // Names change, and the selector may not.
      await succeed(
        "upgrade",
        "blue/old",
        CHART,
        ...team,
        "--set=nameOverride=kv,commonLabels.a=b",
      );
      await succeed("uninstall", "blue/old");
    }
  });

  it("with the same name work in several namespaces, and share the definitions of the first", async () => {
    for (const team of ["blue", "green"]) {
      const flags = ["--create-namespace", `--set=watchNamespaces={${team}}`];
      const notes = await succeed("install", `${team}/${NAME}`, CHART, ...flags);
      assert.match(notes, /release quorate-operator in the namespace system/);
    }
    assert.equal(await owner(), `system/${NAME}`);
    await succeed("upgrade", `green/${NAME}`, CHART, "--set=watchNamespaces={green}");
    await succeed("uninstall", `green/${NAME}`);
    assert.equal(await owner(), `system/${NAME}`);
  });

  it("do not rely on definitions that another release would delete", async () => {
    await succeed("upgrade", `system/${NAME}`, CHART, "--set=crds.keep=false");
    const flags = ["--create-namespace", "--set=watchNamespaces={green}"];
    const { code, stderr } = await attempt("install", `green/${NAME}`, CHART, ...flags);
    assert.notEqual(code, 0);
    assert.match(stderr, /the release system\/quorate-operator has .* crds\.keep=false/);
    await succeed("upgrade", `system/${NAME}`, CHART);
  });

  it("take over the definitions of one that was uninstalled", async () => {
    await succeed("uninstall", `system/${NAME}`);
    await succeed("install", "system/next", CHART, "--take-ownership");
    assert.equal(await owner(), "system/next");
    await succeed("uninstall", "system/next");
  });

  it("take over an installation with manifests/install.yaml", async () => {
    const path = join(ROOT, "manifests/install.yaml");
    await kubectl("apply", "--server-side", "--force-conflicts", "-f", path);
    await succeed("install", `quorate-system/${NAME}`, CHART, "--take-ownership");
    assert.equal(await owner(), `quorate-system/${NAME}`);
    await succeed("upgrade", `quorate-system/${NAME}`, CHART);
  });
});
