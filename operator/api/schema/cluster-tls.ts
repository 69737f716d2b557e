/**
 * Declares the schema of `spec.tls` of a QuorateCluster. A field's `value` is a default that the API server stores in the object.
 * An `implied` default is not stored, and only the operator applies it. The rules are written in CEL.
 */
import { choice, int32, list, object, string } from "./node.ts";
import type { ObjectNode, StringNode } from "./node.ts";
import { hostNames } from "./cluster-access.ts";
import {
  DURATION,
  dnsSubdomain,
  duration,
  exactlyOne,
  isDuration,
  localReference,
} from "./shared.ts";

/**
 * Returns the schema of an optional duration. `minimum` is cert-manager's own minimum. Without this rule, the user would see
 * cert-manager's error only later, in a condition.
 */
function optionalDuration(doc: string, minimum: string): StringNode {
  return string(doc, {
    pattern: DURATION,
    maxLength: 32,
    rules: [
      {
        rule: `!${isDuration("self")} || duration(self) >= duration('${minimum}')`,
        message: `must be a duration of at least ${minimum}`,
      },
    ],
  });
}

const issuerRef: ObjectNode = object(
  "IssuerReference",
  "The cert-manager issuer that signs the certificate.",
  {
    name: dnsSubdomain("Name of the issuer.", { required: true }),
    kind: string("Kind of the issuer, such as Issuer or ClusterIssuer.", {
      value: "Issuer",
      maxLength: 63,
      pattern: {
        regex: "^[A-Z][A-Za-z0-9]*$",
        says: "must be a kind, such as Issuer or ClusterIssuer",
      },
    }),
    group: dnsSubdomain("API group of the issuer.", { value: "cert-manager.io" }),
  },
  { required: true },
);

const privateKey: ObjectNode = object(
  "CertificateKeySpec",
  "Settings of the certificate's private key. Defaults to a 256-bit ECDSA key.",
  {
    algorithm: choice(
      "Algorithm of the private key: ECDSA or RSA. HashiCorp Vault issuers accept only RSA by default.",
      ["ECDSA", "RSA"],
      { value: "ECDSA" },
    ),
    size: int32(
      "Size of the private key in bits: 256, 384, or 521 for ECDSA, and 2048 to 8192 for RSA. Defaults to 256 for ECDSA, and to 2048 for RSA.",
      {
        minimum: 256,
        maximum: 8192,
      },
    ),
  },
  {
    rules: [
      {
        rule: "!has(self.size) || (has(self.algorithm) && self.algorithm == 'RSA' ? self.size >= 2048 : self.size in [256, 384, 521])",
        message: "size must be 256, 384 or 521 for ECDSA, and at least 2048 for RSA",
      },
    ],
  },
);

function certManager(): ObjectNode {
  return object(
    "CertManagerSpec",
    "Gets the certificate from cert-manager. The operator creates a Certificate resource.",
    {
      issuerRef,
      commonName: string(
        "Common name (CN) in the certificate's subject, for issuers such as Vault that require one. Must not be root, because a client with this certificate can log in as the etcd user with this name.",
        {
          minLength: 1,
          maxLength: 64,
          rules: [
            {
              rule: "self != 'root'",
              message: "must not be root: the certificate could log in as root. Use a host name",
            },
          ],
        },
      ),
      organizations: list(
        "Organization names (O) in the certificate's subject, for issuers whose policy requires them.",
        string("An organization name (O) to put in the certificate's subject.", {
          minLength: 1,
          maxLength: 64,
        }),
        { maxItems: 8 },
      ),
      duration: optionalDuration(
        'How long the certificate is valid, as a duration such as "720h". Must be at least 1h. Defaults to 90 days, as in cert-manager.',
        "1h",
      ),
      renewBefore: optionalDuration(
        'How long before expiry to renew the certificate, as a duration such as "240h". Must be at least 5m. Defaults to a third of its lifetime.',
        "5m",
      ),
      privateKey,
      caSecretRef: localReference(
        "A Secret with the issuer's CA certificate in the key ca.crt. Needed only for a private CA whose issuer does not return that certificate.",
      ),
    },
    {
      rules: [
        {
          // A malformed duration passes this rule, because the pattern of its own field rejects it. 2160h is 90 days.
          rule: `!has(self.renewBefore) || !${isDuration("self.renewBefore")} || (has(self.duration) ? !${isDuration("self.duration")} || duration(self.renewBefore) < duration(self.duration) : duration(self.renewBefore) < duration('2160h'))`,
          message: "renewBefore must be shorter than duration, which is 2160h if absent",
        },
      ],
    },
  );
}

