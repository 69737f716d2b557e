/** Metrics `grpc_server_…` with the names of go-grpc-prometheus, and etcd's metrics about client traffic. */
import type { Registry } from "prom-client";
import type { GrpcServer } from "../../../src/grpc/server.ts";
import { Status } from "../../../src/grpc/service.ts";
import { STATUS_NAMES } from "../../../src/api/api-errors.ts";
import type { CallStats, MethodStats } from "../../base/stats/grpc-calls.ts";
import {
  expose,
  exposeHistograms,
  exposeLabeled,
  type Labels,
  type Sample,
} from "../../../src/process/metrics.ts";

const METHOD_LABELS = ["grpc_method", "grpc_service", "grpc_type"];

export interface CallParts {
  readonly calls: CallStats;
  /** The server for client traffic. */
  readonly clients: GrpcServer;
}

/**
 * A method's counters, and its labels without and with each status code. The sets of labels are created only once, because there
 * are about a thousand.
 */
interface LabeledMethod {
  readonly stats: MethodStats;
  readonly methodLabels: Labels;
  readonly labelsByStatus: readonly Labels[];
}

export function exposeCalls(registry: Registry, { calls, clients }: CallParts): void {
  const methods = Array.from(calls.byPath.values(), labelMethod);
  exposeLabeled(
    registry,
    "counter",
    "grpc_server_started_total",
    "Total number of RPCs started on the server.",
    METHOD_LABELS,
    () => methods.map(({ methodLabels, stats }): Sample => [methodLabels, stats.started]),
  );
  exposeLabeled(
    registry,
    "counter",
    "grpc_server_handled_total",
    "Total number of RPCs completed on the server, regardless of success or failure.",
    ["grpc_code", ...METHOD_LABELS],
    () =>
      methods.flatMap(({ labelsByStatus, stats }) =>
        labelsByStatus.map((labels, status): Sample => [labels, stats.handled[status] ?? 0]),
      ),
  );
  exposeMessages(registry, methods);
  // As in etcd, durations by method are measured only with --metrics=extensive.
  if (calls.extensive) {
    exposeHistograms(
      registry,
      "grpc_server_handling_seconds",
      "Histogram of response latency (seconds) of gRPC that had been application-level handled by the server.",
      METHOD_LABELS,
      () =>
        methods.flatMap(({ methodLabels, stats }) =>
          stats.handling === null ? [] : [[methodLabels, stats.handling] as const],
        ),
    );
  }
  exposeLabeled(
    registry,
    "counter",
    "etcd_server_client_requests_total",
    "The total number of client requests per client version.",
    ["client_api_version", "type"],
    () => calls.clientRequests(),
  );
  expose(
    registry,
    "counter",
    "etcd_network_client_grpc_received_bytes_total",
    "The total number of bytes received from grpc clients.",
    () => clients.counters.bytesReceived,
  );
  expose(
    registry,
    "counter",
    "etcd_network_client_grpc_sent_bytes_total",
    "The total number of bytes sent to grpc clients.",
    () => clients.counters.bytesSent,
  );
}

/**
 * Exposes the message counts. Those of a unary method are derived: each call has one request, and a response if its status is OK.
 */
function exposeMessages(registry: Registry, methods: readonly LabeledMethod[]): void {
  exposeLabeled(
    registry,
    "counter",
    "grpc_server_msg_received_total",
    "Total number of RPC stream messages received on the server.",
    METHOD_LABELS,
    () =>
      methods.map(({ methodLabels, stats }): Sample => [
        methodLabels,
        stats.messages?.received ?? stats.started,
      ]),
  );
  exposeLabeled(
    registry,
    "counter",
    "grpc_server_msg_sent_total",
    "Total number of gRPC stream messages sent by the server.",
    METHOD_LABELS,
    () =>
      methods.map(({ methodLabels, stats }): Sample => [
        methodLabels,
        stats.messages?.sent ?? stats.handled[Status.ok] ?? 0,
      ]),
  );
}

function labelMethod(stats: MethodStats): LabeledMethod {
  const methodLabels: Labels = {
    grpc_method: stats.method,
    grpc_service: stats.service,
    grpc_type: stats.type,
  };
  const labelsByStatus = STATUS_NAMES.map((grpc_code): Labels => ({ grpc_code, ...methodLabels }));
  return { stats, methodLabels, labelsByStatus };
}
