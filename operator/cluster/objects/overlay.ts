/**
 * Merges `spec.podTemplate`, `spec.jobTemplate` and the specs of Services into what the operator builds. The user's fields win,
 * except those that the operator depends on.
 */
import type { JobTemplateSpec, PodTemplateSpec } from "../../api/gen/types.ts";
import { CLUSTER_LABEL, CONTAINER } from "../model/names.ts";

export type Fields = Readonly<Record<string, unknown>>;

/** The key that identifies the entries of a list. Other lists are replaced as a whole. */
const LIST_KEYS: Readonly<Record<string, string>> = {
  containers: "name",
  initContainers: "name",
  volumes: "name",
  env: "name",
  volumeMounts: "mountPath",
  imagePullSecrets: "name",
  hostAliases: "ip",
  ports: "name",
};

/** The fields of the pod's spec that a template cannot change. */
const PROTECTED_SPEC: readonly string[] = ["hostname", "subdomain", "restartPolicy", "nodeName"];

/** The container in which the operator's own program runs, and its fields that a template cannot change. */
export interface OwnContainer {
  readonly name: string;
  readonly fields: readonly string[];
  /** Volumes that another controller adds. They are not in the operator's template, but are protected like those that are. */
  readonly volumes: readonly string[];
}

const MEMBER: OwnContainer = {
  name: CONTAINER,
  fields: [
    "name",
    "command",
    "args",
    "ports",
    "startupProbe",
    "livenessProbe",
    "readinessProbe",
    "lifecycle",
    "stdin",
    "tty",
  ],
  // The StatefulSet controller adds it for the claim.
  volumes: ["data"],
};
const PROTECTED_PREFIX =
  /^(quorate\.io\/|app\.kubernetes\.io\/(name|instance|managed-by|component)$)/;

type Entries = Readonly<Record<string, string>>;

export function overlayMetadata(
  own: { readonly labels: Entries; readonly annotations: Entries },
  template: PodTemplateSpec | JobTemplateSpec | undefined,
): { labels: Record<string, string>; annotations: Record<string, string> } {
  const given = template?.metadata;
  return {
    labels: { ...unprotected(given?.labels), ...own.labels },
    annotations: { ...unprotected(given?.annotations), ...own.annotations },
  };
}

function unprotected(entries: Entries | undefined): Entries {
  return Object.fromEntries(
    Object.entries(entries ?? {}).filter(
      ([key]) => !PROTECTED_PREFIX.test(key) && key !== CLUSTER_LABEL,
    ),
  );
}

export function overlaySpec(
  own: Fields,
  template: PodTemplateSpec | JobTemplateSpec | undefined,
  container: OwnContainer = MEMBER,
): Fields {
  const given: Fields = template?.spec ?? {};
  const allowed = Object.fromEntries(
    Object.entries(given).filter(([key]) => !PROTECTED_SPEC.includes(key)),
  );
  const volumes = new Set([...named(own["volumes"], "name"), ...container.volumes]);
  return merge(own, {
    ...allowed,
    ...(allowed["volumes"] === undefined
      ? {}
      : { volumes: listOf(allowed["volumes"]).filter(({ name }) => !volumes.has(name)) }),
    ...(allowed["containers"] === undefined
      ? {}
      : {
          containers: listOf(allowed["containers"]).map((each) =>
            withoutProtectedFields(each, own, container),
          ),
        }),
  });
}

/** The user's version of the operator's container, without protected fields. */
function withoutProtectedFields(
  container: Fields,
  own: Fields,
  { name, fields }: OwnContainer,
): Fields {
  if (container["name"] !== name) return container;
  const mine = listOf(own["containers"]).find((each) => each["name"] === name) ?? {};
  const mounts = named(mine["volumeMounts"], "mountPath");
  const env = named(mine["env"], "name");
  const allowed = Object.entries(container).filter(([key]) => !fields.includes(key));
  return {
    name,
    ...Object.fromEntries(
      allowed.map(([key, value]) => {
        if (key === "volumeMounts")
          return [key, listOf(value).filter(({ mountPath }) => !mounts.has(mountPath))];
        if (key === "env") return [key, listOf(value).filter((each) => !env.has(each["name"]))];
        return [key, value];
      }),
    ),
  };
}

/** Merges the user's spec of a Service into the operator's. The fields in `kept` cannot be changed. */
export function overlayService(
  own: Fields,
  given: Fields | undefined,
  kept: readonly string[],
): Fields {
  const allowed = Object.entries(given ?? {}).filter(([key]) => !kept.includes(key));
  const mine = named(own["ports"], "name");
  return merge(
    own,
    Object.fromEntries(
      allowed.map(([key, value]) => [
        key,
        key === "ports" ? listOf(value).map((port) => withoutTarget(port, mine)) : value,
      ]),
    ),
  );
}

/** Removes `targetPort` if the port is one of the operator's. A user may change the number of such a port, but not its target. */
function withoutTarget(port: Fields, own: ReadonlySet<unknown>): Fields {
  const { targetPort: _, ...rest } = port;
  return own.has(port["name"]) ? rest : port;
}

export function listOf(value: unknown): readonly Fields[] {
  return Array.isArray(value) ? (value as readonly Fields[]) : [];
}

function named(list: unknown, key: string): ReadonlySet<unknown> {
  return new Set(listOf(list).map((entry) => entry[key]));
}

function isFields(value: unknown): value is Fields {
  return value !== null && typeof value === "object" && !Array.isArray(value);
}

function merge(own: Fields, given: Fields): Fields {
  const merged: Record<string, unknown> = { ...own };
  for (const [key, value] of Object.entries(given)) {
    const held = merged[key];
    const listKey = LIST_KEYS[key];
    if (Array.isArray(value) && Array.isArray(held) && listKey !== undefined)
      merged[key] = mergeLists(held, value, listKey);
    else if (isFields(value) && isFields(held)) merged[key] = merge(held, value);
    else if (value === null) delete merged[key];
    else merged[key] = value;
  }
  return merged;
}

function mergeLists(own: readonly Fields[], given: readonly Fields[], key: string): Fields[] {
  const merged = own.map((entry) => {
    const over = given.find((other) => other[key] === entry[key]);
    return over === undefined ? entry : merge(entry, over);
  });
  const known = named(own, key);
  return [...merged, ...given.filter((entry) => !known.has(entry[key]))];
}
