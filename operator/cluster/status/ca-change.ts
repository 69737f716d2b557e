/** Says how far the change of a CA has come, for the condition TLSReady. */
import { switchTimeOf } from "../model/certificates.ts";
import type { ClusterView } from "../model/cluster-view.ts";
import { managedCertificatesOf } from "../model/managed-certificates.ts";
import { REMEDIES, inNamespace } from "../model/remedies.ts";
import { SKIP_ANNOTATION, secondWaitEnd } from "../model/trust.ts";
import { nextRotationPhase } from "../plan/security/ca-rotation.ts";

/** Returns null if no CA that matters to clients is being replaced. */
export function describeCaChange(view: ClusterView): string | null {
  const parts = [describeSuppliedCa(view), describeOwnCa(view)].filter((part) => part !== null);
  return parts.length === 0 ? null : parts.join("; ");
}

function describeOwnCa(view: ClusterView): string | null {
  const phase = nextRotationPhase(view);
  if (phase === null)
    return view.journal.operation?.type === "RotateAuthority"
      ? "members are changing the CAs that they trust"
      : null;
  const then =
    phase.step === "SignWithNew"
      ? "and the new one starts signing at"
      : "and the old one stays trusted until";
  return `two CAs are trusted, ${then} ${new Date(phase.at).toISOString()}`;
}

function describeSuppliedCa(view: ClusterView): string | null {
  const { observed } = view;
  const [server, , client] = managedCertificatesOf(view);
  const annotate = REMEDIES.skipOverlap(observed.cluster.metadata.name, SKIP_ANNOTATION);
  const until = (time: number): string =>
    `${new Date(time).toISOString()}. To end this wait now: ${inNamespace(view, annotate)}`;
  const switchTime = switchTimeOf(observed, server);
  if (switchTime > observed.now)
    return `clients must load the new CA from the Secret ${client.secret}, because members show its certificate from ${until(switchTime)}`;
  const dropTime = secondWaitEnd(observed, [server, client]);
  return dropTime === null || dropTime <= observed.now
    ? null
    : `clients must replace their certificates from the old CA, which stays trusted until ${until(dropTime)}`;
}
