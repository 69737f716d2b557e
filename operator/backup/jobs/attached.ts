/**
 * Declares `Attached`: the flags, volumes, and variables that a Job needs for one purpose, such as reading a bucket or logging in
 * to the members. `buildPod` in job.ts combines several of them into one pod. Pure.
 */
import type { Mount, Volume } from "../objects.ts";

interface Variable {
  readonly name: string;
  readonly valueFrom?: {
    readonly secretKeyRef?: {
      readonly name: string;
      readonly key: string;
      readonly optional?: boolean;
    };
  };
  readonly [other: string]: unknown;
}

/** The flags, volumes, and variables that a pod needs for one purpose, such as reading a bucket. */
export interface Attached {
  readonly args: readonly string[];
  readonly volumes: readonly Volume[];
  readonly mounts: readonly Mount[];
  readonly env: readonly Variable[];
  /** ServiceAccount of the pod; null: the default one, without a token. */
  readonly serviceAccountName: string | null;
  /** Labels for the pod. */
  readonly labels: Readonly<Record<string, string>>;
}

/** Adds nothing to the pod. Other values spread it, and set only the fields that they need. */
export const NOTHING: Attached = {
  args: [],
  volumes: [],
  mounts: [],
  env: [],
  serviceAccountName: null,
  labels: {},
};

/** Mounts a Secret as the volume `name`. `arg` is the flag that tells the Job's program where the mounted file is. */
export function attachSecret(
  name: string,
  secretName: string,
  mountPath: string,
  arg: string,
): Attached {
  return {
    ...NOTHING,
    args: [arg],
    volumes: [{ name, secret: { secretName, defaultMode: 0o440 } }],
    mounts: [{ name, mountPath, readOnly: true }],
  };
}
