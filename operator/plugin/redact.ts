/**
 * Removes confidential data from the file that `kubectl quorate report` writes. That file never contains Secrets, so what is left
 * to remove are passwords and keys in other places, and the values of environment variables.
 */

const REMOVED = "[removed]";
const PRIVATE_KEY =
  /-----BEGIN [A-Z ]*PRIVATE KEY-----[\s\S]*?(?:-----END [A-Z ]*PRIVATE KEY-----|$)/g;
/** Matches text such as `password=…` or `"token": "…"`. The group is the part before the value, which is kept. */
const CREDENTIAL =
  /((?:password|passwd|secret|token|access_?key(?:_?id)?|authorization)["']?\s*[:=]\s*["']?(?:Bearer |Basic )?)[^\s"',;&}]+/gi;
/** This annotation holds a copy of the whole object, including the values of its environment variables. */
const LAST_APPLIED = "kubectl.kubernetes.io/last-applied-configuration";

export function redactText(text: string): string {
  return text.replace(PRIVATE_KEY, REMOVED).replace(CREDENTIAL, `$1${REMOVED}`);
}

/** Returns a copy of a Kubernetes object without managed fields and without the values of environment variables. */
export function redactObject(value: unknown): unknown {
  if (typeof value === "string") return redactText(value);
  if (Array.isArray(value)) return value.map(redactObject);
  if (value === null || typeof value !== "object") return value;
  const kept = Object.entries(value).filter(
    ([key]) => key !== "managedFields" && key !== LAST_APPLIED,
  );
  return Object.fromEntries(
    kept.map(([key, child]) => [key, key === "env" ? redactEnv(child) : redactObject(child)]),
  );
}

/** Removes each literal `value` from a container's `env`. References such as `valueFrom` stay. */
function redactEnv(env: unknown): unknown {
  if (!Array.isArray(env)) return redactObject(env);
  return env.map((each: unknown) => {
    if (each === null || typeof each !== "object" || !("value" in each)) return redactObject(each);
    return { ...each, value: REMOVED };
  });
}
