/** The advice about authentication and trust, for remedy-cases.ts. */
import { SKIP_ANNOTATION } from "../../../operator/cluster/model/trust.ts";
import { ROTATE_ANNOTATION } from "../../../operator/cluster/plan/security/ca-rotation.ts";
import { QUORATE_CLUSTER, SECRET } from "../../../operator/kube/resources.ts";
import { Company } from "./company.ts";
import { type Problem, type Step, at, edited } from "./problems.ts";
import { MINUTE } from "./settled.ts";
import { createUser, deleteUser } from "./users.ts";

const TLS = { unsafe: { plaintext: false } };
const AUTH = { auth: { rootSecretRef: { name: "root" } } };
const MINE = { issuer: { secretRef: { name: "mine" } } };

const putPassword: Step = (sandbox) => new Company().put(sandbox, "root", { password: "secret" });
const putMine: Step = (sandbox) => new Company().put(sandbox, "mine");
const edit =
  (spec: object): Step =>
  (sandbox) =>
    sandbox.edit(spec);

function withRevokedUser(spec: object): Problem {
  return {
    spec: { unsafe: { plaintext: false, usersWithoutAuth: true }, ...spec },
    later: async (sandbox) => {
      await createUser(sandbox, "web");
      await deleteUser(sandbox, "web");
    },
  };
}

export const ACCESS_CASES = {
  createRootSecret: [{ problem: edited(AUTH), follow: putPassword }],
  addPassword: [
    {
      problem: {
        spec: AUTH,
        atStart: (sandbox) => new Company().put(sandbox, "root", { word: "secret" }),
      } as Problem,
      follow: putPassword,
    },
  ],
  narrowTrustedCa: [
    {
      problem: {
        spec: { ...TLS, tls: { client: { ...MINE, trustedCAs: [MINE.issuer] } } },
        atStart: async (sandbox) => {
          await putMine(sandbox);
          new Company().put(sandbox, "apps");
        },
      } as Problem,
      follow: edit({ tls: { client: { trustedCAs: [{ secretRef: { name: "apps" } }] } } }),
    },
  ],
  skipOverlap: [
    {
      problem: { spec: { ...TLS, tls: { client: MINE } }, atStart: putMine, later: putMine },
      about: ["kv", SKIP_ANNOTATION] as [string, string],
      follow: (async ({ api, time }) => {
        for (const wait of ["first", "second"]) {
          api.store.mergePatch(
            QUORATE_CLUSTER,
            at("kv"),
            { metadata: { annotations: { [SKIP_ANNOTATION]: wait } } },
            "person",
          );
          await time.run(MINUTE);
        }
      }) as Step,
    },
  ],
  separatePeerCa: [
    {
      problem: { spec: { ...TLS, tls: { client: MINE, peer: MINE } }, atStart: putMine },
      follow: edit({ tls: { peer: { issuer: null } } }),
    },
  ],
  supplyTrustedCa: [
    {
      problem: { spec: { ...TLS, tls: { client: { trustedCAs: [MINE.issuer] } } } },
      follow: putMine,
    },
  ],
  useNewestLayout: [
    {
      problem: withRevokedUser({ layoutRevision: "v2" }),
      about: ["v3"] as [string],
      follow: edit({ layoutRevision: "v3" }),
    },
  ],
  removeOwnRevocations: [
    {
      problem: withRevokedUser({ server: { extraArgs: { "client-crl-file": "/mine/list" } } }),
      follow: edit({ server: { extraArgs: null } }),
    },
  ],
  startOverRevocations: [
    {
      problem: {
        spec: { ...TLS, tls: { authorityOverlap: "5s" } },
        later: (sandbox) =>
          new Company().put(sandbox, "kv-user-certificates", {
            "incomplete-until": String(sandbox.time.wall() + 1_000 * MINUTE),
          }),
      } as Problem,
      follow: (async ({ api, time }) => {
        const metadata = { annotations: { [ROTATE_ANNOTATION]: "1" } };
        api.store.mergePatch(QUORATE_CLUSTER, at("kv"), { metadata }, "person");
        await time.run(3 * MINUTE);
        api.store.delete(SECRET, at("kv-user-certificates"));
      }) as Step,
    },
  ],
};
