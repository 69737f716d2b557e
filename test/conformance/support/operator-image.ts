import type { V1PodTemplateSpec } from "@kubernetes/client-node";

/** Returns OPERATOR_IMAGE as the kubelet resolves it. `$(NAME)` can refer only to an earlier variable. */
export function operatorImageOf({ metadata, spec }: V1PodTemplateSpec): string | undefined {
  const values = new Map<string, string | undefined>();
  for (const { name, value, valueFrom } of spec?.containers[0]?.env ?? []) {
    const [, annotation = ""] = valueFrom?.fieldRef?.fieldPath.split("'") ?? [];
    const expanded = value?.replaceAll(
      /\$\((\w+)\)/g,
      (all, other: string) => values.get(other) ?? all,
    );
    values.set(name, expanded ?? metadata?.annotations?.[annotation]);
  }
  return values.get("OPERATOR_IMAGE");
}
