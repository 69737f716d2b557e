/** Parses a member's flag `--feature-gates=Name=true,Name=false`, which has etcd's switches for new or optional features. */
import { readFlags } from "../../../src/process/flag-parser.ts";
import { GATE_FLAGS, GATES } from "./gate-flags.ts";
import { parseBoolean } from "../../../src/process/go-values.ts";
import { nearest } from "../../../src/base/nearest.ts";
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
 * The first of these that applies decides whether a gate is on:
 *
 * 1. Its fixed value (`always`), if Quorate ignores the gate.
 * 2. Its entry in `text`.
 * 3. The flag of etcd 3.5 that the gate replaced, if `settings` has that flag.
 * 4. `AllAlpha` or `AllBeta`, whichever covers its stage. Both are off by default.
 */
export function readFeatureGates(text: string, settings: Settings): FeatureGates {
  const listedGates = parseGates(text);
  const legacyFlags = readFlags(GATE_FLAGS, settings.values, DIALECT);
  const enabled = new Map(
    Object.keys(STAGES).map((name) => [name, listedGates.get(name) ?? false]),
  );
  const warnings: string[] = [];
  for (const [name, { stage, flag, always }] of GATES) {
    const requested =
      listedGates.get(name) ?? (legacyFlags.isSet(flag) ? legacyFlags.values[flag] : undefined);
    if (requested !== undefined && always !== null && requested !== always) {
      warnings.push(`--feature-gates: ${name}=${requested} is accepted, but has no effect`);
    }
    const stageGate = Object.entries(STAGES).find(([, itsStage]) => itsStage === stage)?.[0] ?? "";
    enabled.set(name, always ?? requested ?? enabled.get(stageGate) ?? false);
  }
  return { enabled, warnings };
}

function parseGates(text: string): ReadonlyMap<string, boolean> {
  const gates = new Map<string, boolean>();
  for (const part of text.split(",").map((each) => each.trim())) {
    if (part === "") continue;
    const [name = "", ...rest] = part.split("=").map((each) => each.trim());
    if (!GATES.has(name) && !Object.hasOwn(STAGES, name)) {
      const suggestion = nearest(name, [...GATES.keys(), ...Object.keys(STAGES)]);
      throwConfigError(
        `--feature-gates: unrecognized feature gate: ${name}: did you mean ${suggestion}?`,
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
