// @needs kubelets, etcd, control-plane, nodes, kubeadm
// @long 2
/** Real kubeadm with real kubelets, and the commands of docs/kubeadm.md. The short form has two nodes, the long form three. */
import assert from "node:assert/strict";
import { dirname } from "node:path";
import { it } from "node:test";
import { IS_LONG, partOf } from "../../support/parts.ts";
import { tool } from "../../support/tools.ts";
import { ApiWriter } from "./api-writer.ts";
import { IGNORED_CHECKS, Machine, QUORATE, withMachines } from "./machines.ts";
import { LOCAL, blocksOf, editorFor, typeBlocks, typeOn } from "./page.ts";

const ALL = [new Machine(1), new Machine(2), new Machine(3)] as const;
const [FIRST, SECOND, THIRD] = ALL;
const PAUSE_MS_MAX = 10_000;
const WITH_ETCD_TOOLS = `PATH=${dirname(tool("etcdutl"))}:$PATH`;
const UNTIL_READY = "until kubectl --server=https://$IP:6443 get --raw /readyz; do sleep 1; done";
const EDIT = "kubectl -n kube-system edit configmap kubeadm-config";

/** Steps build on each other, so the first that fails ends the test. */
async function step(claim: string, body: () => Promise<unknown>): Promise<void> {
  const beganMs = performance.now();
  await body().catch((cause: unknown) => {
    throw new Error(`${claim}: ${String(cause)}`, { cause });
  });
  console.log(`${claim}: ${Math.round((performance.now() - beganMs) / 1000)} s`);
}

/** Asserts that the store consists of one voter for each machine, with kubeadm's name and URLs, and that it is this program. */
async function assertMembers(machines: readonly Machine[], program = "Quorate"): Promise<void> {
  const list = await typeOn(FIRST, "etcdctl member list | cut -d' ' -f2- | sort");
  assert.deepEqual(
    list.trim().split("\n"),
    machines.map(
      ({ name, ip }) => `started, ${name}, https://${ip}:2380, https://${ip}:2379, false`,
    ),
  );
  for (const machine of machines) {
    const metrics = await machine.sh("curl -fsS http://127.0.0.1:2381/metrics");
    assert.equal(/^quorate_/m.test(metrics) ? "Quorate" : "etcd", program, machine.name);
  }
}

/** Gives Quorate's image another tag, and returns the command that makes an editor choose it. */
async function release(imageTag: string): Promise<string> {
  const tag = `ctr -n k8s.io images tag ${QUORATE} ${LOCAL.imageRepository}/etcd:${imageTag}`;
  await Promise.all(ALL.map((machine) => machine.sh(tag)));
  return editorFor({ ...LOCAL, imageTag });
}

async function upgrade(imageTag: string): Promise<void> {
  const ignore = ` --ignore-preflight-errors=${IGNORED_CHECKS.join(",")}`;
  const blocks = blocksOf("Upgrade").map((block) => block.replace(/^kubeadm .*/m, `$&${ignore}`));
  await typeBlocks(ALL, blocks, await release(imageTag));
  for (const machine of ALL) {
    const pod = `-n kube-system get pod etcd-${machine.name} -o jsonpath='{.spec.containers[0].image}'`;
    assert.equal(
      await typeOn(machine, `kubectl ${pod}`),
      `${LOCAL.imageRepository}/etcd:${imageTag}`,
    );
  }
  await assertMembers(ALL);
}

