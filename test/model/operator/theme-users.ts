/**
 * QuorateUsers that come, leak, and go, on a cluster that begins with the layout v2 and without authentication. No user may get
 * more than its spec says, or look revoked while its earlier Secret works.
 */
import { X509Certificate } from "node:crypto";
import { QUORATE_USER, POD, SECRET } from "../../../operator/kube/resources.ts";
import { REVOKE_ANNOTATION } from "../../../operator/users/secret.ts";
import { sleep } from "../../../src/process/time.ts";
import { readRevocationList, toSerial } from "../../../src/x509/revocation.ts";
import { Company, textOf } from "./company.ts";
import { at } from "./problems.ts";
import { CLUSTER, type Sandbox } from "./sandbox.ts";
import { MINUTE } from "./settled.ts";
import type { Scene, Theme } from "./themes.ts";
import { make, reconcile, userCondition } from "./users.ts";

const LOOK_MS = 10_000;
/** A kubelet takes up to this long to update a mounted Secret. */
const MOUNT_MS = 2 * MINUTE;
const SPECS = {
  web: { credential: "Certificate" },
  shop: { credential: "Password" },
  own: { credential: "Password", passwordSecretRef: { name: "given" } },
} as const;
type Name = keyof typeof SPECS;
const NAMES = Object.keys(SPECS) as Name[];

/** What a user's Secret had when it was revoked. */
interface Leak {
  readonly serial: string;
  readonly password: string;
  readonly at: number;
}

interface Story {
  /** The changes that wait for the next look, so that none of them falls into a reconcile that is then judged. */
  readonly changes: (() => void)[];
  readonly leaks: Map<Name, Leak>;
}

const stories = new WeakMap<Sandbox, Story>();

function storyOf({ sandbox }: Scene): Story {
  const story = stories.get(sandbox) ?? { changes: [], leaks: new Map() };
  stories.set(sandbox, story);
  return story;
}

const exists = ({ api }: Sandbox, name: string): boolean =>
  api.store.get(QUORATE_USER, at(name)) !== null;
const hasSecret = ({ api }: Sandbox, name: string): boolean =>
  api.store.get(SECRET, at(name)) !== null;

/** Returns why the leaked Secret still works, or null if it does not. */
function whyWorks(sandbox: Sandbox, name: Name, leak: Leak): string | null {
  if (leak.password !== "" && textOf(sandbox, name, "password") === leak.password)
    return "it has the same password";
  const list = Buffer.from(textOf(sandbox, "kv-user-certificates", "revoked.crl"));
  if (!readRevocationList(list).serials.has(leak.serial)) return "its certificate is not listed";
  if (sandbox.time.now() - leak.at < MOUNT_MS) return "the members may have an older list";
  const open = sandbox.api.store
    .all(POD)
    .find(
      (pod) => /^kv-\d$/.test(pod.metadata.name) && !JSON.stringify(pod).includes("revoked.crl"),
    );
  return open === undefined ? null : `${open.metadata.name} reads no list`;
}

async function reconcileAndJudge(scene: Scene, name: Name, provided: Set<Name>): Promise<void> {
  const { sandbox, judges } = scene;
  const isDone = await reconcile(sandbox, name).then(
    () => true,
    () => false,
  );
  if (!exists(sandbox, name)) return;
  if (hasSecret(sandbox, name) && !provided.has(name)) {
    provided.add(name);
    if (sandbox.world.rootPassword === null && !sandbox.cluster.spec.unsafe?.usersWithoutAuth)
      judges.breachOnce("users", `${name} has got a Secret while authentication is off`);
  }
  const leak = storyOf(scene).leaks.get(name);
  if (!isDone || leak === undefined || !userCondition(sandbox, name).startsWith("True")) return;
  const why = whyWorks(sandbox, name, leak);
  if (why !== null) judges.breachOnce("users", `${name} looks revoked, but ${why}`);
}

async function operateUsers(scene: Scene): Promise<void> {
  const provided = new Set<Name>();
  for (;;) {
    await sleep(scene.sandbox.time, LOOK_MS);
    for (const change of storyOf(scene).changes.splice(0)) change();
    for (const name of NAMES) {
      if (!exists(scene.sandbox, name) && !hasSecret(scene.sandbox, name)) provided.delete(name);
      await reconcileAndJudge(scene, name, provided);
    }
  }
}

