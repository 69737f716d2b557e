// @needs control-plane
/**
 * `npm run deploy` and `undeploy` with kubectl and a real API server, and stand-ins for the programs that build and load images.
 * No pod runs here: test/packaging/deploy.test.ts goes the whole way.
 */
import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, describe, it } from "node:test";
import { parse, stringify } from "yaml";
import { buildTag } from "../../../node/tooling/build/tag.ts";
import { ownCommit } from "../../../src/process/commit.ts";
import { KNOWN_RELEASES } from "../../../src/base/releases.ts";
import { QUORATE_VERSION } from "../../../src/base/version.ts";
import { ROOT } from "../../support/scan.ts";
import { Cluster } from "../../support/cluster.ts";
import { StandIns } from "../../support/stand-ins.ts";
import { Running, succeed, tool, until } from "../../support/tools.ts";
import { ControlPlane } from "../../support/control-plane.ts";

const LOCAL = `localhost/quorate:${buildTag()}`;
const PUSHED = `registry.example/team/quorate:${buildTag(["--platform=linux/s390x"])}`;
/** Members that are older than this get no command, because they cannot skip a minor version. */
const LAST_RELEASE = `old.example/quorate:${KNOWN_RELEASES.at(-2)?.series}.0`;
const REGISTRY = "--registry=registry.example/team";
const INPUTS = `--secret=id=npmrc,src=TMP/npmrc --secret=id=ca,src=TMP/ca --build-arg=VERSION=${QUORATE_VERSION} --build-arg=REVISION=${ownCommit()}`;
const [WORKS, FAILS] = ["exit 0", "echo 'no engine' >&2; exit 1"];
const MINIKUBE = [{ name: "context_info", extension: { provider: "minikube.sigs.k8s.io" } }];
const WAIT_MS_MAX = 120_000;

let store: Cluster;
let plane: ControlPlane;
let kubeconfig: string;

/** Contexts as kind, k3d and minikube write them, all for the test's API server. */
function writeKubeconfig(): void {
  type Named = readonly [{ readonly name: string }];
  const { clusters, users } = parse(readFileSync(plane.kubeconfig, "utf8")) as {
    clusters: Named;
    users: Named;
  };
  const names = { renamed: "kind-dev", "k3d-dev": "k3d-dev", profile: "profile", cloud: "cloud" };
  const contexts = Object.entries(names).map(([name, cluster]) => ({
    name,
    context: { cluster, user: users[0].name, extensions: name === "profile" ? MINIKUBE : [] },
  }));
  const all = Object.values(names).map((name) => ({ ...clusters[0], name }));
  const config = {
    apiVersion: "v1",
    kind: "Config",
    clusters: all,
    users,
    contexts,
    "current-context": "cloud",
  };
  kubeconfig = join(plane.folder, "contexts");
  writeFileSync(kubeconfig, stringify(config, { aliasDuplicateObjects: false }));
}

const kubectl = (words: string, stdin = ""): Promise<string> =>
  succeed([tool("kubectl"), `--kubeconfig=${kubeconfig}`, ...words.split(" ")], { stdin });
const create = (object: object): Promise<string> =>
  kubectl("create --filename=-", JSON.stringify(object));

interface Outcome {
  readonly code: number | null;
  readonly output: string;
  readonly calls: readonly string[];
}

/** Runs `npm run WORDS` with nothing else on PATH than the stand-ins, and the programs that it always needs. */
async function npmRun(
  words: string,
  scripts: Readonly<Record<string, string>> = {},
  meanwhile: (running: Running) => Promise<void> = async () => {},
): Promise<Outcome> {
  using standIns = new StandIns(scripts, ["git", "kubectl", "node", "npm", "sh"]);
  const env = { PATH: standIns.folder, KUBECONFIG: kubeconfig };
  const running = new Running(["npm", "--prefix", ROOT, "run", ...words.split(" ")], {
    env,
    stdin: "",
    timeoutMs: WAIT_MS_MAX,
  });
  await meanwhile(running);
  const { code, stdout, stderr } = await running.finished;
  return { code, output: stdout + stderr, calls: standIns.calls() };
}

