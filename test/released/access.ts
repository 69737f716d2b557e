/**
 * The objects in which the operator records who has access: CAs, trust bundles, users' credentials, and revocations. The model
 * creates all keys and passwords for the recording, so they protect nothing.
 */
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { gzipSync } from "node:zlib";
import type { QuorateCluster, QuorateUser } from "../../operator/api/gen/types.ts";
import { signingCas } from "../../operator/cluster/model/authorities.ts";
import type { Secret } from "../../operator/cluster/model/kube-types.ts";
import { SKIP_ANNOTATION } from "../../operator/cluster/model/trust.ts";
import { entriesIn, recordData } from "../../operator/cluster/model/user-certificates.ts";
import { ROTATE_ANNOTATION } from "../../operator/cluster/plan/security/ca-rotation.ts";
import type { KubeObject, Resource } from "../../operator/kube/api.ts";
import {
  QUORATE_CLUSTER,
  QUORATE_USER,
  SECRET,
  SERVICE,
  STATEFUL_SET,
} from "../../operator/kube/resources.ts";
import { REVOKE_ANNOTATION } from "../../operator/users/secret.ts";
import { Company } from "../model/operator/company.ts";
import { at } from "../model/operator/problems.ts";
import type { Sandbox } from "../model/operator/sandbox.ts";
import { MINUTE, started } from "../model/operator/settled.ts";
import { createUser, reconcile } from "../model/operator/users.ts";

export const HOUR: number = 60 * MINUTE;
export const RECORD = "kv-user-certificates";

/** The objects at one time of the model's clock. */
export interface Stage {
  readonly wallMs: number;
  readonly cluster: QuorateCluster;
  readonly secrets: readonly Secret[];
  readonly users: readonly QuorateUser[];
}

export interface AccessRecords {
  /** The Service for clients before authentication is on. */
  readonly closedService: KubeObject;
  readonly statefulSet: KubeObject;
  /** The supplied CA has just changed. */
  readonly firstWait: Stage;
  /** The user has just skipped the first wait. */
  readonly secondWait: Stage;
}

async function stageOf(sandbox: Sandbox): Promise<Stage> {
  const { api, cluster, time } = sandbox;
  for (const { metadata } of api.store.all(QUORATE_USER)) await reconcile(sandbox, metadata.name);
  const [secrets, users] = [SECRET, QUORATE_USER].map((kind) => api.store.all(kind));
  return structuredClone({ wallMs: time.wall(), cluster, secrets, users }) as unknown as Stage;
}

export function annotate(
  { api }: Sandbox,
  kind: Resource,
  name: string,
  annotations: Record<string, string>,
): void {
  api.store.mergePatch(kind, at(name), { metadata: { annotations } }, "person");
}

/** Writes the record as it is after it was full, without the entries that have filled it. */
function overfillRecord({ api: { store }, time }: Sandbox): void {
  const [record, authority] = [RECORD, "kv-ca"].map((name) => store.get(SECRET, at(name)));
  const [signer] = signingCas(authority);
  const now = time.wall();
  const many = Array.from({ length: 20_000 }, () => ({ serial: "1A", expires: now + 99 * HOUR }));
  const full = { ...(record ?? assert.fail()), data: recordData(record, many, signer, now) };
  const data = recordData(full, entriesIn(record), signer, now);
  store.mergePatch(SECRET, at(RECORD), { data }, "person");
}

export async function recordAccess(target: string): Promise<void> {
  const act = async (sandbox: Sandbox): Promise<void> => {
    const { api, time } = sandbox;
    for (const name of ["mine", "apps"]) new Company().put(sandbox, name);
    await time.run(MINUTE);
    const closedService = structuredClone(api.store.get(SERVICE, at("kv-client")));
    new Company().put(sandbox, "root", { password: "word of root" });
    await time.until("it is settled", 10 * MINUTE, () => sandbox.isSettled(1));
    // After a rotation, the Secret of the peers' CA also has the previous one.
    annotate(sandbox, QUORATE_CLUSTER, "kv", { [ROTATE_ANNOTATION]: "1", [SKIP_ANNOTATION]: "1" });
    for (const hours of [0, 24, 24]) {
      time.skip(hours * HOUR);
      await time.run(2 * MINUTE);
    }
    await createUser(sandbox, "batch", { credential: "Certificate" });
    await createUser(sandbox, "web");
    annotate(sandbox, QUORATE_USER, "web", { [REVOKE_ANNOTATION]: "1" });
    await reconcile(sandbox, "web");
    overfillRecord(sandbox);
    new Company().put(sandbox, "mine");
    await time.run(MINUTE);
    const firstWait = await stageOf(sandbox);
    annotate(sandbox, QUORATE_CLUSTER, "kv", { [SKIP_ANNOTATION]: "2" });
    await time.run(2 * MINUTE);
    const records: Record<keyof AccessRecords, unknown> = {
      closedService,
      statefulSet: api.store.get(STATEFUL_SET, at("kv")),
      firstWait,
      secondWait: await stageOf(sandbox),
    };
    writeFileSync(join(target, "access.json.gz"), gzipSync(JSON.stringify(records), { level: 9 }));
  };
  const issuer = { secretRef: { name: "mine" } };
  const trustedCAs = [{ issuer: {} }, { secretRef: { name: "apps" } }];
  await started(1, act, {
    replicas: 1,
    unsafe: { plaintext: false },
    tls: { client: { issuer, trustedCAs } },
    auth: { rootSecretRef: { name: "root" } },
  });
}
