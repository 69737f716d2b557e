/**
 * Sends the trace spans of `call-spans.ts` to an OpenTelemetry collector, with OTLP over gRPC. Spans that the collector does not
 * accept in time are dropped, and the loss is logged.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { credentials } from "@grpc/grpc-js";
import type { Tracer } from "@opentelemetry/api";
import type { ExportResult } from "@opentelemetry/core";
import { OTLPTraceExporter } from "@opentelemetry/exporter-trace-otlp-grpc";
import { convertLegacyOtlpGrpcOptions } from "@opentelemetry/otlp-grpc-exporter-base";
import { defaultResource, resourceFromAttributes } from "@opentelemetry/resources";
import {
  AlwaysOnSampler,
  BatchSpanProcessor,
  type ReadableSpan,
  TracerProvider,
} from "@opentelemetry/sdk-trace";
import type { Logger } from "../../../src/base/ports.ts";
import { allowAddresses } from "../../../src/client/tls.ts";
import type { TracingConfig } from "../config/tracing.ts";
import { QUORATE_VERSION } from "../runtime/version.ts";

const WAITING_SPANS_MAX = 2_048;
/** A batch is encoded in one iteration of the event loop. One batch is under way at a time. */
const BATCH_SPANS = 256;
const BATCH_DELAY_MS = 1_000;
const EXPORT_MS_MAX = 10_000;
const CLOSE_MS_MAX = 200;
const WARN_EVERY_MS = 60_000;

export class SpanQueue {
  readonly #target: string;
  readonly #logger: Logger;
  readonly #exporter: OTLPTraceExporter;
  readonly #provider: TracerProvider;
  readonly #tracer: Tracer;
  /** How many spans were reserved, and not yet passed to the exporter. */
  #waitingSpans = 0;
  /** How many spans were dropped since the last warning. */
  #droppedSpans = 0;
  #warnedAtMs = Number.NEGATIVE_INFINITY;

  constructor({ target, usesTls, serviceName, instanceId }: TracingConfig, logger: Logger) {
    this.#target = target;
    this.#logger = logger;
    // The exporter parses this as a URL, and would lose the port of `http://host:80`.
    const url = target.startsWith("unix://") ? target : `grpc://${target}`;
    this.#exporter = new OTLPTraceExporter({
      url,
      timeoutMillis: EXPORT_MS_MAX,
      // The library's credentials use TLS, with the certificates that the `OTEL_EXPORTER_OTLP_…` variables name.
      credentials: usesTls
        ? allowAddresses(convertLegacyOtlpGrpcOptions({ url }, "TRACES").credentials())
        : credentials.createInsecure(),
    });
    const batches = new BatchSpanProcessor({
      exporter: {
        export: (spans, done) => this.#export(spans, done),
        shutdown: () => this.#exporter.shutdown(),
      },
      maxQueueSize: WAITING_SPANS_MAX,
      maxExportBatchSize: BATCH_SPANS,
      scheduledDelayMillis: BATCH_DELAY_MS,
      exportTimeoutMillis: 2 * EXPORT_MS_MAX,
    });
    const service = resourceFromAttributes({
      "service.name": serviceName,
      "service.instance.id": instanceId,
      "service.version": QUORATE_VERSION,
    });
    this.#provider = new TracerProvider({
      resource: defaultResource().merge(service),
      sampler: new AlwaysOnSampler(),
      spanProcessors: [batches],
    });
    this.#tracer = this.#provider.getTracer("quorate", QUORATE_VERSION);
  }

  /**
   * Reserves room for all spans of one call, and returns the tracer, or null if there is no room. The caller must create exactly
   * `spans` spans, and end them at once.
   *
   * The SDK has a limit of its own, but it would drop only some spans of a call, and only after the work of creating them.
   */
  reserve(spans: number): Tracer | null {
    if (this.#waitingSpans + spans > WAITING_SPANS_MAX) {
      this.#onDropped(spans, "the collector does not keep up");
      return null;
    }
    this.#waitingSpans += spans;
    return this.#tracer;
  }

  /** Sends the waiting spans, but gives the collector only a moment. Never rejects. */
  async close(): Promise<void> {
    await Promise.race([this.#provider.shutdown().catch(() => {}), sleep(CLOSE_MS_MAX)]);
  }

  #export(spans: ReadableSpan[], done: (result: ExportResult) => void): void {
    this.#waitingSpans -= spans.length;
    // Export in a later iteration, because the span that fills a batch belongs to a call whose reply is not written yet.
    setImmediate(() => {
      this.#exporter.export(spans, (result) => {
        if (result.error !== undefined) this.#onDropped(spans.length, result.error.message);
        done(result);
      });
    });
  }

  #onDropped(spans: number, reason: string): void {
    this.#droppedSpans += spans;
    const nowMs = performance.now();
    if (nowMs - this.#warnedAtMs < WARN_EVERY_MS) return;
    const fields = { collector: this.#target, spans: this.#droppedSpans, reason };
    this.#logger.warn(fields, "spans were dropped");
    this.#warnedAtMs = nowMs;
    this.#droppedSpans = 0;
  }
}
