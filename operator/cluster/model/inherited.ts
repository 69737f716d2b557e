/**
 * Labels and annotations that the spec gives to the objects of a cluster. Each object also gets an annotation that lists the keys
 * that it has inherited. When a key is later removed from the spec, that list tells it apart from keys that others have added.
 * Pure.
 */
import type { AddedMetadata } from "../../api/gen/types.ts";
import type { ObjectMeta } from "../../kube/api.ts";
import { INHERITED_ANNOTATION } from "./names.ts";

type Entries = Readonly<Record<string, string>>;

export interface Inherited {
  readonly labels: Entries;
  readonly annotations: Entries;
}

/**
 * Merges the labels and annotations of the sources, and adds an annotation that lists their keys. Later sources override earlier
 * ones.
 */
export function inheritedFrom(...sources: readonly (AddedMetadata | undefined)[]): Inherited {
  const labels: Entries = Object.assign({}, ...sources.map((source) => source?.labels));
  const annotations: Entries = Object.assign({}, ...sources.map((source) => source?.annotations));
  const keys = { labels: Object.keys(labels), annotations: Object.keys(annotations) };
  if (keys.labels.length + keys.annotations.length === 0) return { labels, annotations };
  return {
    labels,
    annotations: { ...annotations, [INHERITED_ANNOTATION]: JSON.stringify(keys) },
  };
}

/** For a merge patch: null removes a key. */
export interface MetadataChange {
  readonly labels: Readonly<Record<string, string | null>>;
  readonly annotations: Readonly<Record<string, string | null>>;
}

/**
 * Returns the change that adds what an existing object lacks, and removes what it has from an earlier spec. Returns null if no
 * change is needed.
 */
export function inheritanceChange(
  { labels = {}, annotations = {} }: ObjectMeta,
  wanted: Inherited,
): MetadataChange | null {
  const earlierKeys = parseInheritedKeys(annotations[INHERITED_ANNOTATION]);
  const change = {
    labels: patchEntries(labels, wanted.labels, earlierKeys.labels),
    annotations: patchEntries(annotations, wanted.annotations, earlierKeys.annotations),
  };
  const count = Object.keys(change.labels).length + Object.keys(change.annotations).length;
  return count === 0 ? null : change;
}

function patchEntries(
  current: Entries,
  wanted: Entries,
  earlierKeys: readonly string[],
): Readonly<Record<string, string | null>> {
  const obsolete = earlierKeys.filter((key) => key in current && !(key in wanted));
  return Object.fromEntries([
    ...obsolete.map((key) => [key, null]),
    ...Object.entries(wanted).filter(([key, value]) => current[key] !== value),
  ]) as Record<string, string | null>;
}

interface InheritedKeys {
  readonly labels: readonly string[];
  readonly annotations: readonly string[];
}

/**
 * Parses the annotation that lists the inherited keys, which users may have edited. The result includes the annotation's own key,
 * so that it is removed along with the last inherited key.
 */
function parseInheritedKeys(text: string | undefined): InheritedKeys {
  const ownKey = [INHERITED_ANNOTATION];
  if (text === undefined) return { labels: [], annotations: [] };
  try {
    const { labels, annotations } = JSON.parse(text) as Partial<InheritedKeys>;
    return { labels: [...(labels ?? [])], annotations: [...(annotations ?? []), ...ownKey] };
  } catch {
    return { labels: [], annotations: ownKey };
  }
}
