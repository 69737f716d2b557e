/** Counts and measures snapshots sent to peers, and received from them. */
import type { MemberId } from "../../../src/raft/types.ts";
import { exponentialBounds, Histogram } from "./histogram.ts";

export interface Transfers {
  inFlight: number;
  succeeded: number;
  failed: number;
  bytes: number;
  /** Duration of successful transfers. */
  readonly seconds: Histogram;
}

export type TransferOutcome = "succeeded" | "failed";
export type OnTransferEnd = (endMs: number, outcome: TransferOutcome, bytes: number) => void;

/** The transfers in one direction, by peer. */
export class TransferStats {
  readonly byPeer: Map<MemberId, Transfers> = new Map();

  /** Call the returned function once when the transfer has ended. */
  begin(peer: MemberId, startMs: number): OnTransferEnd {
    const transfers = this.#transfersOf(peer);
    transfers.inFlight++;
    return (endMs, outcome, bytes) => {
      transfers.inFlight--;
      transfers.bytes += bytes;
      transfers[outcome]++;
      if (outcome === "succeeded") transfers.seconds.observe((endMs - startMs) / 1000);
    };
  }

  #transfersOf(peer: MemberId): Transfers {
    let transfers = this.byPeer.get(peer);
    if (transfers === undefined) {
      const seconds = new Histogram(exponentialBounds(0.1, 2, 10));
      transfers = { inFlight: 0, succeeded: 0, failed: 0, bytes: 0, seconds };
      this.byPeer.set(peer, transfers);
    }
    return transfers;
  }
}
