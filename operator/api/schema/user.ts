/** Spec and status of QuorateUser. */
import { choice, list, object, string, time } from "./node.ts";
import type { ObjectNode, StringNode } from "./node.ts";
import {
  conditions,
  dnsSubdomain,
  exactlyOne,
  localReference,
  observedGeneration,
  unchanged,
} from "./shared.ts";

const KEY_LENGTH_MAX = 1024;

function key(doc: string, options: { readonly required?: true } = {}): StringNode {
  return string(doc, { minLength: 1, maxLength: KEY_LENGTH_MAX, ...options });
}

const permission: ObjectNode = object(
  "UserPermission",
  "Access to a key, a prefix, or a range. Set exactly one of key, prefix, and range.",
  {
    key: key("A single etcd key that the user can access."),
    prefix: string(
      "Grants access to all keys that begin with this prefix. An empty prefix matches every key.",
      {
        maxLength: KEY_LENGTH_MAX,
      },
    ),
    range: object(
      "UserKeyRange",
      "Grants access to a range of keys, which includes `from` and excludes `end`.",
      {
        from: key("The first key in the range.", { required: true }),
        end: key("The end of the range. This key is not included.", { required: true }),
      },
    ),
    access: choice(
      "What the user can do with the keys. Read allows gets and watches, Write allows puts and deletes, and ReadWrite allows both.",
      ["Read", "Write", "ReadWrite"],
      {
        value: "ReadWrite",
      },
    ),
  },
  {
    rules: [
      {
        rule: exactlyOne(["key", "prefix", "range"]),
        message: "exactly one of key, prefix and range must be set: use one item for each of them",
      },
    ],
  },
);

export const USER_SPEC: ObjectNode = object(
  "QuorateUserSpec",
  "The user and its permissions.",
  {
    clusterRef: localReference("The QuorateCluster that the user belongs to. Cannot be updated.", {
      required: true,
    }),
    userName: string(
      "Name of the etcd user. Must not be root, and cannot be updated. Defaults to the name of this object.",
      {
        minLength: 1,
        maxLength: 64,
        pattern: {
          regex: "^[A-Za-z0-9]([A-Za-z0-9._@/-]*[A-Za-z0-9])?$",
          says: 'must consist of letters, digits, dots, slashes, underscores, hyphens and at signs, such as "team-a@example.com"',
        },
        rules: [
          {
            rule: "self != 'root'",
            message:
              "userName must not be root: the operator manages it, and spec.auth of the QuorateCluster sets its password",
          },
        ],
      },
    ),
    permissions: list(
      "The keys that the user can access. The operator creates an etcd role with these permissions, and grants it to the user.",
      permission,
      { value: [], maxItems: 64 },
    ),
    roles: list(
      "Additional etcd roles to grant to the user, such as root. The operator does not create these roles.",
      string("Name of an etcd role.", { minLength: 1, maxLength: 253 }),
      { value: [], maxItems: 32, keys: [] },
    ),
    credential: choice(
      "How the user logs in. With Certificate, a client certificate identifies the user, which requires the cluster's tls.client.mode to be Mutual. With Password, the user sends its name and password.",
      ["Certificate", "Password"],
      { value: "Certificate" },
    ),
    passwordSecretRef: localReference(
      "A Secret with the user's password in the key password. If omitted, the operator generates a password. Valid only if credential is Password.",
    ),
    secretName: dnsSubdomain(
      "Name of the Secret that the operator creates for applications. It has the keys endpoints and username, plus ca.crt, tls.crt, and tls.key with TLS, and password if the user has one. Defaults to the name of this object.",
    ),
    deletionPolicy: choice(
      "What happens to the etcd user when this QuorateUser is deleted. Delete removes the user and the role that the operator created for it, and revokes its certificates. Retain keeps all of them, so the user can still log in.",
      ["Delete", "Retain"],
      { value: "Delete" },
    ),
  },
  {
    required: true,
    rules: [
      {
        rule: `self.clusterRef == oldSelf.clusterRef && ${unchanged("userName")}`,
        message:
          "clusterRef and userName cannot be changed: create another QuorateUser, and delete this one",
      },
      {
        rule: "!has(self.passwordSecretRef) || self.credential == 'Password'",
        message:
          "passwordSecretRef is for credential Password: set that, or remove passwordSecretRef",
        fieldPath: ".passwordSecretRef",
      },
      {
        rule: "!has(self.passwordSecretRef) || !has(self.secretName) || self.passwordSecretRef.name != self.secretName",
        message:
          "secretName is a Secret that the operator writes, and passwordSecretRef one that you write: they need different names",
        fieldPath: ".secretName",
      },
    ],
  },
);

export const USER_STATUS: ObjectNode = object("QuorateUserStatus", "The state of the user.", {
  observedGeneration: observedGeneration(),
  userName: string("Name of the etcd user.", { maxLength: 253 }),
  secretName: string("Name of the Secret that an application uses to log in.", { maxLength: 253 }),
  credentialID: string(
    "An opaque ID of the credential that the user currently has in the cluster. The operator uses it to detect that a password must be updated.",
    { maxLength: 253 },
  ),
  certificateExpires: time(
    "When the user's certificate expires. The operator renews the certificate before then.",
  ),
  revocation: object(
    "UserRevocation",
    "The revocation that the annotation quorate.io/revoke-credentials asks for. It is complete when the user is Ready.",
    {
      request: string("A digest of the annotation's value.", { maxLength: 64, required: true }),
      time: time("When the user got its new credentials.", { required: true }),
    },
  ),
  message: string("Why the user is not ready.", { maxLength: 32768 }),
  conditions: conditions("Conditions of the user: Ready, Reconciling, and Stalled."),
});
