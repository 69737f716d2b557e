import { CERTIFICATE } from "../../kube/resources.ts";
import type { DefaultedCertManagerSpec } from "../../api/gen/types.ts";
import type { AppliedObject } from "../model/action.ts";
import { isAddress, managedCertificatesOf } from "../model/managed-certificates.ts";
import { clusterNames } from "../model/names.ts";
import type { ClusterView } from "../model/cluster-view.ts";
import { owned } from "./owned.ts";

function keyParametersOf({ privateKey }: DefaultedCertManagerSpec): {
  algorithm: string;
  size: number;
} {
  const { algorithm, size } = privateKey ?? { algorithm: "ECDSA" };
  return { algorithm, size: size ?? (algorithm === "RSA" ? 2_048 : 256) };
}

/**
 * Builds a cert-manager Certificate for each issuer that the spec names. cert-manager writes into a separate Secret, which the
 * operator copies into the one that members mount.
 */
export function buildCertificates(view: ClusterView): AppliedObject[] {
  const { cluster } = view.observed;
  const { inheritedMetadata } = cluster.spec;
  const { serverTls, peerTls } = clusterNames(cluster.metadata.name);
  const issuers = new Map([
    [serverTls, view.spec.tls?.client.issuer.certManager],
    [peerTls, view.spec.tls?.peer.issuer.certManager],
  ]);
  return managedCertificatesOf(view).flatMap((certificate) => {
    const { secret: mountedSecret, names, from: issuedSecret } = certificate;
    const issuer = issuers.get(mountedSecret);
    if (issuer === undefined || issuedSecret === null) return [];
    const { commonName, organizations, duration, renewBefore } = issuer;
    return [
      owned(cluster, CERTIFICATE, issuedSecret, {
        spec: {
          secretName: issuedSecret,
          ...(commonName === undefined ? {} : { commonName }),
          ...(organizations === undefined ? {} : { subject: { organizations } }),
          ...(duration === undefined ? {} : { duration }),
          ...(renewBefore === undefined ? {} : { renewBefore }),
          dnsNames: names.filter((name) => !isAddress(name)),
          ipAddresses: names.filter(isAddress),
          usages: ["server auth", "client auth"],
          privateKey: { ...keyParametersOf(issuer), rotationPolicy: "Always" },
          issuerRef: {
            name: issuer.issuerRef.name,
            kind: issuer.issuerRef.kind,
            group: issuer.issuerRef.group,
          },
          ...(inheritedMetadata === undefined ? {} : { secretTemplate: inheritedMetadata }),
        },
      }),
    ];
  });
}
