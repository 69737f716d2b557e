/**
 * Declares the fields of a cluster's spec for scheduling, updates, repairs, access, and monitoring. In the options of a field,
 * `value` is the default. The default `{}` makes the API server fill in the defaults of an omitted object's fields.
 */
import { boolean, choice, int32, list, object, opaque, string } from "./node.ts";
import type { ObjectNode, Rule } from "./node.ts";
import { SERVICE_FIELDS } from "./cluster-templates.ts";
import { annotations, duration, isDuration, labels, timeZone } from "./shared.ts";

const SPREAD = ["Required", "Preferred", "Ignored"];

export const scheduling: ObjectNode = object(
  "SchedulingSpec",
  "How members are spread over nodes and zones.",
  {
    hosts: choice(
      "Whether members run on different nodes. With Required, a pod stays Pending until it has a node of its own. With Preferred, members share a node if necessary. Ignored sets no rule.",
      SPREAD,
      { value: "Preferred" },
    ),
    zones: choice(
      "Whether members are spread evenly across zones. With Required, a pod stays Pending if it would make the spread uneven. With Preferred, it is scheduled anyway. Ignored sets no rule.",
      SPREAD,
      {
        value: "Preferred",
      },
    ),
  },
  { value: {} },
);

/** Returns the rule that rejects map keys that begin with one of the operator's prefixes. */
function reservedKeys(what: string, prefixes: readonly string[]): readonly Rule[] {
  const hasReservedPrefix = prefixes.map((prefix) => `key.startsWith('${prefix}')`).join(" || ");
  return [
    {
      rule: `!self.exists(key, ${hasReservedPrefix})`,
      message: `${what} that begin with ${prefixes.join(" or ")} belong to the operator: use another prefix`,
    },
  ];
}

export const podTemplate: ObjectNode = object(
  "PodTemplateSpec",
  "Settings to merge into the members' pods. They cannot change the names, ports, probes, and volumes that the operator sets.",
  {
    metadata: object("PodTemplateMetadata", "Labels and annotations to add to the members' pods.", {
      labels: {
        ...labels(
          "Labels to add to the pods. Keys must not begin with quorate.io/ or app.kubernetes.io/.",
          64,
        ),
        rules: reservedKeys("labels", ["quorate.io/", "app.kubernetes.io/"]),
      },
      annotations: {
        ...annotations("Annotations to add to the pods. Keys must not begin with quorate.io/.", 64),
        rules: reservedKeys("annotations", ["quorate.io/"]),
      },
    }),
    spec: opaque(
      "A partial PodSpec, with fields such as nodeSelector, tolerations, priorityClassName, and containers. To change the member's container, for example its resources, list a container named quorate.",
    ),
  },
);

const DAY = "(Mon|Tue|Wed|Thu|Fri|Sat|Sun)";
const TIME_OF_DAY = "([01][0-9]|2[0-3]):[0-5][0-9]";

export const update: ObjectNode = object(
  "UpdateSpec",
  "Controls when pods are restarted to apply a change. Pods restart one at a time, and the leader restarts last.",
  {
    strategy: choice(
      "How a change reaches the pods. With Automatic, the operator restarts them. With Manual, a pod gets the change when you delete it.",
      ["Automatic", "Manual"],
      { value: "Automatic" },
    ),
    windows: list(
      'Weekly time windows in which pods can be restarted to apply a change, such as "Sat 02:00-05:00". If omitted, pods can be restarted at any time.',
      string(
        'Days and a time range, such as "Sat 02:00-05:00", "Mon-Fri 22:00-24:00", or "* 03:00-04:00". If the end is earlier than the start, the window ends on the next day.',
        {
          maxLength: 32,
          pattern: {
            regex: `^(\\*|${DAY}(-${DAY})?) ${TIME_OF_DAY}-(${TIME_OF_DAY}|24:00)$`,
            says: 'must be days and a time of day, such as "Sat 02:00-05:00", "Mon-Fri 22:00-24:00" or "* 03:00-04:00"',
          },
          rules: [
            {
              // The last 11 characters are "HH:MM-HH:MM". The rule requires that the two times differ.
              rule: "!self.matches('(..:..)-(..:..)$') || self.substring(self.size() - 5) != self.substring(self.size() - 11, self.size() - 6)",
              message:
                'must not end when it begins: move the end, or leave windows away to mean "always"',
            },
          ],
        },
      ),
      // `keys: []` makes the list a set.
      { maxItems: 21, keys: [] },
    ),
    timeZone: timeZone('IANA name of the time zone of update.windows, such as "Europe/Berlin".'),
  },
  { value: {} },
);

