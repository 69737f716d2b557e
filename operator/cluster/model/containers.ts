/** Finds a container in a pod, in a pod template, or in a user's overlay of one. */

/** An overlay has no schema, so its image can have any type. */
interface NamedContainer {
  readonly name?: unknown;
  readonly image?: unknown;
  readonly imagePullPolicy?: unknown;
  readonly env?: unknown;
  readonly args?: readonly string[];
}

export function findContainer(pod: object | undefined, name: string): NamedContainer | undefined {
  const { spec } = (pod ?? {}) as { readonly spec?: { readonly containers?: unknown } };
  const containers: readonly NamedContainer[] = Array.isArray(spec?.containers)
    ? spec.containers
    : [];
  return containers.find((container) => container.name === name);
}