async function assertRejected(
  words: string,
  message: RegExp,
  scripts: Readonly<Record<string, string>> = { docker: WORKS },
): Promise<void> {
  const { code, output, calls } = await npmRun(words, scripts);
  assert.equal(code, 1, output);
  assert.match(output, message);
  assert.doesNotMatch(output, /^ +at /m);
  assert.deepEqual(
    calls.filter((call) => !call.endsWith(" info")),
    [],
  );
}

/** Plays the ReplicaSet and the kubelet of an operator whose node cannot pull. */
async function failToPull(running: Running): Promise<void> {
  await until(
    "the command waits",
    WAIT_MS_MAX,
    () => running.stdout.includes("0 of 2 pods") || running.child.exitCode !== null,
  );
  const metadata = {
    name: "operator",
    namespace: "quorate-system",
    labels: { "app.kubernetes.io/name": "quorate-operator" },
  };
  const spec: unknown = JSON.parse(
    await kubectl(
      "-n quorate-system get deployment quorate-operator -o jsonpath={.spec.template.spec}",
    ),
  );
  await create({ apiVersion: "v1", kind: "Pod", metadata, spec });
  const state = { waiting: { reason: "ImagePullBackOff", message: "unauthorized" } };
  const status = { containerStatuses: [{ name: "operator", state }] };
  await kubectl(
    `-n quorate-system patch pod operator --subresource=status --patch=${JSON.stringify({ status })}`,
  );
}

before(async () => {
  store = await Cluster.start({ product: "quorate", members: 1, flags: ["--log-level=error"] });
  plane = await ControlPlane.start(
    store.members.map(({ clientUrl }) => clientUrl),
    { controllers: false },
  );
  writeKubeconfig();
});
after(async () => {
  try {
    await plane.stop();
  } finally {
    await store.stop();
  }
});

