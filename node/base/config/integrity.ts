/** Reads the flags that set which checks for damaged data run, and how often. */
import type { FeatureGates } from "./feature-gates.ts";
import type { MemberFlags } from "./flags.ts";

export interface IntegrityConfig {
  /** Time between two comparisons that raise no alarm; 0 turns them off. */
  readonly compareMs: number;
  /** Whether the member stops serving when it is outvoted. */
  readonly fencesItself: boolean;
  /** Whether the member compares its data with the others before it serves clients. */
  readonly initialCheck: boolean;
  /** Time between two comparisons of the newest revision by the leader; 0 turns them off. */
  readonly checkMs: number;
  /** Time between two comparisons of compaction hashes by the leader; 0 turns them off. */
  readonly compactHashCheckMs: number;
  /** Time between the starts of two scrubs; 0 turns them off. */
  readonly scrubMs: number;
}

export function readIntegrity(flags: MemberFlags, gates: FeatureGates["enabled"]): IntegrityConfig {
  const compactHashCheck = gates.get("CompactHashCheck") ?? false;
  // The operator compares and fences the members that it manages.
  const isManaged = flags["boot-dir"] !== null;
  return {
    compareMs: isManaged ? 0 : flags["compare-interval"],
    fencesItself: !isManaged,
    initialCheck: gates.get("InitialCorruptCheck") ?? false,
    checkMs: flags["corrupt-check-time"],
    compactHashCheckMs: compactHashCheck ? flags["compact-hash-check-time"] : 0,
    scrubMs: flags["scrub-interval"],
  };
}
