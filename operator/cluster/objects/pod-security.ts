/**
 * Chooses the user and group IDs of members and Jobs. OpenShift assigns the IDs from a range of the namespace, and rejects pods
 * with other IDs. Elsewhere, the pods use the IDs of the image, so that Kubernetes can give a volume to the group.
 */
import type { V1PodSecurityContext } from "@kubernetes/client-node";
import type { KubeApi } from "../../kube/api.ts";
import { SECURITY_CONTEXT_CONSTRAINTS } from "../../kube/resources.ts";
import type { StatefulSet } from "../model/kube-types.ts";
import { USER_ID } from "./layout.ts";

/**
 * Returns a security context that meets the Pod Security profile `restricted`, and OpenShift's `restricted-v2`. If `assignsIds`
 * is true, the context leaves the IDs for OpenShift to assign.
 */
export function podSecurity(assignsIds: boolean): V1PodSecurityContext {
  const ids: Readonly<V1PodSecurityContext> = {
    runAsUser: USER_ID,
    runAsGroup: USER_ID,
    fsGroup: USER_ID,
  };
  return {
    runAsNonRoot: true,
    ...(assignsIds ? {} : ids),
    fsGroupChangePolicy: "OnRootMismatch",
    seccompProfile: { type: "RuntimeDefault" },
  };
}

interface Template {
  readonly spec?: {
    readonly securityContext?: { readonly runAsUser?: number; readonly fsGroup?: number };
  };
}

/**
 * Whether the existing members run with the IDs of the image. If they do so on OpenShift, an administrator has allowed it. Their
 * disks then belong to these IDs.
 */
export function hasImageIds(statefulSet: StatefulSet | null): boolean {
  const template: Template | undefined = statefulSet?.spec.template;
  const { runAsUser, fsGroup } = template?.spec?.securityContext ?? {};
  return runAsUser === USER_ID || fsGroup === USER_ID;
}

/** Whether OpenShift assigns the IDs of a Job for this cluster. OpenShift is recognized by its SecurityContextConstraints. */
export async function assignsJobIds(
  kube: KubeApi,
  statefulSet: StatefulSet | null,
): Promise<boolean> {
  return !hasImageIds(statefulSet) && (await kube.serves(SECURITY_CONTEXT_CONSTRAINTS));
}
