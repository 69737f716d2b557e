// @slow
/** A modeled cluster moves to TLS and back: the steps, the messages, and that members always reach each other. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { assertDefined } from "../../../../../../src/base/assert.ts";
import {
  CONFIG_MAP,
  POD,
  QUORATE_CLUSTER,
  SECRET,
} from "../../../../../../operator/kube/resources.ts";
import type { QuorateClusterSpec } from "../../../../../../operator/api/gen/types.ts";
import { act } from "../../../../../../operator/cluster/act/act.ts";
import { desiredStatefulSet } from "../../../../../../operator/cluster/objects/objects.ts";
import type { Pod } from "../../../../../../operator/cluster/model/kube-types.ts";
import { observe } from "../../../../../../operator/cluster/observe/observe.ts";
import { buildView } from "../../../../../../operator/cluster/model/cluster-view.ts";
import { CLUSTER, type Sandbox } from "../../../../../model/operator/sandbox.ts";
import { MINUTE, lineageOf, settled } from "../../../../../model/operator/settled.ts";
import { parted } from "../../../../../model/operator/reach.ts";
import { spokenBy } from "../../../../../model/operator/spoken.ts";
import { NAMESPACE } from "../../../../../model/operator/world.ts";

const TLS = { plaintext: false, acceptPlaintext: false };
const OPEN = { plaintext: false, acceptPlaintext: true };
const PLAIN = { plaintext: true, acceptPlaintext: false };

function serves(sandbox: Sandbox): string[] {
  const pods = sandbox.api.store.all(POD) as Pod[];
  return pods.map((pod) => {
    const { clients, peers } = spokenBy(pod);
    return `clients ${[...clients].toSorted().join("+")}, peers ${[...peers].toSorted().join("+")}`;
  });
}

function schemes(sandbox: Sandbox): string[] {
  return lineageOf(sandbox).seats.map(({ url }) => url.replace(/:.*$/, ""));
}

function reported({ cluster }: Sandbox): { status?: string; reason?: string; message?: string } {
  return cluster.status?.conditions?.find(({ type }) => type === "TLSReady") ?? {};
}

function secrets({ api }: Sandbox): string[] {
  return api.store.all(SECRET).map(({ metadata }) => metadata.name);
}

/** Runs until the cluster serves like this and no operation is left. All running members reach each other at every moment. */
async function changeTls(
  sandbox: Sandbox,
  unsafe: NonNullable<QuorateClusterSpec["unsafe"]>,
): Promise<void> {
  sandbox.edit({ unsafe });
  await awaitConnected(sandbox);
}

async function awaitConnected(sandbox: Sandbox, replicas = 3): Promise<void> {
  const { plaintext, acceptPlaintext } = sandbox.cluster.spec.unsafe ?? {};
  const wanted = plaintext === true ? "http" : acceptPlaintext === true ? "http+https" : "https";
  const unreachable = new Set<string>();
  await sandbox.time.until("it has changed", 30 * MINUTE, () => {
    for (const each of parted(sandbox.world, lineageOf(sandbox))) unreachable.add(each);
    return (
      sandbox.isSettled(replicas) &&
      serves(sandbox).every((each) => each.startsWith(`clients ${wanted},`))
    );
  });
  assert.deepEqual([...unreachable], []);
}

const ROLL: readonly string[] = ["restart", "restart", "restart"];
const MOVES: readonly string[] = ["is http", "is http", "is http"];
const GONE: readonly string[] = [
  "server-tls",
  "peer-tls",
  "client-tls",
  "operator-tls",
  "user-certificates",
  "peer-authority",
  "ca",
].map((name) => `kv-${name} goes`);

/** The actions, in short. */
function steps({ actions }: Sandbox): string[] {
  return actions.flatMap((action) => {
    if (action.kind === "deletePod") return [`restart ${action.name}`];
    if (action.kind === "memberMove")
      return [action.peerUrl.replace(/^(https?):\/\/(kv-\d).*/, "$2 is $1")];
    if (action.kind === "deleteOwned") return [`${action.name} goes`];
    return [];
  });
}