describe("npm run deploy", () => {
  it("says what is missing or wrong, and what to do, before it builds", async () => {
    await assertRejected(
      "deploy",
      /context cloud is not one of kind, minikube or k3d.* --registry=/,
    );
    await assertRejected("deploy -- --context=nowhere", /no context "nowhere"/);
    await assertRejected("deploy --context=renamed", /Put -- before the flags/);
    await assertRejected("deploy -- --context=renamed", /kind is not on PATH\. Install it/);
    await assertRejected("deploy -- --registry=team", /--registry must be a host/);
    await assertRejected("deploy -- --registry=registry.example/Team", /in lowercase/);
    await assertRejected(
      `deploy -- ${REGISTRY}`,
      /no default StorageClass\. Install a storage provisioner/,
    );
    await create({
      apiVersion: "storage.k8s.io/v1",
      kind: "StorageClass",
      metadata: { name: "local" },
      provisioner: "example.test/local",
    });
    await assertRejected(`deploy -- ${REGISTRY}`, /Choose one with --storage-class: local\./);
    await kubectl("annotate storageclass local storageclass.kubernetes.io/is-default-class=true");
    await assertRejected(
      `deploy -- ${REGISTRY}`,
      /Install or start docker or podman or buildah:\n.*no engine\n.*podman is not on PATH/,
      { docker: FAILS },
    );
  });

  it("builds with the first builder that works, and loads the image with the program of the context", async () => {
    const cached = `build --layers --pull=missing ${INPUTS} --tag=${LOCAL} .`;
    // Each run ends at its loader.
    const kind = await npmRun("deploy -- --context=renamed", {
      docker: WORKS,
      podman: WORKS,
      kind: FAILS,
    });
    assert.deepEqual(kind.calls, [
      "docker info",
      `docker build --load ${INPUTS} --tag=${LOCAL} .`,
      `docker save --output=TMP/image.tar ${LOCAL}`,
      "kind load image-archive --name=dev TMP/image.tar",
    ]);
    const minikube = await npmRun("deploy -- --context=profile", {
      docker: FAILS,
      podman: WORKS,
      minikube: FAILS,
    });
    assert.deepEqual(minikube.calls.slice(2), [
      `podman ${cached}`,
      `podman save --output=TMP/image.tar ${LOCAL}`,
      "minikube image load --profile=profile TMP/image.tar",
    ]);
    const k3d = await npmRun("deploy -- --context=k3d-dev --builder=buildah", {
      docker: WORKS,
      buildah: WORKS,
      k3d: FAILS,
    });
    assert.deepEqual(k3d.calls.slice(1), [
      `buildah ${cached}`,
      `buildah push ${LOCAL} docker-archive:TMP/image.tar:${LOCAL}`,
      "k3d image import --cluster=dev TMP/image.tar",
    ]);
    assert.deepEqual([kind.code, minikube.code, k3d.code], [1, 1, 1]);
    assert.equal(await kubectl("get customresourcedefinitions --output=name"), "");
  });

  it("builds for the nodes' processor, and says what to do if they cannot pull the image", async () => {
    await create({
      apiVersion: "v1",
      kind: "Node",
      metadata: { name: "node", labels: { "kubernetes.io/arch": "s390x" } },
    });
    const { code, output, calls } = await npmRun(
      `deploy -- ${REGISTRY}`,
      { docker: WORKS },
      failToPull,
    );
    assert.deepEqual(calls.slice(1), [
      `docker build --load ${INPUTS} --platform=linux/s390x --tag=${PUSHED} .`,
      `docker push ${PUSHED}`,
    ]);
    assert.equal(code, 1);
    assert.ok(
      output.includes(`cannot pull the image ${PUSHED}: unauthorized\nThe nodes must reach`),
      output,
    );
    assert.doesNotMatch(
      await kubectl("get deployments --all-namespaces --output=yaml"),
      /ghcr\.io/,
    );
  });

  it("leaves alone a cluster that it has not created, and so does its undo", async () => {
    await kubectl(`create --filename=${join(ROOT, "manifests/samples/cluster-smallest.yaml")}`);
    await assertRejected(
      `deploy -- ${REGISTRY}`,
      /QuorateCluster default\/kv was not created by this command/,
    );
    const { output } = await npmRun("undeploy");
    assert.match(output, /The operator stays.* QuorateCluster default\/kv/);
    assert.doesNotMatch(output, /deleted/);
  });

  it("is not undone if that would erase data", async () => {
    await kubectl("label quoratecluster kv app.kubernetes.io/managed-by=quorate-deploy");
    await kubectl(
      'patch quoratecluster kv --type=merge --patch={"spec":{"storage":{"retention":{"onDelete":"Delete"}}}}',
    );
    await assertRejected("undeploy", /its data would be erased\. Nothing was changed/);
    await kubectl("delete quoratecluster kv");
  });

  it("only prints the commands that upgrade an installation from the manifest, and its undo leaves that alone", async () => {
    await kubectl(`apply --server-side --filename=${join(ROOT, "manifests/install.yaml")}`);
    await kubectl(`create --filename=${join(ROOT, "manifests/samples/cluster-smallest.yaml")}`);
    await kubectl(
      `patch qc kv --subresource=status --type=merge --patch={"status":{"image":"${LAST_RELEASE}"}}`,
    );
    const images = async (): Promise<string[]> =>
      (await kubectl("get deployments --all-namespaces --output=yaml")).match(
        /\S+\/quorate:\S+/g,
      ) ?? [];
    const earlier = await images();
    const offer = await npmRun(`deploy -- ${REGISTRY}`, { docker: WORKS });
    assert.deepEqual(
      [offer.code, offer.calls.at(-1), await images()],
      [1, `docker push ${PUSHED}`, earlier],
    );
    using programs = new StandIns({}, ["kubectl", "sed", "sh"]);
    for (const line of offer.output.match(/^ {2}(sed|kubectl .* patch) .*/gm) ?? [])
      await succeed(["sh", "-c", line], { env: { KUBECONFIG: kubeconfig, PATH: programs.folder } });
    assert.deepEqual(await images(), [PUSHED, PUSHED]);
    assert.equal(
      await kubectl("get qc kv -o jsonpath={.spec.image.repository}:{.spec.version}"),
      PUSHED,
    );
    const { output } = await npmRun("undeploy");
    assert.match(output, /The operator stays, because it was installed in another way/);
    assert.doesNotMatch(output, /deleted/);
  });
});
