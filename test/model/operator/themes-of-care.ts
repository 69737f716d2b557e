/** Themes without data loss: hibernation, tasks, certificates, and a paused operator. */
import { QUORATE_CLUSTER, QUORATE_TASK, SECRET } from "../../../operator/kube/resources.ts";
import type { QuorateTask } from "../../../operator/api/gen/types.ts";
import type { Secret } from "../../../operator/cluster/model/kube-types.ts";
import { fingerprint } from "../../../operator/cluster/model/pem.ts";
import { textOf } from "./company.ts";
import { CLUSTER } from "./sandbox.ts";
import { alarmsLeft, fillUp, watchRoom } from "./theme-space.ts";
import type { Scene, Theme } from "./themes.ts";
import { ROTATE_ANNOTATION } from "../../../operator/cluster/plan/security/ca-rotation.ts";
import { FENCE_ANNOTATION } from "../../../operator/cluster/plan/membership/fencing.ts";
import { NAMESPACE } from "./world.ts";

/** Sets `replicas: 0`, and more after a while. */
export const sleep: Theme = {
  name: "sleep",
  strokes: [
    ({ chaos, random, sandbox }) => {
      chaos.scaleTo(0);
      sandbox.time.after(random.between(1_000, 60_000), () => {
        if (chaos.replicas === 0) chaos.scaleTo(random.chance(0.5) ? 3 : 5);
      });
    },
  ],
  tidy: ({ chaos }) => {
    if (chaos.replicas === 0) chaos.scaleTo(3);
  },
};

/** Creates a task for a random member, which may not exist. */
export function ask({ sandbox, chaos, random }: Scene): void {
  const member = `${CLUSTER}-${random.between(0, 4)}`;
  const action = [
    { defragment: {} },
    { moveLeader: {} },
    { moveLeader: { to: member } },
    { replaceMember: { member } },
  ][random.between(0, 4)];
  if (action === undefined) return;
  const name = `task-${chaos.log.length}`;
  chaos.note(`${name}: ${JSON.stringify(action)}`);
  sandbox.task(name, { ...action, ttlSecondsAfterFinished: random.chance(0.5) ? 10 : 3_600 });
}

export const tasks: Theme = {
  name: "tasks",
  prepare: watchRoom,
  strokes: [ask, ask, fillUp],
  missing: ({ sandbox }) => tasksLeft(sandbox) ?? alarmsLeft(sandbox.world.alarms),
};

export function tasksLeft({ api }: Scene["sandbox"]): string | null {
  const all = api.store.all(QUORATE_TASK) as unknown as QuorateTask[];
  const open = all.find(({ status }) => !["Complete", "Failed"].includes(status?.phase ?? ""));
  return open === undefined ? null : `${open.metadata.name}: ${open.status?.message ?? "unseen"}`;
}

const LEAVES = ["kv-server-tls", "kv-peer-tls", "kv-client-tls", "kv-operator-tls"];
const OTHERS = [...LEAVES, "kv-peer-authority", "kv-user-certificates"];

/** False from the loss of the peers' CA until its successor is the only one that members trust. */
function havePeersTheirKey(sandbox: Scene["sandbox"]): boolean {
  const { world, time, cluster } = sandbox;
  const { operatorCA = null, ...supplied } = cluster.spec.tls?.peer?.issuer ?? {};
  const kept = ["tls.crt", "previous.crt"].map((key) =>
    fingerprint(textOf(sandbox, "kv-peer-authority", key)),
  );
  const trusted = [...world.processes.keys()].flatMap(
    (pod) => world.tls.report(pod, time.now()).peer?.authorities ?? [],
  );
  return (
    (operatorCA === null && Object.keys(supplied).length > 0) ||
    trusted.every((print) => kept.includes(print))
  );
}

/** Deletes one Secret at a time. Without the CA's key and a certificate, no replacement would be trusted by running members. */
function loseSecret({ sandbox, chaos, random }: Scene): void {
  const held = (name: string): Secret | null =>
    sandbox.api.store.get(SECRET, { namespace: NAMESPACE, name }) as Secret | null;
  const isWhole =
    held("kv-ca")?.data?.["tls.key"] !== undefined &&
    LEAVES.every((name) => held(name) !== null) &&
    havePeersTheirKey(sandbox);
  if (!isWhole) return;
  const name = random.chance(0.5) ? "kv-ca" : (OTHERS[random.between(0, OTHERS.length)] ?? "");
  if (held(name) === null) return;
  chaos.note(`the Secret ${name} is deleted`);
  sandbox.api.store.delete(SECRET, { namespace: NAMESPACE, name });
}

export function rotateAuthority({ sandbox, chaos, random }: Scene): void {
  const word = String(random.between(1, 3));
  chaos.note(`rotate the authority: ${word}`);
  const metadata = { annotations: { [ROTATE_ANNOTATION]: word } };
  sandbox.api.store.mergePatch(
    QUORATE_CLUSTER,
    { namespace: NAMESPACE, name: CLUSTER },
    { metadata },
    "person",
  );
}

export const certificates: Theme = {
  name: "certificates",
  spec: { unsafe: { plaintext: false }, tls: { authorityOverlap: "5s" } },
  strokes: [rotateAuthority, loseSecret],
  missing: ({ sandbox }) => {
    const word = sandbox.cluster.metadata.annotations?.[ROTATE_ANNOTATION] ?? null;
    const { rotated, operation } = sandbox.journal ?? { rotated: null, operation: null };
    return rotated === word && operation === null ? null : `rotated ${rotated}, asked ${word}`;
  },
};

/** Writes which members a user has fenced. */
export function fence({ api }: Scene["sandbox"], ...members: readonly string[]): void {
  const value = members.length === 0 ? null : members.join(",");
  const metadata = { annotations: { [FENCE_ANNOTATION]: value } };
  const ref = { namespace: NAMESPACE, name: CLUSTER };
  api.store.mergePatch(QUORATE_CLUSTER, ref, { metadata }, "person");
}

/** Fences one or two members for a while. They may not exist, or be needed for the quorum. */
function fenceSome({ sandbox, chaos, random }: Scene): void {
  const members = Array.from(
    { length: random.between(1, 3) },
    () => `${CLUSTER}-${random.between(0, 4)}`,
  );
  const forMs = random.between(5_000, 900_000);
  chaos.note(`${members.join(" and ")} are fenced for ${forMs} ms`);
  fence(sandbox, ...members);
  sandbox.time.after(forMs, () => fence(sandbox));
}

export const fencing: Theme = {
  name: "fencing",
  strokes: [fenceSome],
  surprises: [fenceSome],
  tidy: ({ sandbox }) => fence(sandbox),
};

export const pause: Theme = {
  name: "pause",
  strokes: [
    ({ sandbox, chaos, random }) => {
      chaos.note("paused");
      sandbox.edit({ paused: true });
      sandbox.time.after(random.between(1_000, 60_000), () => sandbox.edit({ paused: false }));
    },
  ],
  tidy: ({ sandbox }) => sandbox.edit({ paused: false }),
};
