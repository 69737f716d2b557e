/** The parts of a member that the recorder observes, and the record to which it adds its events. */
import type { Accounts } from "../base/config/memory.ts";
import type { Share } from "../../src/base/fair-queue.ts";
import type { WatchStore } from "../../src/mvcc/watch/watch-store.ts";
import type { HealthMonitor } from "../replica/consensus/health-monitor.ts";
import type { Replica } from "../replica/consensus/replica.ts";
import type { States } from "../replica/consensus/states.ts";
import type { SourceReader } from "../server/follow/source-reader.ts";
import type { SuccessorWatch } from "../server/follow/successor-watch.ts";
import type { LogTimes } from "../replica/storage/log-times.ts";
import type { EventRecord } from "./event-record.ts";
import type { Writers } from "./writers.ts";

interface Queue {
  heaviest(): Share | null;
}

export interface RecorderContext {
  readonly replica: Replica;
  readonly events: EventRecord;
  readonly writers: Writers;
  readonly integrity: { readonly scrub: { readonly hasDamage: boolean } };
  readonly logTimes: LogTimes;
  readonly memory: Accounts;
  readonly logins: Queue;
  readonly health: HealthMonitor;
  readonly states: States;
  readonly sourceReader: SourceReader;
  readonly successor: SuccessorWatch;
  readonly watch: WatchStore;
}
