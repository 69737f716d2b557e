/**
 * Merges `spec.podTemplate`, `spec.jobTemplate` and the specs of Services into what the operator builds. The user's fields win,
 * except those that the operator depends on, which are protected. Throughout this file, `own` is what the operator has built, and
 * `given` is what the user has written.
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
/** The keys of the labels and annotations that a template cannot set. */
const PROTECTED_METADATA_KEY =
  /^(quorate\.io\/|app\.kubernetes\.io\/(name|instance|managed-by|component)$)/;

type Entries = Readonly<Record<string, string>>;

export function overlayMetadata(
  own: { readonly labels: Entries; readonly annotations: Entries },
  template: PodTemplateSpec | JobTemplateSpec | undefined,
): { labels: Record<string, string>; annotations: Record<string, string> } {
  const given = template?.metadata;
  return {
    labels: { ...withoutProtectedKeys(given?.labels), ...own.labels },
    annotations: { ...withoutProtectedKeys(given?.annotations), ...own.annotations },
  };
}

function withoutProtectedKeys(entries: Entries | undefined): Entries {
  return Object.fromEntries(
    Object.entries(entries ?? {}).filter(
      ([key]) => !PROTECTED_METADATA_KEY.test(key) && key !== CLUSTER_LABEL,
    ),
  );
}

/**
 * Merges a template into the spec of a pod. The template may add volumes and containers. It cannot change the fields in
 * `PROTECTED_SPEC`, the operator's volumes, or the protected parts of `container`.
 */
export function overlaySpec(
  own: Fields,
  template: PodTemplateSpec | JobTemplateSpec | undefined,
  container: OwnContainer = MEMBER,
): Fields {
  const given: Fields = template?.spec ?? {};
  const allowed: Record<string, unknown> = Object.fromEntries(
    Object.entries(given).filter(([key]) => !PROTECTED_SPEC.includes(key)),
  );
  const ownVolumes = new Set([...valuesIn(own["volumes"], "name"), ...container.volumes]);
  if (allowed["volumes"] !== undefined)
    allowed["volumes"] = listOf(allowed["volumes"]).filter(({ name }) => !ownVolumes.has(name));
  if (allowed["containers"] !== undefined)
    allowed["containers"] = listOf(allowed["containers"]).map((each) =>
      withoutProtectedFields(each, own, container),
    );
  return merge(own, allowed);
}

/**
 * If `given` is the user's version of the operator's container, removes its protected fields, and the mounts and variables that
 * the operator sets itself. Returns any other container unchanged.
 */
function withoutProtectedFields(
  given: Fields,
  ownSpec: Fields,
  { name, fields }: OwnContainer,
): Fields {
  if (given["name"] !== name) return given;
  const ownContainer = listOf(ownSpec["containers"]).find((each) => each["name"] === name) ?? {};
  const ownMounts = valuesIn(ownContainer["volumeMounts"], "mountPath");
  const ownEnv = valuesIn(ownContainer["env"], "name");
  const allowed = Object.entries(given).filter(([key]) => !fields.includes(key));
  return {
    name,
    ...Object.fromEntries(
      allowed.map(([key, value]) => {
        if (key === "volumeMounts")
          return [key, listOf(value).filter(({ mountPath }) => !ownMounts.has(mountPath))];
        if (key === "env") return [key, listOf(value).filter((each) => !ownEnv.has(each["name"]))];
        return [key, value];
      }),
    ),
  };
}

/** Merges the user's spec of a Service into the operator's. The fields in `protectedFields` cannot be changed. */
export function overlayService(
  own: Fields,
  given: Fields | undefined,
  protectedFields: readonly string[],
): Fields {
  const allowed = Object.entries(given ?? {}).filter(([key]) => !protectedFields.includes(key));
  const ownPortNames = valuesIn(own["ports"], "name");
  return merge(
    own,
    Object.fromEntries(
      allowed.map(([key, value]) => [
        key,
        key === "ports" ? listOf(value).map((port) => withoutTarget(port, ownPortNames)) : value,
      ]),
    ),
  );
}

/** Removes `targetPort` if the port is one of the operator's. A user may change the number of such a port, but not its target. */
function withoutTarget(port: Fields, ownPortNames: ReadonlySet<unknown>): Fields {
  const { targetPort: _, ...rest } = port;
  return ownPortNames.has(port["name"]) ? rest : port;
}

export function listOf(value: unknown): readonly Fields[] {
  return Array.isArray(value) ? (value as readonly Fields[]) : [];
}

/** Returns the value that each entry of the list has under `key`, such as the names of all volumes. */
function valuesIn(list: unknown, key: string): ReadonlySet<unknown> {
  return new Set(listOf(list).map((entry) => entry[key]));
}

function isFields(value: unknown): value is Fields {
  return value !== null && typeof value === "object" && !Array.isArray(value);
}

/**
 * Merges objects field by field, and the lists in `LIST_KEYS` entry by entry. A given null deletes the operator's field, and any
 * other value replaces it.
 */
function merge(own: Fields, given: Fields): Fields {
  const merged: Record<string, unknown> = { ...own };
  for (const [key, value] of Object.entries(given)) {
    const ownValue = merged[key];
    const listKey = LIST_KEYS[key];
    if (Array.isArray(value) && Array.isArray(ownValue) && listKey !== undefined)
      merged[key] = mergeLists(ownValue, value, listKey);
    else if (isFields(value) && isFields(ownValue)) merged[key] = merge(ownValue, value);
    else if (value === null) delete merged[key];
    else merged[key] = value;
  }
  return merged;
}

function mergeLists(own: readonly Fields[], given: readonly Fields[], key: string): Fields[] {
  const merged = own.map((entry) => {
    const override = given.find((other) => other[key] === entry[key]);
    return override === undefined ? entry : merge(entry, override);
  });
  const ownKeys = valuesIn(own, key);
  return [...merged, ...given.filter((entry) => !ownKeys.has(entry[key]))];
}
