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
  "Access to a key, a prefix, or a range. Set exactly one of them.",
  {
    key: key("A single key."),
    prefix: string("All keys that begin with this prefix. An empty prefix matches every key.", {
      maxLength: KEY_LENGTH_MAX,
    }),
    range: object("UserKeyRange", "A range of keys, which includes `from` and excludes `end`.", {
      from: key("The first key.", { required: true }),
      end: key("The first key after the range.", { required: true }),
    }),
    access: choice("What the user can do with these keys.", ["Read", "Write", "ReadWrite"], {
      value: "ReadWrite",
    }),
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
    clusterRef: localReference("The QuorateCluster that the user belongs to.", { required: true }),
    userName: string("Name of the user in the cluster. Defaults to the name of this object.", {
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
    }),
    permissions: list(
      "The keys that the user can access. The operator creates a role for these permissions.",
      permission,
      { value: [], maxItems: 64 },
    ),
    roles: list(
      "Additional roles to grant to the user. You must create these roles yourself.",
      string("Name of a role.", { minLength: 1, maxLength: 253 }),
      { value: [], maxItems: 32, keys: [] },
    ),
    credential: choice(
      "How the user logs in. Certificate requires the cluster's tls.client.mode to be Mutual.",
      ["Certificate", "Password"],
      { value: "Certificate" },
    ),
    passwordSecretRef: localReference(
      "A Secret with the user's password in the key password. If omitted, the operator generates a password. Valid only if credential is Password.",
    ),
    secretName: dnsSubdomain(
      "Name of the Secret in which the operator provides the credentials to applications. Defaults to the name of this object.",
    ),
    deletionPolicy: choice(
      "What happens to the user in the cluster when this object is deleted.",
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
  userName: string("Name of the user in the cluster.", { maxLength: 253 }),
  secretName: string("Name of the Secret that an application uses to log in.", { maxLength: 253 }),
  credentialID: string(
    "Identifies the credential that is currently set in the cluster. The operator uses this value to detect that the credential has changed.",
    { maxLength: 253 },
  ),
  certificateExpires: time(
    "When the user's certificate expires. The operator renews the certificate before then.",
  ),
  message: string("Why the user is not ready.", { maxLength: 32768 }),
  conditions: conditions("Conditions of the user: Ready, Reconciling, and Stalled."),
});