/**
 * Returns the schema of an issuer. The default issuer is `implied`: the operator uses it, but the API server does not store it.
 * Otherwise the API server would merge the stored default with the user's later choice, and reject the spec for having two
 * issuers.
 */
function issuer(): ObjectNode {
  return object(
    "IssuerSpec",
    "The issuer of the certificates that members present on these connections. Set exactly one of operatorCA, certManager, and secretRef. Defaults to operatorCA.",
    {
      operatorCA: object(
        "OperatorCASpec",
        "Uses a certificate authority that the operator creates for this cluster. It is in the Secret <cluster>-ca for the client port, and in <cluster>-peer-authority for the peer port. To choose it, set this field to {}.",
        {},
      ),
      certManager: certManager(),
      secretRef: localReference(
        "Uses your own Secret with the keys tls.crt, tls.key, and ca.crt. Members reload the Secret when it changes. The certificate must be valid for *.<cluster>-peers.<namespace>.svc.<domain>. A certificate for the client port must also be valid for <cluster>-client.<namespace>.svc.",
      ),
    },
    {
      implied: { operatorCA: {} },
      rules: [
        {
          rule: exactlyOne(["operatorCA", "certManager", "secretRef"]),
          message:
            "exactly one of operatorCA, certManager and secretRef must be set: keep one issuer and remove the others",
        },
      ],
    },
  );
}

const trustedCa: ObjectNode = object(
  "TrustedCASpec",
  "A CA that vouches for clients. Set exactly one of issuer and secretRef.",
  {
    issuer: object(
      "TrustedIssuerSpec",
      "The CA of tls.client.issuer. To choose it, set this field to {}.",
      {},
    ),
    secretRef: localReference(
      "A Secret with CA certificates in the key ca.crt. If tls.crt has an intermediate CA, as in a Secret from cert-manager, only that CA is trusted.",
    ),
  },
  {
    rules: [
      {
        rule: exactlyOne(["issuer", "secretRef"]),
        message: "exactly one of issuer and secretRef must be set: use one item for each of them",
      },
    ],
  },
);

const client: ObjectNode = object(
  "ClientTLSSpec",
  "TLS between clients and members.",
  {
    mode: choice(
      "Whether clients must present a certificate. With Mutual, they must. With Server, only the members present one.",
      ["Mutual", "Server"],
      { value: "Mutual" },
    ),
    issuer: issuer(),
    trustedCAs: list(
      "The CAs that vouch for clients, besides the operator's own. Whoever gets a certificate from one of them can log in as any user, including root. If omitted or empty, only the certificates that the operator issues are accepted. Public CAs are never trusted.",
      trustedCa,
      { maxItems: 8 },
    ),
    names: choice(
      "Which names the members' certificate is valid for, besides those in extraNames and spec.listeners. All adds the short and full DNS names of the cluster's Services, localhost, and the loopback addresses. Services adds only the full DNS names. ExtraNames adds none, which public (ACME) CAs require, so clients must connect by one of your own names.",
      ["All", "Services", "ExtraNames"],
      { value: "All" },
    ),
    extraNames: hostNames(
      "Additional DNS names and IP addresses by which clients reach the members. They are added to the members' certificate.",
    ),
  },
  {
    value: {},
    rules: [
      {
        rule: "!has(self.names) || self.names != 'ExtraNames' || (has(self.extraNames) && size(self.extraNames) > 0)",
        message: "names is ExtraNames, and there are none: add extraNames",
      },
    ],
  },
);

const peer: ObjectNode = object(
  "PeerTLSSpec",
  "TLS between members, which is always mutual.",
  { issuer: issuer() },
  { implied: {} },
);

/** Omitting `tls` means the same as an empty object, unless `unsafe.plaintext` is true. */
export const tls: ObjectNode = object(
  "TLSSpec",
  "TLS settings. By default, clients and members use mutual TLS with certificates that the operator issues. You can change these settings while the cluster runs.",
  {
    client,
    peer,
    authorityOverlap: duration(
      'How long each of the two waits lasts when a certificate authority (CA) of the client port is replaced, as a duration such as "48h". Both CAs are trusted during the waits. Members switch to new certificates after the first wait, and the old CA is removed after the second. For a CA that you supply, the first wait takes at most half of the time until the certificate in use expires. A client that does not reload the Secret <cluster>-client-tls must restart once during each wait. Must be at most 720h.',
      {
        value: "24h",
        rules: [
          {
            rule: `!${isDuration("self")} || duration(self) <= duration('720h')`,
            message: "must be at most 720h",
          },
        ],
      },
    ),
  },
);
