/** Measures how long it takes to encode responses of watch streams and pass them to the connection. */
import { exponentialBounds, Histogram } from "./histogram.ts";
import { Sampling } from "./sampling.ts";

const SEND_SECONDS = exponentialBounds(0.001, 2, 14);

export class WatchStats {
  readonly events: Histogram = new Histogram(SEND_SECONDS);
  /** The same durations, divided by the number of events in the response. */
  readonly perEvent: Histogram = new Histogram(SEND_SECONDS);
  /** Responses that report a created or canceled watcher. */
  readonly control: Histogram = new Histogram(SEND_SECONDS);
  readonly progress: Histogram = new Histogram(SEND_SECONDS);
  /** Chooses the responses with events that are measured. */
  readonly sampling: Sampling = new Sampling();

  /** Called for a response that `sampling` has chosen. */
  onEvents(seconds: number, events: number): void {
    const weight = this.sampling.take();
    this.events.observeMany(seconds, weight);
    this.perEvent.observeMany(seconds / events, weight);
  }
}
