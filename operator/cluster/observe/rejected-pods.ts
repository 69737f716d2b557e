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

/** The note of an event about an attempt to create a pod. Captures the pod's name, and the error if the attempt failed. */
const CREATION_NOTE = /create Pod (\S+) in StatefulSet \S+ (?:successful|failed error: (.*))/is;
/** Errors that occur in the normal course of replacing a member, and are not reported. */
const ROUTINE_ERROR = /is being deleted|already exists/;

/** Returns the error, by pod name, for each missing pod that the StatefulSet controller failed to create in its last attempt. */
export async function readRejectedPods(
  kube: KubeApi,
  set: StatefulSet | null,
  pods: ReadonlyMap<string, Pod>,
): Promise<ReadonlyMap<string, string>> {
  const rejected = new Map<string, string>();
  if (set === null) return rejected;
  const names = Array.from({ length: set.spec.replicas }, (_, ordinal) =>
    podName(set.metadata.name, ordinal),
  );
  const missing = names.filter((name) => !pods.has(name));
  if (missing.length === 0) return rejected;
  const events = await eventsOf(kube, set);
  const attempts = events.map(({ note = "", deprecatedLastTimestamp }) => {
    const [, pod, error = ""] = CREATION_NOTE.exec(note) ?? [];
    return { pod, error, time: deprecatedLastTimestamp ?? "" };
  });
  // Sorts the newest first. Times are whole seconds. Within one second, a success is assumed to be the newest attempt, and its
  // empty `error` sorts first.
  attempts.sort((a, b) => b.time.localeCompare(a.time) || a.error.localeCompare(b.error));
  for (const name of missing) {
    const { error = "" } = attempts.find(({ pod }) => pod === name) ?? {};
    if (error !== "" && !ROUTINE_ERROR.test(error)) rejected.set(name, error);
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
