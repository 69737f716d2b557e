/** Prometheus alerts about requests, leases, and watches. `MEMBERS` is a label matcher for the members of every cluster. */
import { BUDGETS } from "../../src/api/memory-budgets.ts";
import { type Alert, MEMBERS } from "./alert.ts";

const OFTEN_FULL = BUDGETS.filter(({ isOftenFull }) => isOftenFull === true)
  .map(({ label }) => label)
  .join("|");

export const REQUEST_ALERTS: readonly Alert[] = [
  {
    alert: "QuorateHighNumberOfFailedGRPCRequests",
    severity: "warning",
    for: "10m",
    expr: `
      100 * sum without (grpc_type, grpc_code) (
        rate(grpc_server_handled_total{${MEMBERS}, grpc_service=~"(etcdserver|v3lock|v3election)pb.+", grpc_code=~"Unknown|FailedPrecondition|ResourceExhausted|Internal|Unavailable|DataLoss|DeadlineExceeded"}[5m])
      )
      / sum without (grpc_type, grpc_code) (rate(grpc_server_handled_total{${MEMBERS}, grpc_service=~"(etcdserver|v3lock|v3election)pb.+"}[5m])) > 1`,
    summary: "More than 1% of a method's requests fail.",
    description:
      "Errors caused by clients are not counted. The label grpc_code of grpc_server_handled_total shows how the requests " +
      "fail.",
  },
  {
    alert: "QuorateHighNumberOfFailedGRPCRequests",
    severity: "critical",
    for: "5m",
    expr: `
      100 * sum without (grpc_type, grpc_code) (
        rate(grpc_server_handled_total{${MEMBERS}, grpc_service=~"(etcdserver|v3lock|v3election)pb.+", grpc_code=~"Unknown|FailedPrecondition|ResourceExhausted|Internal|Unavailable|DataLoss|DeadlineExceeded"}[5m])
      )
      / sum without (grpc_type, grpc_code) (rate(grpc_server_handled_total{${MEMBERS}, grpc_service=~"(etcdserver|v3lock|v3election)pb.+"}[5m])) > 5`,
    summary: "More than 5% of a method's requests fail.",
    description:
      "Errors caused by clients are not counted. The label grpc_code of grpc_server_handled_total shows how the requests " +
      "fail.",
  },
  {
    alert: "QuorateGRPCRequestsSlow",
    severity: "critical",
    for: "10m",
    // A member measures all methods only with `--metrics=extensive`. Otherwise the durations of the common requests are used.
    expr: `
      histogram_quantile(0.99, sum without (grpc_type) (
        rate(grpc_server_handling_seconds_bucket{${MEMBERS}, grpc_service=~"(etcdserver|v3lock|v3election)pb.+", grpc_type="unary", grpc_method!~"Defragment|Hash|HashKV|Lock|Campaign"}[5m])
      )) > 0.15
      or
      histogram_quantile(0.99, sum without (success) (
        rate(etcd_server_request_duration_seconds_bucket{${MEMBERS}, type=~"Range|Put|DeleteRange|Txn|ReadonlyTxn|LeaseGrant|LeaseRevoke"}[5m])
      )) > 0.15
      unless on (job, instance) grpc_server_handling_seconds_count{${MEMBERS}}`,
    summary: "The slowest 1% of a method's requests take more than 150 ms.",
    description:
      "quorate_slow_requests_total and the log lines 'a request took long' show where the time goes.",
  },
  {
    alert: "QuorateHighNumberOfFailedProposals",
    severity: "warning",
    for: "15m",
    expr: `rate(etcd_server_proposals_failed_total{${MEMBERS}}[15m]) > 5`,
    summary: "Writes fail after they were proposed to Raft.",
    description: "Check for leader changes and for full memory budgets.",
  },
  {
    alert: "QuorateRequestsSlowed",
    severity: "warning",
    for: "10m",
    expr: `sum without (grpc_method) (rate(quorate_slow_requests_total{${MEMBERS}}[5m])) > 1`,
    summary: "More than one request a second takes longer than --warning-unary-request-duration.",
    description:
      "The label 'phase' shows where most of the time goes: queue (the member's event loop), log (its disk), replicate " +
      "(the other members or the network), apply, read, respond.",
  },
  {
    alert: "QuorateBudgetNearlyFull",
    severity: "warning",
    for: "5m",
    expr: `quorate_budget_used_bytes{${MEMBERS}, budget!~"${OFTEN_FULL}"} / quorate_budget_limit_bytes{${MEMBERS}} > 0.9
or quorate_budget_waiting{${MEMBERS}, budget="responses"} > 0`,
    summary: "A memory budget, or a client's share of it, is nearly full.",
    description:
      "When it is full, calls wait for their turns. Slow down the clients, " +
      "read ranges in pages, or raise the budget.",
  },
  {
    alert: "QuorateApplyBehind",
    severity: "warning",
    for: "1m",
    expr: `quorate_apply_backlog_entries{${MEMBERS}} > 4000`,
    summary: "The member has thousands of committed entries that it has not applied yet.",
    description:
      "With more than 5000 of them, new writes wait. Usual causes are writes that change very many keys, or too little CPU.",
  },
  {
    alert: "QuorateClientsRefused",
    severity: "warning",
    for: "5m",
    expr: `rate(quorate_client_connections_refused_total{${MEMBERS}}[5m]) > 0`,
    summary: "The member refuses client connections because too many are open.",
    description:
      "A client opens connections without closing them, or there are more clients than one member supports.",
  },
  {
    alert: "QuorateLeasesLost",
    severity: "warning",
    expr: `increase(quorate_lease_ended_total{${MEMBERS}, reason=~"leaderLost|serverSlow|memberLost"}[15m]) > 0`,
    summary: "Clients have lost leases or locks because the cluster could not renew them.",
    description:
      "'quorate ctl lease history' lists the leases, their clients, and the member that failed to renew them.",
  },
  {
    alert: "QuorateWatchersBehind",
    severity: "warning",
    for: "15m",
    expr: `quorate_watch_backlog_revisions{${MEMBERS}} > 100000`,
    summary: "A watcher is far behind and is not catching up.",
    description:
      "Its client reads too slowly. The watch is canceled when its revision is compacted.",
  },
];
