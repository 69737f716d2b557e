/** The parts of a member that the recorder observes, and the record to which it adds its events. */
import type { Accounts } from "../base/config/memory.ts";
import type { Share } from "../../src/base/fair-queue.ts";
import type { WatchStore } from "../../src/mvcc/watch/watch-store.ts";
import type { Wal } from "../../src/wal/wal.ts";
import type { Replica } from "../replica/consensus/replica.ts";
import type { SourceReader } from "../server/follow/source-reader.ts";
import type { SuccessorWatch } from "../server/follow/successor-watch.ts";
import type { Links } from "../replica/peer/links.ts";
import type { DataDir } from "../replica/storage/data-dir.ts";
import type { LogTimes } from "../replica/storage/log-times.ts";
import type { StoreSpace } from "../replica/storage/store-size.ts";
import type { EventRecord } from "./event-record.ts";

interface Queue {
  heaviest(): Share | null;
}

export interface RecorderContext extends Replica {
  readonly events: EventRecord;
  readonly dataDir: DataDir;
  readonly integrity: { readonly scrub: { readonly hasDamage: boolean } };
  readonly links: Links;
  readonly logTimes: LogTimes;
  readonly memory: Accounts;
  readonly authenticator: { readonly passwords: Queue };
  readonly sourceReader: SourceReader;
  readonly successor: SuccessorWatch;
  readonly space: StoreSpace;
  readonly wal: Wal;
  readonly watch: WatchStore;
}
