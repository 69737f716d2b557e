/** Metrics `grpc_server_…` with the names of go-grpc-prometheus, and etcd's metrics about client traffic. */
import type { Registry } from "prom-client";
import type { GrpcServer } from "../../src/grpc/server.ts";
import { Status } from "../../src/grpc/service.ts";
import { STATUS_NAMES } from "../../src/api/api-errors.ts";
import type { CallStats, MethodStats } from "../stats/grpc-calls.ts";
import {
  expose,
  exposeHistograms,
  exposeLabeled,
  type Labels,
  type Sample,
} from "../../src/process/metrics.ts";

const METHOD_LABELS = ["grpc_method", "grpc_service", "grpc_type"];

export interface CallParts {
  readonly calls: CallStats;
  readonly clients: GrpcServer;
}

/** The labels of a method, without and with each status. They are created once, because there are about a thousand. */
interface MethodLabels {
  readonly stats: MethodStats;
  readonly own: Labels;
  readonly byStatus: readonly Labels[];
}

export function exposeCalls(registry: Registry, { calls, clients }: CallParts): void {
  const methods = Array.from(calls.byPath.values(), toLabels);
  exposeLabeled(
    registry,
    "counter",
    "grpc_server_started_total",
    "Total number of RPCs started on the server.",
    METHOD_LABELS,
    () => methods.map(({ own, stats }): Sample => [own, stats.started]),
  );
  exposeLabeled(
    registry,
    "counter",
    "grpc_server_handled_total",
    "Total number of RPCs completed on the server, regardless of success or failure.",
    ["grpc_code", ...METHOD_LABELS],
    () =>
      methods.flatMap(({ byStatus, stats }) =>
        byStatus.map((labels, status): Sample => [labels, stats.handled[status] ?? 0]),
      ),
  );
  exposeMessages(registry, methods);
  if (calls.extensive) {
    exposeHistograms(
      registry,
      "grpc_server_handling_seconds",
      "Histogram of response latency (seconds) of gRPC that had been application-level handled by the server.",
      METHOD_LABELS,
      () =>
        methods.flatMap(({ own, stats }) =>
          stats.handling === null ? [] : [[own, stats.handling] as const],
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
function exposeMessages(registry: Registry, methods: readonly MethodLabels[]): void {
  exposeLabeled(
    registry,
    "counter",
    "grpc_server_msg_received_total",
    "Total number of RPC stream messages received on the server.",
    METHOD_LABELS,
    () => methods.map(({ own, stats }): Sample => [own, stats.messages?.received ?? stats.started]),
  );
  exposeLabeled(
    registry,
    "counter",
    "grpc_server_msg_sent_total",
    "Total number of gRPC stream messages sent by the server.",
    METHOD_LABELS,
    () =>
      methods.map(({ own, stats }): Sample => [
        own,
        stats.messages?.sent ?? stats.handled[Status.ok] ?? 0,
      ]),
  );
}

function toLabels(stats: MethodStats): MethodLabels {
  const own: Labels = {
    grpc_method: stats.method,
    grpc_service: stats.service,
    grpc_type: stats.type,
  };
  const byStatus = STATUS_NAMES.map((grpc_code): Labels => ({ grpc_code, ...own }));
  return { stats, own, byStatus };
}
