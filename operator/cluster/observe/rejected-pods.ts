/** Finds out why Kubernetes does not create a member's pod. A StatefulSet reports the reason only in its events. */
import { type KubeApi, KubeError, type KubeObject } from "../../kube/api.ts";
import { EVENT } from "../../kube/resources.ts";
import type { Pod, StatefulSet } from "../model/kube-types.ts";
import { podName } from "../model/names.ts";

interface Event extends KubeObject {
  readonly note?: string;
  /** The StatefulSet controller uses the older API for events, whose time appears under this name. */
  readonly deprecatedLastTimestamp?: string | null;
}

/** The controller's note, with the pod's name and the error. */
const CREATION = /create Pod (\S+) in StatefulSet \S+ (?:successful|failed error: (.*))/is;
/** Errors that are part of every replacement. */
const ROUTINE = /is being deleted|already exists/;

/** The error for each missing pod whose last creation has failed. */
export async function readRejectedPods(
  kube: KubeApi,
  set: StatefulSet | null,
  pods: ReadonlyMap<string, Pod>,
): Promise<ReadonlyMap<string, string>> {
  const rejected = new Map<string, string>();
  if (set === null) return rejected;
  const names = Array.from({ length: set.spec.replicas }, (_, at) =>
    podName(set.metadata.name, at),
  );
  const missing = names.filter((name) => !pods.has(name));
  if (missing.length === 0) return rejected;
  const attempts = (await eventsOf(kube, set)).map(({ note = "", deprecatedLastTimestamp: at }) => {
    const [, pod, error = ""] = CREATION.exec(note) ?? [];
    return { pod, error, at: at ?? "" };
  });
  // Sorts the newest first. Times are whole seconds, so within one second a success is assumed to have come last.
  attempts.sort((a, b) => b.at.localeCompare(a.at) || a.error.localeCompare(b.error));
  for (const name of missing) {
    const { error = "" } = attempts.find(({ pod }) => pod === name) ?? {};
    if (error !== "" && !ROUTINE.test(error)) rejected.set(name, error);
  }
  return rejected;
}

/**
 * Lists the events of the StatefulSet, or none if that fails. Events only add an explanation, so a missing permission or an
 * outage of their store must not hold up a repair.
 */
async function eventsOf(kube: KubeApi, { metadata }: StatefulSet): Promise<readonly Event[]> {
  const { namespace = "", uid = "" } = metadata;
  try {
    return (await kube.list<Event>(EVENT, { namespace, fieldSelector: `regarding.uid=${uid}` }))
      .items;
  } catch (thrown) {
    if (thrown instanceof KubeError) return [];
    throw thrown;
  }
}
