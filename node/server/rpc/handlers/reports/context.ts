import type { WatchStore } from "../../../../../src/mvcc/watch/watch-store.ts";
import type { Authors } from "../../../../recorder/authors.ts";
import type { EventRecord } from "../../../../recorder/event-record.ts";
import type { LeaseHolders } from "../../../../recorder/lease-holders.ts";
import type { Recorder } from "../../../../recorder/recorder.ts";
import type { Usage } from "../../../../recorder/usage.ts";
import type { Writers } from "../../../../recorder/writers.ts";
import type { LogTimes } from "../../../../replica/storage/log-times.ts";
import type { CallContext } from "../../context.ts";
import type { PrefixLimits } from "../../write/prefix-limits.ts";

/** For the handlers that return what the member has recorded. */
export interface ReportContext extends CallContext {
  readonly authors: Authors;
  readonly events: EventRecord;
  readonly holders: LeaseHolders;
  readonly logTimes: LogTimes;
  readonly prefixLimits: PrefixLimits;
  readonly recorder: Recorder;
  readonly usage: Usage;
  readonly watch: WatchStore;
  readonly writers: Writers;
}