export const repair: ObjectNode = object(
  "RepairSpec",
  "Controls which failures the operator repairs automatically.",
  {
    mode: choice(
      "Whether the operator repairs the cluster. With Automatic, it recreates unready pods, replaces broken members, and frees space after a NOSPACE alarm. With Manual, it only reports these problems.",
      ["Automatic", "Manual"],
      {
        value: "Automatic",
      },
    ),
    notReadyAfter: duration(
      'How long a member can be unready before its pod is recreated, as a duration from "30s" to "24h".',
      {
        value: "5m",
        rules: [
          {
            rule: `!${isDuration("self")} || (duration(self) >= duration('30s') && duration(self) <= duration('24h'))`,
            message: "must be from 30s to 24h: sooner, a restart would look like a loss",
          },
        ],
      },
    ),
    maxRecreates: int32(
      "How many times the operator recreates the pod of an unready member. If the member still keeps crashing after that, it is treated as having lost its data, and onDataLoss applies.",
      {
        value: 3,
        minimum: 0,
        maximum: 10,
      },
    ),
    onDataLoss: choice(
      "What to do if a member's volume is lost, empty, or damaged, and the other members have a quorum. With Replace, a new member with an empty volume joins in its place. With Manual, the operator waits for you to create a QuorateTask with replaceMember.",
      ["Replace", "Manual"],
      { value: "Replace" },
    ),
    compareMembers: choice(
      "How often the operator compares the hashes of the members' data as a routine: Daily or Never. Defaults to Daily. Each member reads its whole database for that. With either value, the operator also compares them after a member has joined, before a healthy member leaves, and when a backup has seen a difference.",
      ["Daily", "Never"],
    ),
    onQuorumLoss: choice(
      "What to do if a majority of the members is lost. The only value is Manual, which waits for you to create a QuorateTask with recoverQuorum.",
      ["Manual"],
      { value: "Manual" },
    ),
  },
  { value: {} },
);

export const disruption: ObjectNode = object(
  "DisruptionSpec",
  "Protects the cluster while nodes are drained.",
  {
    podDisruptionBudget: choice(
      "Whether the operator creates a PodDisruptionBudget that keeps evictions from breaking the quorum: Auto or Disabled. With Auto, a cluster of one member has a budget only while its PersistentVolumeClaim is being deleted.",
      ["Auto", "Disabled"],
      { value: "Auto" },
    ),
  },
  { value: {} },
);

export const clientService: ObjectNode = object(
  "ClientServiceSpec",
  "Settings for the Service <cluster>-client, which clients connect to.",
  {
    type: choice(
      "Type of the Service: ClusterIP, NodePort, or LoadBalancer.",
      ["ClusterIP", "NodePort", "LoadBalancer"],
      {
        value: "ClusterIP",
      },
    ),
    ...SERVICE_FIELDS,
    annotations: annotations("Annotations to add to the Service.", 32),
    trafficDistribution: choice(
      "Which members the Service prefers for a client. PreferSameZone and its older name PreferClose prefer members in the client's zone. PreferSameNode prefers a member on the client's node. PreferSameZone and PreferSameNode require Kubernetes 1.34. Defaults to no preference.",
      ["PreferClose", "PreferSameZone", "PreferSameNode"],
    ),
  },
  { value: {} },
);

export const monitoring: ObjectNode = object(
  "MonitoringSpec",
  "Objects to create for the Prometheus Operator, if it is installed.",
  {
    podMonitor: choice(
      "Whether to create a PodMonitor for the members. IfAvailable creates one if the PodMonitor CRD is installed, and Disabled never does.",
      ["IfAvailable", "Disabled"],
      {
        value: "IfAvailable",
      },
    ),
    rules: choice(
      "Whether to create a PrometheusRule with the cluster's alerts. IfAvailable creates one if the PrometheusRule CRD is installed, and Disabled never does.",
      ["IfAvailable", "Disabled"],
      {
        value: "IfAvailable",
      },
    ),
    labels: labels(
      "Labels to add to the PodMonitor and the PrometheusRule, so that your Prometheus selects them.",
      16,
    ),
  },
  { value: {} },
);

export const unsafe: ObjectNode = object(
  "UnsafeSpec",
  "Allows settings that are unsafe in production.",
  {
    evenReplicas: boolean(
      "If true, spec.replicas can be even. An even number adds no fault tolerance: four members tolerate one failure, as three do.",
      { value: false },
    ),
    plaintext: boolean(
      "If true, TLS is off, both for clients and between members, and spec.tls must be omitted. If you change this field on a running cluster, each pod restarts twice, one at a time.",
      { value: false },
    ),
    usersWithoutAuth: boolean(
      "If true, a QuorateUser with limited permissions gets its Secret while authentication is off, although the Secret then gives access to all keys. Set this field to hand out Secrets before you set spec.auth.",
      { value: false },
    ),
    compactBeyondRetention: boolean(
      "If true, the repair of a NOSPACE alarm can discard all history, even if server.autoCompaction has a retention other than the default.",
      { value: false },
    ),
    acceptPlaintext: boolean(
      "If true, a cluster with TLS also serves clients that connect without TLS, and therefore without a certificate. Set this field while clients migrate to or from TLS.",
      { value: false },
    ),
  },
  { value: {} },
);
