/**
 * Every change of trust, in any order, while an application stays connected. The application reads its Secret only now and then,
 * and must be served by every member at all times. In the end, it must not be a peer, and the issuer must not vouch for
 * clients.
 */
import { SECRET } from "../../../operator/kube/resources.ts";
import { sleep } from "../../../src/process/time.ts";
import { textOf } from "./company.ts";
import { shareOneCa, trustIssuerByOmission } from "./earlier-trust.ts";
import { MINUTE } from "./settled.ts";
import { issuers } from "./theme-issuers.ts";
import { rotateAuthority } from "./themes-of-care.ts";
import type { Scene, Theme } from "./themes.ts";
import { NAMESPACE } from "./world.ts";

const OVERLAP_MS = 3 * MINUTE;
const RELOAD_MS = MINUTE;
const LOOK_MS = 2_000;

function runApplication({ sandbox, judges }: Scene): void {
  const { time, world } = sandbox;
  let files = { ca: "", cert: "", at: -Infinity };
  const look = (): void => {
    const running = [...world.processes.values()].filter(({ phase }) => phase === "Running");
    // An application starts once the cluster has been created.
    if (time.now() - files.at >= RELOAD_MS && sandbox.journal?.clusterId != null) {
      const [ca, cert] = [
        textOf(sandbox, "kv-client-tls", "ca.crt"),
        textOf(sandbox, "kv-client-tls", "tls.crt"),
      ];
      files = { ca, cert, at: time.now() };
    }
    for (const { pod } of files.cert === "" ? [] : running) {
      world.tls.report(pod, time.now());
      const refusal = world.tls.refusal(pod, files);
      if (refusal !== null) judges.breachOnce("application", refusal);
    }
    time.after(LOOK_MS, look);
  };
  look();
}

function isAtRest({ sandbox }: Scene): boolean {
  const tls = sandbox.cluster.status?.conditions?.find(({ type }) => type === "TLSReady");
  return tls?.reason === "Issued" && sandbox.condition("Reconciling") === "False";
}

/** Lets up to one overlap pass, so that the other strokes meet every stage of a change. */
async function pause({ sandbox, random }: Scene): Promise<void> {
  await sleep(sandbox.time, random.between(0, OVERLAP_MS));
}

function upgradeOperator(scene: Scene): void {
  if (!isAtRest(scene) || textOf(scene.sandbox, "kv-ca", "tls.key") === "") return;
  scene.chaos.note("the operator is upgraded from 0.4.0");
  shareOneCa(scene.sandbox);
  const { issuer = {}, trustedCAs } = scene.sandbox.cluster.spec.tls?.client ?? {};
  if ((issuer.secretRef ?? issuer.certManager) !== undefined && trustedCAs === undefined)
    trustIssuerByOmission(scene.sandbox, "0.4.0");
}

function losePeerCa({ sandbox, chaos }: Scene): void {
  const ref = { namespace: NAMESPACE, name: "kv-peer-authority" };
  if (sandbox.api.store.get(SECRET, ref) === null) return;
  chaos.note("the peers' CA is lost");
  sandbox.api.store.delete(SECRET, ref);
}

function changeVouchers({ sandbox, chaos, random }: Scene): void {
  const trustedCAs = [null, [], [{ issuer: {} }], [{ secretRef: { name: "mine" } }]][
    random.between(0, 4)
  ];
  chaos.note(`trustedCAs: ${JSON.stringify(trustedCAs)}`);
  sandbox.edit({ tls: { client: { trustedCAs } } } as never);
}

export const trust: Theme = {
  name: "trust",
  spec: { unsafe: { plaintext: false }, tls: { authorityOverlap: `${OVERLAP_MS / MINUTE}m` } },
  prepare: (scene) => {
    issuers.prepare?.(scene);
    runApplication(scene);
  },
  share: 0.75,
  strokes: [
    ...issuers.strokes,
    upgradeOperator,
    upgradeOperator,
    losePeerCa,
    changeVouchers,
    rotateAuthority,
    pause,
    pause,
    pause,
  ],
  surprises: [...(issuers.surprises ?? []), losePeerCa],
  tidy: (scene) => {
    issuers.tidy?.(scene);
    // The checks of `issuers` count the CAs, and expect no further ones.
    scene.sandbox.edit({ tls: { client: { trustedCAs: null } } } as never);
  },
  // A rotation that was asked for during another one follows it.
  waitingMs: () => 4 * OVERLAP_MS,
  missing: (scene) => {
    const { sandbox } = scene;
    if (!isAtRest(scene)) return "a CA is still being replaced";
    const certificate = textOf(sandbox, "kv-client-tls", "tls.crt");
    const open = [...sandbox.world.processes.keys()].find((pod) =>
      sandbox.world.tls.acceptsAsPeer(pod, certificate),
    );
    return open === undefined
      ? (issuers.missing?.(scene) ?? null)
      : `an application is a peer of ${open}`;
  },
};