/** Makes a stroke that changes a random user at the next look. */
function stroke(what: string, change: (scene: Scene, name: Name) => void) {
  return async (scene: Scene): Promise<void> => {
    const name = NAMES[scene.random.between(0, NAMES.length)] ?? "web";
    storyOf(scene).changes.push(() => {
      scene.chaos.note(what.replace("NAME", name));
      change(scene, name);
    });
    await sleep(scene.sandbox.time, scene.random.between(LOOK_MS, 2 * MINUTE));
  };
}

function create({ sandbox }: Scene, name: Name): void {
  const spec = { clusterRef: { name: CLUSTER }, permissions: [{ prefix: name }], ...SPECS[name] };
  if (!exists(sandbox, name)) make(sandbox, QUORATE_USER, name, { spec });
}

function revoke(scene: Scene, name: Name): void {
  const { sandbox } = scene;
  if (!exists(sandbox, name) || !hasSecret(sandbox, name)) return;
  const { serialNumber } = new X509Certificate(textOf(sandbox, name, "tls.crt"));
  const [password, now] = [textOf(sandbox, name, "password"), sandbox.time.now()];
  storyOf(scene).leaks.set(name, { serial: toSerial(serialNumber), password, at: now });
  const metadata = { annotations: { [REVOKE_ANNOTATION]: String(now) } };
  sandbox.api.store.mergePatch(QUORATE_USER, at(name), { metadata }, "person");
}

function changePassword({ sandbox }: Scene): void {
  new Company().put(sandbox, "given", { password: `word ${sandbox.time.now()}` });
}

function turnAuthOn({ sandbox }: Scene): void {
  sandbox.edit({ auth: { rootSecretRef: { name: "root" } } });
}

function unnameLayout({ sandbox }: Scene): void {
  if (sandbox.journal !== null) sandbox.edit({ layoutRevision: null } as never);
}

export const users: Theme = {
  name: "users",
  spec: { unsafe: { plaintext: false }, layoutRevision: "v2" },
  prepare: (scene) => {
    new Company().put(scene.sandbox, "root", { password: "word of root" });
    changePassword(scene);
    for (const name of NAMES) create(scene, name);
    void operateUsers(scene);
  },
  share: 0.8,
  strokes: [
    stroke("NAME is created", create),
    stroke("NAME is revoked", revoke),
    stroke("NAME is revoked", revoke),
    stroke("NAME is revoked", revoke),
    stroke("NAME is deleted", (scene, name) => {
      storyOf(scene).leaks.delete(name);
      if (exists(scene.sandbox, name)) scene.sandbox.api.store.delete(QUORATE_USER, at(name));
    }),
    stroke("the Secret of NAME is deleted", ({ sandbox }, name) => {
      if (hasSecret(sandbox, name)) sandbox.api.store.delete(SECRET, at(name));
    }),
    stroke("the given password changes", changePassword),
    stroke("the spec gets auth", turnAuthOn),
    stroke("the spec allows users without auth", ({ sandbox }) =>
      sandbox.edit({ unsafe: { usersWithoutAuth: true } }),
    ),
    stroke("the spec names no layout", unnameLayout),
  ],
  tidy: (scene) => {
    const changes = [turnAuthOn, unnameLayout].map((change) => () => change(scene));
    storyOf(scene).changes.push(...changes);
    // The operator must have seen the last revocation, or the new password would count as the leaked one.
    scene.sandbox.time.after(MINUTE, () => changePassword(scene));
  },
  missing: (scene) => {
    const { sandbox } = scene;
    if (storyOf(scene).changes.length > 0) return "a change is still to come";
    for (const name of NAMES) {
      const ready = userCondition(sandbox, name);
      if (exists(sandbox, name) && !ready.startsWith("True")) return `${name} has ${ready}`;
      if (!exists(sandbox, name) && sandbox.world.users.has(name))
        return `${name} can still log in`;
    }
    return sandbox.condition("AccessAtRisk") === "False" ? null : "access is at risk";
  },
};