describe("turning TLS on", () => {
  it("takes two rollouts, with changes of the peer URLs between them, one at a time", async () => {
    await settled(101, async (sandbox) => {
      const leader = sandbox.cluster.status?.leader ?? "";
      await changeTls(sandbox, TLS);
      const done = steps(sandbox);
      assert.equal(done.length, 9, done.join(", "));
      assert.deepEqual(
        done.map((step) => step.replace(/ ?kv-\d ?/, "")),
        [
          "restart",
          "restart",
          "restart",
          "is https",
          "is https",
          "is https",
          "restart",
          "restart",
          "restart",
        ],
      );
      assert.equal(done[2], `restart ${leader}`);
      assert.deepEqual(schemes(sandbox), ["https", "https", "https"]);
      assert.deepEqual(new Set(serves(sandbox)), new Set(["clients https, peers https"]));
      const { status, reason } = reported(sandbox);
      assert.deepEqual([status, reason], ["True", "Issued"]);
      assert.equal(sandbox.cluster.status?.endpoint, "https://kv-client.data.svc:2379");
      await sandbox.time.run(5 * MINUTE);
      assert.deepEqual(steps(sandbox), done, "and nothing more");
    });
  });

  it("accepts clients without TLS while acceptPlaintext is set, and then rejects them after one rollout", async () => {
    await settled(102, async (sandbox) => {
      await changeTls(sandbox, OPEN);
      assert.deepEqual(new Set(serves(sandbox)), new Set(["clients http+https, peers https"]));
      const { status, reason, message = "" } = reported(sandbox);
      assert.deepEqual([status, reason], ["True", "PlaintextAccepted"]);
      assert.match(
        message,
        /move these clients to https:\/\/kv-client\.data\.svc:2379, then remove/,
      );
      sandbox.actions.length = 0;
      await changeTls(sandbox, TLS);
      assert.deepEqual(
        steps(sandbox).map((step) => step.replace(/ .*/, "")),
        ["restart", "restart", "restart"],
      );
      assert.ok(sandbox.events.some((event) => event.reason === "RefusingPlaintext"));
    });
  });

  it("waits for a missing certificate without delaying other changes", async () => {
    await settled(103, async (sandbox) => {
      sandbox.edit({ unsafe: TLS, tls: { client: { issuer: { secretRef: { name: "mine" } } } } });
      const stalled = (): string | undefined =>
        sandbox.cluster.status?.conditions?.find(({ type }) => type === "Stalled")?.reason;
      await sandbox.time.until("reported", MINUTE, () => stalled() === "AwaitCertificate");
      sandbox.edit({ replicas: 5 });
      await sandbox.time.until("grown", 10 * MINUTE, () => sandbox.world.isWhole(5));
      assert.deepEqual(new Set(serves(sandbox)), new Set(["clients http, peers http"]));
      sandbox.edit({ unsafe: PLAIN, tls: null as never });
      await sandbox.time.until("as it was", MINUTE, () => sandbox.isSettled(5));
    });
  });

  it("waits for the administrator's restarts if the strategy is Manual", async () => {
    await settled(112, async (sandbox) => {
      sandbox.edit({ update: { strategy: "Manual" }, unsafe: OPEN });
      const waits = (): boolean =>
        sandbox.condition("Updated") === "False" &&
        sandbox.cluster.status?.conditions?.find(({ type }) => type === "Reconciling")?.reason ===
          "AwaitRestarts";
      const uid = (name: string): string | undefined =>
        sandbox.api.store.get(POD, { namespace: NAMESPACE, name })?.metadata.uid;
      for (const expected of [
        "clients http+https, peers http+https",
        "clients http+https, peers https",
      ]) {
        await sandbox.time.until("reported", 10 * MINUTE, waits);
        for (const name of ["kv-0", "kv-1", "kv-2"]) {
          const before = uid(name);
          sandbox.api.store.delete(POD, { namespace: NAMESPACE, name });
          await sandbox.time.until(
            "another is there",
            5 * MINUTE,
            () => uid(name) !== before && sandbox.world.isWhole(3),
          );
        }
        assert.deepEqual(new Set(serves(sandbox)), new Set([expected]));
      }
      await sandbox.time.until("there", 10 * MINUTE, () => sandbox.isSettled(3));
      assert.deepEqual(schemes(sandbox), ["https", "https", "https"]);
      assert.equal(reported(sandbox).reason, "PlaintextAccepted");
      assert.ok(!steps(sandbox).some((step) => step.startsWith("restart")));
    });
  });

  it("says in events what clients have to do, and in the status which endpoint to use", async () => {
    await settled(104, async (sandbox) => {
      assert.equal(sandbox.cluster.status?.endpoint, "http://kv-client.data.svc:2379");
      assert.deepEqual(
        [reported(sandbox).status, reported(sandbox).reason],
        ["False", "Plaintext"],
      );
      await changeTls(sandbox, TLS);
      const notes = sandbox.events.flatMap(({ reason, note }) =>
        reason === "TurningTLSOn" ? [note] : [],
      );
      assert.match(notes[0] ?? "", /clients continue to use http:\/\/kv-client\.data\.svc:2379$/);
      assert.match(
        notes[1] ?? "",
        /clients must move to https:\/\/kv-client\.data\.svc:2379 now: .*acceptPlaintext/,
      );
      assert.equal(notes.length, 2, notes.join("\n"));
    });
  });
});