/** The new member exits at its start, because of a flag that it does not know. */
async function failToUpgrade(): Promise<void> {
  const { image } = FIRST;
  const flag = { op: "add", path: "/spec/containers/0/command/-", value: "--no-such-flag" };
  await FIRST.write("etcd+json.yaml", [flag]);
  const file = await FIRST.write("upgrade.conf", {
    apiVersion: "kubeadm.k8s.io/v1beta4",
    kind: "UpgradeConfiguration",
    node: { ignorePreflightErrors: IGNORED_CHECKS, patches: { directory: FIRST.pathOf("") } },
    // The kubelet needs about a minute to start a pod while its API server has no store.
    timeouts: { upgradeManifests: "3m" },
  });
  const edit = await release("99.0.0");
  await Promise.all([
    assert.rejects(
      typeOn(FIRST, `${edit}\n${EDIT}\nkubeadm upgrade node --config ${file}`),
      /Etcd was rolled back and is now available/,
    ),
    FIRST.sh(
      "until grep -r no-such-flag /var/log/pods/*_etcd-*; do [ $SECONDS -lt 240 ]; sleep 1; done",
    ),
  ]);
  assert.equal(FIRST.image, image);
  await typeOn(FIRST, `${editorFor({ ...LOCAL, imageTag: image.split(":")[1] })}\n${EDIT}`);
}

/** Members show the new certificates without a restart. */
async function renewCertificates(machine: Machine): Promise<void> {
  const ports = [
    [2379, "server"],
    [2380, "peer"],
  ];
  await machine.sh("kubeadm certs renew all");
  for (const [port, name] of ports) {
    const shown = `openssl s_client -connect $IP:${port} -cert $ETCDCTL_CERT -key $ETCDCTL_KEY </dev/null`;
    const renewed = `$(openssl x509 -noout -serial -in $K/pki/etcd/${name}.crt)`;
    await typeOn(
      machine,
      `until [ "$(${shown} | openssl x509 -noout -serial)" = "${renewed}" ]; do [ $SECONDS -lt 30 ]; sleep 1; done`,
    );
  }
}

async function reset(machine: Machine): Promise<void> {
  // kubeadm deletes the directory while the member stops, and tries again if that has written a file meanwhile.
  assert.doesNotMatch(await machine.sh("kubeadm reset --force 2>&1"), /Failed to remove/);
  assert.equal(await machine.sh("ls -A /var/lib/etcd"), "");
  await typeOn(FIRST, `kubectl --server=https://$IP:6443 delete node ${machine.name}`);
}

/** What was written before the backup must be back after `restore`, and what was written after it must be gone. */
async function backUpAndRestore(
  machines: readonly Machine[],
  setup: string,
  restore: () => Promise<unknown>,
): Promise<void> {
  const kubectl = "kubectl --server=https://$IP:6443 -n kube-public";
  await typeOn(FIRST, `${kubectl} create configmap before`);
  assert.match(
    await typeBlocks(machines, blocksOf("Back up"), setup),
    /\|\s+TOTAL KEYS\s+\||│\s+TOTAL KEYS/,
  );
  await typeOn(FIRST, `${kubectl} delete configmap before; ${kubectl} create configmap after`);
  await restore();
  for (const machine of machines) {
    const names = await typeOn(machine, `${UNTIL_READY}\n${kubectl} get configmaps -o name`);
    assert.deepEqual(names.match(/before|after/g), ["before"], machine.name);
  }
  await typeOn(FIRST, `${kubectl} delete configmap before`);
}

/** As "Operating etcd clusters for Kubernetes" has it: without names or URLs, and into another directory. */
function restoreOneNode(): Promise<string> {
  const [stopApiServer] = blocksOf("Restore");
  return typeOn(
    FIRST,
    `${stopApiServer}
    etcdutl --data-dir /var/lib/restored snapshot restore snapshot.db
    sed -i 's|path: /var/lib/etcd$|path: /var/lib/restored|' $K/manifests/etcd.yaml
    systemctl restart kubelet
    until etcdctl member list | grep localhost:2380; do sleep 1; done
    mv $K/kube-apiserver.yaml $K/manifests/`,
  );
}

async function twoNodes(): Promise<void> {
  const both = [FIRST, SECOND];
  await withMachines(both, {}, async () => {
    await step("init", () => FIRST.init(LOCAL));
    using writer = new ApiWriter(both);
    await step("join", async () => {
      await SECOND.join();
      await assertMembers(both);
      await writer.check(both);
    });
    await step("reset", async () => {
      await reset(SECOND);
      await assertMembers([FIRST]);
      await writer.check([FIRST]);
    });
    await step("backup and restore", () => backUpAndRestore([FIRST], "", restoreOneNode));
  });
}

