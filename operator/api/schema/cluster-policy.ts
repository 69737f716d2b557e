/** Fields of a cluster's spec for scheduling, updates, repairs, access and monitoring. */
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
      "Members run on different nodes. Required: a member without a node of its own does not start.",
      SPREAD,
      { value: "Preferred" },
    ),
    zones: choice("Members are spread evenly over zones.", SPREAD, { value: "Preferred" }),
  },
  { value: {} },
);

function reservedKeys(what: string, prefixes: readonly string[]): readonly Rule[] {
  const owned = prefixes.map((prefix) => `key.startsWith('${prefix}')`).join(" || ");
  return [
    {
      rule: `!self.exists(key, ${owned})`,
      message: `${what} that begin with ${prefixes.join(" or ")} belong to the operator: use another prefix`,
    },
  ];
}

export const podTemplate: ObjectNode = object(
  "PodTemplateSpec",
  "Merged into the pods of the members. It cannot change the operator's names, ports, probes and volumes.",
  {
    metadata: object("PodTemplateMetadata", "Labels and annotations to add.", {
      labels: {
        ...labels("Labels to add.", 64),
        rules: reservedKeys("labels", ["quorate.io/", "app.kubernetes.io/"]),
      },
      annotations: {
        ...annotations("Annotations to add.", 64),
        rules: reservedKeys("annotations", ["quorate.io/"]),
      },
    }),
    spec: opaque(
      "A partial PodSpec as Kubernetes defines it: resources, nodeSelector, tolerations, priorityClassName, sidecars and " +
        "so on. The member's container is named quorate.",
    ),
  },
);

const DAY = "(Mon|Tue|Wed|Thu|Fri|Sat|Sun)";
const CLOCK = "([01][0-9]|2[0-3]):[0-5][0-9]";

export const update: ObjectNode = object(
  "UpdateSpec",
  "When pods restart for a change: one at a time, the leader last.",
  {
    strategy: choice(
      "Manual: the operator restarts no pod for a change. A pod that you delete starts with the change.",
      ["Automatic", "Manual"],
      { value: "Automatic" },
    ),
    windows: list(
      "When pods may restart for a change; none: always.",
      string(
        'Days and a time of day: "Sat 02:00-05:00", "Mon-Fri 22:00-24:00", "* 03:00-04:00". A window that ends before it begins ' +
          "ends on the next day.",
        {
          maxLength: 32,
          pattern: {
            regex: `^(\\*|${DAY}(-${DAY})?) ${CLOCK}-(${CLOCK}|24:00)$`,
            says: 'must be days and a time of day, such as "Sat 02:00-05:00", "Mon-Fri 22:00-24:00" or "* 03:00-04:00"',
          },
          rules: [
            {
              rule: "!self.matches('(..:..)-(..:..)$') || self.substring(self.size() - 5) != self.substring(self.size() - 11, self.size() - 6)",
              message:
                'must not end when it begins: move the end, or leave windows away to mean "always"',
            },
          ],
        },
      ),
      { maxItems: 21, keys: [] },
    ),
    timeZone: timeZone("IANA name of the time zone of the windows."),
  },
  { value: {} },
);

export const repair: ObjectNode = object(
  "RepairSpec",
  "What the operator repairs by itself.",
  {
    mode: choice(
      "Manual: the operator reports problems and repairs nothing.",
      ["Automatic", "Manual"],
      {
        value: "Automatic",
      },
    ),
    notReadyAfter: duration(
      "How long a member may be unready before its pod is recreated: from 30s to 24h.",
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
      "How often the pod of an unready member is recreated before the member is replaced.",
      {
        value: 3,
        minimum: 0,
        maximum: 10,
      },
    ),
    onDataLoss: choice(
      "For a member with a lost, empty or damaged disk, while the others are a quorum. Replace: an empty member joins in its place.",
      ["Replace", "Manual"],
      { value: "Replace" },
    ),
    onQuorumLoss: choice(
      "If a majority is lost, the operator does nothing until you create a QuorateTask recoverQuorum.",
      ["Manual"],
      { value: "Manual" },
    ),
  },
  { value: {} },
);

export const disruption: ObjectNode = object(
  "DisruptionSpec",
  "Protection while nodes are drained.",
  {
    podDisruptionBudget: choice(
      "Auto: a PodDisruptionBudget keeps a quorum of the voters. A single member has one only while its claim is being deleted.",
      ["Auto", "Disabled"],
      { value: "Auto" },
    ),
  },
  { value: {} },
);

export const clientService: ObjectNode = object(
  "ClientServiceSpec",
  "The Service <name>-client.",
  {
    type: choice("Type of the Service.", ["ClusterIP", "NodePort", "LoadBalancer"], {
      value: "ClusterIP",
    }),
    ...SERVICE_FIELDS,
    annotations: annotations("Annotations to add.", 32),
    trafficDistribution: choice(
      "Which members the Service prefers. PreferSameZone and PreferSameNode require Kubernetes 1.34. Defaults to no preference.",
      ["PreferClose", "PreferSameZone", "PreferSameNode"],
    ),
  },
  { value: {} },
);

export const monitoring: ObjectNode = object(
  "MonitoringSpec",
  "Objects for the Prometheus operator, if it is installed.",
  {
    podMonitor: choice("A PodMonitor for the members.", ["IfAvailable", "Disabled"], {
      value: "IfAvailable",
    }),
    rules: choice("A PrometheusRule with the alerts.", ["IfAvailable", "Disabled"], {
      value: "IfAvailable",
    }),
    labels: labels("Labels by which your Prometheus selects both.", 16),
  },
  { value: {} },
);

export const unsafe: ObjectNode = object(
  "UnsafeSpec",
  "Settings that are rejected unless you name them here.",
  {
    evenReplicas: boolean(
      "Allows an even number of replicas, which survives no more failures than one member fewer.",
      { value: false },
    ),
    plaintext: boolean(
      "No TLS for clients or between members. It can change while the cluster runs: pods restart twice, one at a time.",
      { value: false },
    ),
    acceptPlaintext: boolean(
      "Clients without TLS are served too, and need no certificate. For the time in which clients move to TLS or away from it.",
      { value: false },
    ),
  },
  { value: {} },
);