describe("turning TLS off", () => {
  it("takes the same steps in reverse, and deletes the Secrets last", async () => {
    await settled(
      105,
      async (sandbox) => {
        await changeTls(sandbox, PLAIN);
        await sandbox.time.until("all is gone", 5 * MINUTE, () => secrets(sandbox).length === 0);
        const done = steps(sandbox);
        assert.deepEqual(
          done.map((step) => step.replace(/ ?kv-\d ?/, "")),
          [ROLL, MOVES, ROLL, GONE].flat(),
        );
        assert.deepEqual(schemes(sandbox), ["http", "http", "http"]);
        assert.equal(sandbox.cluster.status?.endpoint, "http://kv-client.data.svc:2379");
      },
      { unsafe: TLS },
    );
  });

  it("issues no certificates again, and keeps the settings for client certificates", async () => {
    await settled(
      106,
      async (sandbox) => {
        const before = JSON.stringify(
          sandbox.api.store.all(SECRET).map(({ metadata }) => metadata.resourceVersion),
        );
        sandbox.edit({ unsafe: PLAIN, tls: null as never });
        await sandbox.time.until("half way", 10 * MINUTE, () => schemes(sandbox).includes("http"));
        const [set] = sandbox.api.store.all(POD) as Pod[];
        assert.doesNotMatch(JSON.stringify(set), /"--client-cert-auth/);
        assert.equal(
          JSON.stringify(
            sandbox.api.store.all(SECRET).map(({ metadata }) => metadata.resourceVersion),
          ),
          before,
        );
        await awaitConnected(sandbox);
      },
      { unsafe: TLS, tls: { client: { mode: "Server" } } },
    );
  });
});

describe("a cluster with a root password that the operator does not know", () => {
  it("loses only one member while TLS is turned off, and regains it when the spec changes back", async () => {
    await settled(
      115,
      async (sandbox) => {
        // Its certificate makes the operator root. Without TLS it has no identity.
        sandbox.world.rootPassword = "unknown to the operator";
        sandbox.edit({ unsafe: PLAIN });
        const reason = (type: string): string | undefined =>
          sandbox.cluster.status?.conditions?.find((each) => each.type === type)?.reason;
        await sandbox.time.until("reported", 40 * MINUTE, () => reason("Stalled") === "RollFailed");
        assert.match(sandbox.cluster.status?.operation?.message ?? "", /authentication failed/);
        assert.equal(serves(sandbox).filter((each) => each.includes("clients http,")).length, 1);
        await changeTls(sandbox, TLS);
      },
      { unsafe: TLS },
    );
  });
});

describe("a spec that changes back while TLS is turned on", () => {
  for (const [what, isThen] of [
    [
      "before the first restart is complete",
      (sandbox: Sandbox) => serves(sandbox).some((each) => each.includes("https")),
    ],
    ["while peer URLs change", (sandbox: Sandbox) => schemes(sandbox).includes("https")],
    [
      "in the second rollout",
      (sandbox: Sandbox) => serves(sandbox).some((each) => each.endsWith("peers https")),
    ],
  ] as const)
    it(`returns to plaintext ${what}`, async () => {
      await settled(107, async (sandbox) => {
        sandbox.edit({ unsafe: TLS });
        await sandbox.time.until(what, 20 * MINUTE, () => isThen(sandbox));
        await changeTls(sandbox, PLAIN);
        await sandbox.time.until("all is gone", 5 * MINUTE, () => secrets(sandbox).length === 0);
        assert.deepEqual(schemes(sandbox), ["http", "http", "http"]);
      });
    });

  it("changes no further peer URL, and changes the others back", async () => {
    await settled(114, async (sandbox) => {
      sandbox.edit({ unsafe: TLS });
      await sandbox.time.until("the first", 20 * MINUTE, () => schemes(sandbox).includes("https"));
      await changeTls(sandbox, PLAIN);
      const moves = steps(sandbox).filter((step) => step.includes(" is "));
      const [first = ""] = moves;
      assert.deepEqual(moves, [first, first.replace("https", "http")]);
    });
  });

  it("needs no second rollout if only the first had started", async () => {
    await settled(108, async (sandbox) => {
      sandbox.edit({ unsafe: TLS });
      await sandbox.time.until("one has", 20 * MINUTE, () =>
        serves(sandbox).some((each) => each.includes("https")),
      );
      sandbox.edit({ unsafe: PLAIN });
      await awaitConnected(sandbox);
      assert.ok(!steps(sandbox).some((step) => step.includes(" is ")), "no URL was changed");
    });
  });
});

describe("a delayed operator", () => {
  it("cannot apply an old template, with which members might not reach the others", async () => {
    await settled(113, async (sandbox) => {
      const late = sandbox.reconciler();
      const { observed, admin } = await observe(late, sandbox.cluster);
      const planned = desiredStatefulSet(
        buildView(observed, assertDefined(sandbox.journal, "a journal")),
      );
      await changeTls(sandbox, TLS);
      const action = { kind: "apply", objects: [planned] } as const;
      await assert.rejects(act(late, admin, observed, action), { code: "conflict" });
      assert.deepEqual(new Set(serves(sandbox)), new Set(["clients https, peers https"]));
    });
  });
});

describe("while TLS is being turned on", () => {
  const atUrls = async (sandbox: Sandbox): Promise<void> => {
    sandbox.edit({ unsafe: TLS });
    await sandbox.time.until("URLs change", 20 * MINUTE, () => schemes(sandbox).includes("https"));
  };

  it("a lost journal is rebuilt from the running members", async () => {
    await settled(109, async (sandbox) => {
      await atUrls(sandbox);
      sandbox.api.store.delete(CONFIG_MAP, { namespace: NAMESPACE, name: `${CLUSTER}-journal` });
      await awaitConnected(sandbox);
      assert.deepEqual(schemes(sandbox), ["https", "https", "https"]);
    });
  });

  it("a lost status is written again", async () => {
    await settled(110, async (sandbox) => {
      await atUrls(sandbox);
      sandbox.api.setStatus(QUORATE_CLUSTER, { namespace: NAMESPACE, name: CLUSTER }, {});
      await sandbox.time.until(
        "reported",
        MINUTE,
        () => reported(sandbox).reason === "TurningTLSOn",
      );
      await awaitConnected(sandbox);
    });
  });

  it("a cluster can be scaled, repaired and hibernated", async () => {
    await settled(111, async (sandbox) => {
      await atUrls(sandbox);
      sandbox.edit({ replicas: 5 });
      await awaitConnected(sandbox, 5);
      sandbox.edit({ unsafe: PLAIN });
      await sandbox.time.until("both", 20 * MINUTE, () => schemes(sandbox).includes("http"));
      const process = sandbox.world.processes.get("kv-1");
      sandbox.world.disks.delete(process?.claimUid ?? "");
      sandbox.world.stop("kv-1");
      await awaitConnected(sandbox, 5);
      sandbox.edit({ unsafe: OPEN });
      await sandbox.time.until("both", 20 * MINUTE, () => schemes(sandbox).includes("https"));
      sandbox.edit({ replicas: 0 });
      await sandbox.time.until(
        "asleep",
        20 * MINUTE,
        () => sandbox.api.store.all(POD).length === 0,
      );
      sandbox.edit({ replicas: 5 });
      await sandbox.time.until("awake", 10 * MINUTE, () => sandbox.world.isWhole(5));
      await awaitConnected(sandbox, 5);
    });
  });
});
