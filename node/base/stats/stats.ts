/** Holds the counters and histograms that a member updates while it works. Each scrape builds the metrics from them. */
import type { MemberId } from "../../../src/raft/types.ts";
import { exponentialBounds, Histogram } from "./histogram.ts";
import { ApplyStats } from "./apply-stats.ts";
import { CompactionStats } from "./compaction-stats.ts";
import { HealthStats } from "./health-stats.ts";
import { RangeStats } from "./range-stats.ts";
import { RequestStats } from "./request-stats.ts";
import { SlowWrites } from "./slow-writes.ts";
import { CopyProgress } from "./copy-progress.ts";
import { TransferStats } from "./transfer-stats.ts";
import { WatchStats } from "./watch-stats.ts";

/** In seconds, as in etcd's metrics of the disk. */
const DISK_SECONDS = exponentialBounds(0.001, 2, 14);
/** In seconds, for events that happen once per batch, or per cycle of the Raft loop. */
const BATCH_SECONDS = exponentialBounds(0.0001, 2, 16);
const BATCH_BYTES = exponentialBounds(4096, 2, 12);
const BATCH_PROPOSALS = exponentialBounds(1, 2, 14);

export class MemberStats {
  /** Duration and size of the log's durable writes. */
  readonly logWrites: Histogram = new Histogram(DISK_SECONDS);
  readonly logBatchBytes: Histogram = new Histogram(BATCH_BYTES);
  /** Duration of batches written to the store, and of the flushes that make them durable. */
  readonly storeCommits: Histogram = new Histogram(DISK_SECONDS);
  readonly storeFlushes: Histogram = new Histogram(DISK_SECONDS);
  /** Slow disk writes, for the member's events. The arguments are the milliseconds from which a write counts as slow. */
  readonly slowLogWrites: SlowWrites = new SlowWrites(50);
  readonly slowCommits: SlowWrites = new SlowWrites(1_000);
  readonly defragmentations: Histogram = new Histogram(exponentialBounds(0.1, 2, 13));
  /** How many defragmentations are running. */
  defragmenting = 0;
  /** How late the heartbeat timer fired. */
  readonly loopDelay: Histogram = new Histogram(DISK_SECONDS);
  /** The time from submitting the proposals of one cycle of the Raft loop to Raft until they are committed here. */
  readonly commits: Histogram = new Histogram(BATCH_SECONDS);
  /** The time from requesting a read index until a quorum has confirmed it. */
  readonly readIndexes: Histogram = new Histogram(BATCH_SECONDS);
  /** Proposals submitted to Raft together. */
  readonly proposalsPerCycle: Histogram = new Histogram(BATCH_PROPOSALS);
  /** Reads of the whole database, for Maintenance.Snapshot or for a peer. */
  readonly snapshots: Histogram = new Histogram(exponentialBounds(0.01, 2, 17));
  /** Hashes of the whole database, and hashes up to a revision. */
  readonly hashes: Histogram = new Histogram(exponentialBounds(0.01, 2, 15));
  readonly revisionHashes: Histogram = new Histogram(exponentialBounds(0.01, 2, 15));
  readonly applies: ApplyStats = new ApplyStats();
  readonly ranges: RangeStats = new RangeStats();
  readonly requests: RequestStats = new RequestStats();
  readonly watches: WatchStats = new WatchStats();
  readonly compactions: CompactionStats = new CompactionStats();
  readonly health: HealthStats = new HealthStats();
  /** Snapshots sent to peers, and received from them. */
  readonly snapshotsSent: TransferStats = new TransferStats();
  readonly snapshotsReceived: TransferStats = new TransferStats();
  readonly copy: CopyProgress = new CopyProgress(performance.now());
  /** The bytes of Raft messages, and of the lease and health reports that are sent with them, by sender. */
  readonly peerBytesReceived: Map<MemberId, number> = new Map();
  /**
   * Grows with each read that needs this member, whether the member serves the read or confirms the leader for its read index. A
   * change of this number tells other code that clients are reading.
   */
  readActivity = 0;
  /** Applies that exceeded --warning-apply-duration, including ranges. */
  slowApplies = 0;
  /** Heartbeats that the leader sent more than one interval late. */
  lateHeartbeats = 0;
  learnerPromotions = 0;
  /** Rejected promotions, by reason. */
  readonly promotionFailures: Map<string, number> = new Map();
}
