/** The limits of the gRPC server: the defaults of those that can be configured (`Limits` explains each), and the fixed ones. */
import type { Limits } from "./service.ts";

/** The default of `Limits.backpressureBytes`. */
export const BACKPRESSURE_BYTES = 33_554_432;

/**
 * The default limits. Where etcd has a limit, they are the same: 16 MiB of headers (grpc-go's default), 1.5 MiB for a request
 * plus 512 KiB of overhead, ten seconds for a TLS handshake, five minutes for the headers of an HTTP/1 request, and the defaults
 * of --max-concurrent-streams and --grpc-keepalive-…. etcd has no limit for the first bytes of a plaintext connection.
 */
export const defaultLimits: Limits = {
  headerListBytesMax: 16_777_216,
  continuationFramesMax: 2_048,
  messageBytesMax: 1_572_864 + 524_288,
  concurrentStreamsMax: 0xffff_ffff,
  abusiveFramesPerSecondMax: 10_000,
  connectionQueueBytesMax: 536_870_912,
  backpressureBytes: BACKPRESSURE_BYTES,
  heldBytesMax: 268_435_456,
  handshakeTimeoutMs: 300_000,
  tlsHandshakeTimeoutMs: 10_000,
  connectionsMax: 16_384,
  crowdedIdleMs: 10_000,
  keepaliveMinTimeMs: 5_000,
  keepaliveIdleMinTimeMs: 7_200_000,
  keepaliveIntervalMs: 7_200_000,
  keepaliveTimeoutMs: 20_000,
};

/** The receive window of a stream. A client sends smaller messages without waiting for a WINDOW_UPDATE. */
export const STREAM_WINDOW_BYTES = 4_194_304;
/** The receive window of a connection. It bounds what a client can send before it learns that stream windows were reduced. */
export const CONNECTION_WINDOW_BYTES = 8_388_608;
/** A stream's window while memory is short (`connection-intake.ts`). Smaller requests still arrive at once. */
export const SMALL_WINDOW_BYTES = 4_096;
/**
 * The last limit for the unfinished messages, headers, and waiting calls of one connection. Flow control slows a client down long
 * before.
 */
export const ASSEMBLY_BYTES_MAX = 67_108_864;
/** Once the socket's queue exceeds this size, nothing more is written to it, and streams wait in their own queues. */
export const SOCKET_QUEUE_BYTES = 1_048_576;
/** A `ClientStream` sends its output before the end of the event-loop iteration once the output is larger than this. */
export const EARLY_FLUSH_BYTES = 262_144;
/** The memory of a unary call apart from the bytes of its request: while it runs, and while it waits to begin. */
export const CALL_BYTES = 3_072;
export const UNBEGUN_CALL_BYTES = 768;
/** Each lane (`lane.ts`) may have this much of running calls, and of admitted messages, so that a light client never waits. */
export const ASSURED_CALLS_BYTES = 32_768;
/** Maximum open streams of one connection. It is announced, so clients wait. More are rejected with REFUSED_STREAM. */
const CONNECTION_STREAMS_MAX = 65_536;
/** Maximum open streams of all connections together. More are rejected with REFUSED_STREAM, which clients retry. */
export const SERVER_STREAMS_MAX = 262_144;

export function streamsMaxOf({ concurrentStreamsMax }: Limits): number {
  return Math.min(concurrentStreamsMax, CONNECTION_STREAMS_MAX);
}
