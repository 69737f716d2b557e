/** `--feature-gates=Name=true,Name=false`: etcd's switches for new or optional features. */
import { readFlags } from "../../src/process/flag-parser.ts";
import { GATE_FLAGS, GATES } from "./gate-flags.ts";
import { parseBoolean } from "../../src/process/go-values.ts";
import { nearest } from "../../src/base/nearest.ts";
import { throwConfigError } from "./flag.ts";
import { DIALECT, type Settings } from "./sources.ts";

export interface FeatureGates {
  /** Whether each gate is on, by its name. */
  readonly enabled: ReadonlyMap<string, boolean>;
  readonly warnings: readonly string[];
}

/** `AllAlpha` and `AllBeta` set all gates of their stage that are not set by name. */
const STAGES: Readonly<Record<string, "alpha" | "beta">> = { AllAlpha: "alpha", AllBeta: "beta" };

/**
 * Parses the value of --feature-gates. Throws "configuration" for a name that etcd does not know, or a value that is no boolean.
 */
export function readFeatureGates(text: string, settings: Settings): FeatureGates {
  const named = parseGates(text);
  const older = readFlags(GATE_FLAGS, settings.values, DIALECT);
  const enabled = new Map(Object.keys(STAGES).map((name) => [name, named.get(name) ?? false]));
  const warnings: string[] = [];
  for (const [name, { stage, flag, always }] of GATES) {
    // A gate is set by its name, or else by the flag of etcd 3.5 that it replaced. `always` is the fixed value of a gate that
    // Quorate ignores, and overrides both. A gate that nothing sets follows `AllAlpha` or `AllBeta`.
    const own = named.get(name) ?? (older.isSet(flag) ? older.values[flag] : undefined);
    if (own !== undefined && always !== null && own !== always) {
      warnings.push(`--feature-gates: ${name}=${own} is accepted, but has no effect`);
    }
    const all = Object.entries(STAGES).find(([, of]) => of === stage)?.[0] ?? "";
    enabled.set(name, always ?? own ?? enabled.get(all) ?? false);
  }
  return { enabled, warnings };
}

function parseGates(text: string): ReadonlyMap<string, boolean> {
  const gates = new Map<string, boolean>();
  for (const part of text.split(",").map((each) => each.trim())) {
    if (part === "") continue;
    const [name = "", ...rest] = part.split("=").map((each) => each.trim());
    if (!GATES.has(name) && !Object.hasOwn(STAGES, name)) {
      const known = nearest(name, [...GATES.keys(), ...Object.keys(STAGES)]);
      throwConfigError(
        `--feature-gates: unrecognized feature gate: ${name}: did you mean ${known}?`,
      );
    }
    const value = parseBoolean(rest.join("="));
    if (value === null) {
      throwConfigError(`--feature-gates: ${part} must be written ${name}=true or ${name}=false`);
    }
    gates.set(name, value);
  }
  return gates;
}