async function threeNodes(): Promise<void> {
  await withMachines(ALL, {}, async () => {
    await step("init", () => FIRST.init(LOCAL));
    {
      using writer = new ApiWriter(ALL);
      const checked = (claim: string, body: () => Promise<unknown>): Promise<void> =>
        step(claim, async () => {
          await body();
          await writer.check(ALL);
          await assertMembers(ALL);
        });
      await checked("join", () => SECOND.join().then(() => THIRD.join()));
      await checked("upgrade", () => upgrade("98.0.0"));
      await checked("failed upgrade", failToUpgrade);
      await checked("renewal", () => Promise.all(ALL.map(renewCertificates)));
    }
    for (const [tools, setup] of Object.entries({ Quorate: "", etcd: WITH_ETCD_TOOLS }))
      await step(`backup and restore with the tools of ${tools}`, async () => {
        await backUpAndRestore(ALL, setup, () => typeBlocks(ALL, blocksOf("Restore"), setup));
        await assertMembers(ALL);
      });
    using writer = new ApiWriter(ALL);
    await step("reset", async () => {
      await writer.more(ALL);
      await reset(THIRD);
      await assertMembers([FIRST, SECOND]);
      await writer.check([FIRST, SECOND]);
    });
  });
}

async function moveFromEtcd(writer: ApiWriter): Promise<void> {
  // The flags of the first start depend on the order in which the members have joined.
  const manifestOf = (machine: Machine): Promise<string> =>
    machine.sh("grep -Ev 'image:|--initial-cluster' /etc/kubernetes/manifests/etcd.yaml");
  const manifests = await Promise.all(ALL.map(manifestOf));
  await writer.more(ALL);
  const beganMs = Date.now();
  await typeBlocks(ALL, blocksOf("Move from etcd"), editorFor(LOCAL));
  await writer.more(ALL);
  const pauses = ALL.map((machine) => writer.pauseMs(machine, beganMs));
  console.log(`the longest pause of each API server: ${pauses.join(", ")} ms`);
  await writer.check(ALL);
  await assertMembers(ALL);
  assert.deepEqual(await Promise.all(ALL.map(manifestOf)), manifests);
  assert.ok(Math.max(...pauses) < PAUSE_MS_MAX, `writes paused for ${pauses.join(", ")} ms`);
}

async function moveBack(): Promise<void> {
  const [stop = "", restore = "", start = ""] = blocksOf("Restore");
  const [image = "", edit = ""] = blocksOf("Move back to etcd");
  await typeBlocks(ALL, [stop, ...blocksOf("Back up")]);
  await typeBlocks(ALL, [restore], WITH_ETCD_TOOLS);
  await typeBlocks(ALL, [image, start, `# on each node\n${UNTIL_READY}`, edit], editorFor({}));
}

async function moves(): Promise<void> {
  await withMachines(ALL, { withEtcd: true }, async () => {
    await step("init and join with etcd", async () => {
      await FIRST.init({});
      await SECOND.join();
      await THIRD.join();
      await assertMembers(ALL, "etcd");
    });
    using writer = new ApiWriter(ALL);
    await step("move from etcd", () => moveFromEtcd(writer));
    await step("reset and join", async () => {
      await reset(THIRD);
      await THIRD.join();
      await writer.check(ALL);
      await assertMembers(ALL);
    });
    await step("move back", async () => {
      await moveBack();
      await writer.check(ALL);
      await assertMembers(ALL, "etcd");
    });
  });
}

const LONG = Object.entries({
  "kubeadm creates, upgrades, rolls back, renews and resets three nodes without loss, and backups restore them":
    threeNodes,
  "three nodes move from etcd with less than ten seconds without writes, and move back, without loss":
    moves,
});

if (IS_LONG) for (const [claim, body] of partOf(LONG)) it(claim, body);
else
  it("kubeadm creates, joins and resets nodes without loss, and a backup restores one", twoNodes);
