/** Changes of root's password, also while the previous one is being set, and restored snapshots with an older one. */
import { parsePasswords } from "../../../src/base/text.ts";
import { SECRET } from "../../../operator/kube/resources.ts";
import { textOf } from "./company.ts";
import type { Scene, Theme } from "./themes.ts";
import { restore } from "./themes-of-loss.ts";
import { NAMESPACE } from "./world.ts";

const SECRET_NAME = "root";
const FIRST = "0";
const LOOK_MS = 20_000;
/** How long the old password stays in the Secret before the wanted one returns. */
const PATIENCE_MS = 60_000;

/** Authentication with a password that changes. */
export const passwords: Theme = {
  name: "passwords",
  spec: { auth: { rootSecretRef: { name: SECRET_NAME } } },
  prepare: (scene) => {
    setPassword(scene, FIRST);
    watchLogin(scene);
  },
  strokes: [
    (scene) => {
      const { chaos } = scene;
      chaos.note("another password");
      setPassword(scene, String(chaos.log.length));
    },
  ],
  missing: ({ sandbox }) => {
    const wanted = textOf(sandbox, SECRET_NAME, "password");
    const { rootPassword } = sandbox.world;
    if (rootPassword !== wanted) return `root has ${rootPassword}, not ${wanted}`;
    const noted = parsePasswords(textOf(sandbox, "kv-operator-auth", "passwords") || "[]");
    return noted.length === 1 ? null : `${noted.length} passwords are noted`;
  },
};

/** A restored snapshot contains the password of its time. */
export const logins: Theme = {
  ...passwords,
  name: "logins",
  prepare: (scene) => {
    passwords.prepare?.(scene);
    restore.prepare?.(scene);
  },
  strokes: [
    ...passwords.strokes,
    (scene) => {
      for (const stroke of restore.strokes) stroke(scene);
      // The snapshot may be old and contain the first password.
      if (scene.random.chance(0.7)) scene.sandbox.restores.password = FIRST;
    },
  ],
  missing: (scene) => passwords.missing?.(scene) ?? restore.missing?.(scene) ?? null,
};

/** The operator's client certificate names root, so it can log in whatever root's password is. */
export const namedLogins: Theme = {
  ...logins,
  name: "named logins",
  spec: { ...logins.spec, unsafe: { plaintext: false } },
};

/** When the status says that the operator cannot log in, the user sets the old password, and later the wanted one again. */
function watchLogin(scene: Scene): void {
  const { sandbox, chaos } = scene;
  const { conditions = [] } = sandbox.cluster?.status ?? {};
  const isTold = conditions.some(({ message }) => message.includes("authentication failed"));
  const wanted = textOf(sandbox, SECRET_NAME, "password");
  const { rootPassword } = sandbox.world;
  // Only a restore may lock the operator out.
  if (sandbox.restores.hasRestored && isTold && rootPassword !== null && rootPassword !== wanted) {
    chaos.note(`the password is ${rootPassword} once more, and ${wanted} in a minute`);
    setPassword(scene, rootPassword);
    sandbox.time.after(PATIENCE_MS, () => setPassword(scene, wanted));
  }
  sandbox.time.after(LOOK_MS + (isTold ? 2 * PATIENCE_MS : 0), () => watchLogin(scene));
}

function setPassword({ sandbox }: Scene, password: string): void {
  const data = { password: Buffer.from(password).toString("base64") };
  const metadata = { name: SECRET_NAME, namespace: NAMESPACE };
  const object = { apiVersion: "v1", kind: "Secret", metadata, data };
  sandbox.api.store.apply(SECRET, object, "person");
}
