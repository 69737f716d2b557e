/**
 * Exports the metrics `quorate_follow_…`, which describe how a standby or read replica follows another cluster, and the state
 * after a takeover.
 */
import type { Registry } from "prom-client";
import { FollowState } from "../../../src/api/gen/command.ts";
import type { Replica } from "../../replica/consensus/replica.ts";
import type { Freshness } from "../follow/freshness.ts";
import type { SourceReader } from "../follow/source-reader.ts";
import { DOUBTS, type SuccessorWatch } from "../follow/successor-watch.ts";
import { expose, exposeLabeled, type Sample } from "../../../src/process/metrics.ts";

const STATES = [
  ["following", FollowState.following],
  ["diverged", FollowState.diverged],
] as const;

interface FollowSources {
  readonly replica: Replica;
  readonly freshness: Freshness;
  readonly sourceReader: SourceReader;
  readonly successor: SuccessorWatch;
}

export function exposeFollow(registry: Registry, sources: FollowSources): void {
  const { sourceReader } = sources;
  exposeLabeled(
    registry,
    "gauge",
    "quorate_follow_state",
    "1 for the state of a cluster that follows another one. All are 0 in a cluster that takes writes.",
    ["state"],
    () => {
      const { state } = sources.replica.machine.following.record;
      return STATES.map(([name, value]): Sample => [{ state: name }, Number(state === value)]);
    },
  );
  exposeTakeover(registry, sources);
  // Such a gauge has no sample while `read` returns null.
  const exposeReaderGauge = (
    name: string,
    help: string,
    read: (from: SourceReader) => number | null,
  ): void => expose(registry, "gauge", `quorate_follow_${name}`, help, () => read(sourceReader));
  exposeReaderGauge(
    "lag_seconds",
    "On the leader: how many seconds this cluster is behind the followed cluster, at most.",
    ({ lagMs }) => (lagMs === null ? null : lagMs / 1000),
  );
  exposeReaderGauge(
    "lag_revisions",
    "On the leader: revisions of the followed cluster that are not applied here yet.",
    ({ lagMs, sourceRevision }) =>
      lagMs === null ? null : Math.max(0, sourceRevision - sources.replica.machine.store.revision),
  );
  exposeReaderGauge(
    "hash_equal_timestamp_seconds",
    "On the leader: when the data of both clusters were last found equal.",
    ({ lastEqualComparison: lastMatch }) => (lastMatch === null ? null : lastMatch.unixMs / 1000),
  );
  expose(
    registry,
    "gauge",
    "quorate_follow_staleness_seconds",
    "How many seconds this member is behind the followed cluster, at most.",
    () => {
      const { ageMs } = sources.freshness;
      return ageMs === null ? null : ageMs / 1000;
    },
  );
  expose(
    registry,
    "counter",
    "quorate_follow_failures_total",
    "Connections to the followed cluster that have failed.",
    () => sourceReader.failureCount,
  );
}

/** Exports the two signs of trouble after a takeover: both clusters may take writes, or this one no longer gets any changes. */
function exposeTakeover(registry: Registry, sources: FollowSources): void {
  exposeLabeled(
    registry,
    "gauge",
    "quorate_follow_second_writer",
    "On the leader of a cluster that takes writes: 1 if the cluster at --follow-endpoints writes too, has refused to say, or is unreachable.",
    ["evidence"],
    () =>
      DOUBTS.map((kind): Sample => [
        { evidence: kind },
        Number(sources.successor.doubt?.kind === kind),
      ]),
  );
  expose(
    registry,
    "gauge",
    "quorate_follow_cut_off",
    "1 if no changes arrive here any more: another cluster has taken over from this one or from the followed one, or the data have diverged.",
    () => Number(sources.freshness.watchError !== null),
  );
}
