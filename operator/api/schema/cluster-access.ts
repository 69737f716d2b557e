/** Declares the fields of a cluster's spec for client access: additional Services, and which clients may connect. */
import { choice, list, object, opaque, string } from "./node.ts";
import type { ListNode } from "./node.ts";
import { SERVICE_FIELDS, addedAnnotations } from "./cluster-templates.ts";
import { dnsLabel } from "./shared.ts";

/** A list of names for the members' certificates. */
export function hostNames(doc: string): ListNode {
  const item = string("A DNS name, which may begin with *., or an IP address.", {
    minLength: 1,
    maxLength: 253,
    pattern: {
      regex: "^(\\*\\.)?[A-Za-z0-9:]([A-Za-z0-9:.-]*[A-Za-z0-9:])?$",
      says: 'must be a DNS name or an IP address, such as "kv.example.com", "*.kv.example.com" or "10.0.0.7"',
    },
  });
  return list(doc, item, { maxItems: 32, keys: [] });
}

/** Names that a listener cannot have, because the cluster's own Services end in them. */
const RESERVED_NAMES = ["client", "peers"];

export const listeners: ListNode = list(
  "Additional Services through which clients reach the members, for example from outside Kubernetes.",
  object(
    "ListenerSpec",
    "An additional Service. If memberHostName is set, each member also gets a Service of its own.",
    {
      name: dnsLabel(
        "Name of the listener. Its Service is named <cluster>-<name>. Must not be client or peers.",
        {
          required: true,
          maxLength: 15,
          rules: [
            {
              rule: `!(self in ['${RESERVED_NAMES.join("', '")}'])`,
              message: `must not be ${RESERVED_NAMES.join(" or ")}: the cluster has Services of these names`,
            },
          ],
        },
      ),
      type: choice(
        "Type of the Service: ClusterIP, NodePort, or LoadBalancer.",
        ["ClusterIP", "NodePort", "LoadBalancer"],
        {
          value: "LoadBalancer",
        },
      ),
      hostNames: hostNames(
        "DNS names and IP addresses by which clients reach this Service. They are added to the members' certificate.",
      ),
      memberHostName: string(
        'Pattern for the host name of each member, such as "kv-{ordinal}.example.com", for clients that connect to individual members. {ordinal} is replaced with the number of the pod. If set, each member gets a Service named <cluster>-<name>-<ordinal>.',
        {
          maxLength: 200,
          pattern: {
            regex: "^[a-z0-9.-]*\\{ordinal\\}[a-z0-9.-]*$",
            says: 'must be a DNS name with {ordinal}, such as "kv-{ordinal}.example.com"',
          },
        },
      ),
      gateways: list(
        "Gateways through which clients reach the members. The operator attaches one TLSRoute for hostNames to them, and one for each member that has its own host name. Each Gateway needs a TLS listener in Passthrough mode that allows routes from the cluster's namespace. Requires Gateway API 1.5 or later, and a DNS name in hostNames.",
        opaque(
          "A Gateway API ParentReference, with fields such as name, namespace, and sectionName.",
        ),
        { maxItems: 8 },
      ),
      annotations: addedAnnotations(
        "Annotations to add to the listener's Services. In a value, {ordinal} is replaced with the number of the member's pod, and {host} with the member's host name.",
      ),
      ...SERVICE_FIELDS,
    },
    {
      rules: [
        {
          rule: "!has(self.gateways) || self.gateways.size() == 0 || (has(self.hostNames) && self.hostNames.size() > 0)",
          message: "gateways choose the members by name: set hostNames too",
          fieldPath: ".hostNames",
        },
      ],
    },
  ),
  { maxItems: 8, keys: ["name"] },
);

export const allowedClients: ListNode = list(
  "Pods, namespaces, and networks that can reach the client port. If omitted, any client can. Members, the operator, and backup Jobs are always allowed. Requires networkPolicy to be Enabled.",
  opaque("A NetworkPolicyPeer, with a podSelector, a namespaceSelector, or an ipBlock."),
  { maxItems: 32 },
);
