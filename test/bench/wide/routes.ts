/** The rows of the HTTP routes. fixtures.ts explains each `$name`. */
import { base64, ROOT } from "./fixtures.ts";
import { fixed, route, type Row } from "./row.ts";
import { ALL, KEY, TENTH, VERSIONED } from "./scene.ts";

const ACCOUNTS = { given: "accounts" } as const;
const ALL_KEYS = `"key":<${ALL}>,"range_end":</data0>`;
const LAST_VERSION = { until: new RegExp(RegExp.escape(base64(VERSIONED.last))) };
const PUT = '{"key":<k>,"value":<$value>}';

export const ROUTE_ROWS: readonly Row[] = [
  route("/metrics", undefined, { prints: /^\w+/m }),
  route("/v3/kv/range of one key", `{"key":<${KEY}>}`, { prints: /"count":"1"/ }),
  route("/v3/kv/range of all keys", `{${ALL_KEYS}}`, { printsAll: true }),
  route("/v3/kv/range with keys_only", `{${ALL_KEYS},"keys_only":true}`, { prints: /"version"/ }),
  route("/v3/kv/put", PUT),
  route("/v3/kv/txn", `{"success":[{"request_put":${PUT}}]}`, { prints: /"succeeded":true/ }),
  route(
    "/v3/watch of one key's versions",
    `{"create_request":{"key":<${VERSIONED.key}>,"start_revision":1}}`,
    LAST_VERSION,
  ),
  route(
    "/v3/watch of all history",
    '{"create_request":{"key":</>,"range_end":<0>,"start_revision":1}}',
    LAST_VERSION,
  ),
  route("/v3/lease/leases", "{}", { prints: /"ID"/ }),
  ...["status", "hash", "hashkv"].map((name) => route(`/v3/maintenance/${name}`, "{}")),
  route("/v3/maintenance/snapshot", "{}", { printsAll: true }),
  route("/v3/kv/deleterange", `{"key":<${TENTH}>,"range_end":</data/1>}`, {
    given: "rewritten",
    prints: /"deleted"/,
    changesData: true,
  }),
  route("/v3/lease/timetolive", '{"ID":$fullLease,"keys":true}', { changesData: true }),
  route("/v3/lease/revoke", '{"ID":$fullLease}', { changesData: true }),
  route("/v3/kv/compaction", '{"revision":$rewritten,"physical":true}', { changesData: true }),
  route("/v3/maintenance/defragment", "{}", { changesData: true }),
  ...fixed([
    ...["/health", "/livez", "/readyz", "/version"].map((path) => route(path)),
    route("/ready", undefined, { baseline: "/readyz" }),
    route("/boot", undefined, { baseline: "/version" }),
    route("/v3/lease/grant", '{"TTL":5}'),
    route("/v3/lease/keepalive", '{"ID":$lease}', { prints: /"TTL"/ }),
    route("/v3/lock/lock", '{"name":<door>,"lease":$lease}'),
    route("/v3/lock/unlock", '{"key":"$locked"}'),
    route("/v3/election/campaign", '{"name":<chair>,"lease":$lease,"value":<me>}'),
    route("/v3/election/proclaim", '{"leader":$elected,"value":<you>}'),
    route("/v3/election/leader", '{"name":<chair>}', { given: "elected" }),
    route("/v3/election/observe", '{"name":<chair>}', { given: "elected", until: /"kv"/ }),
    route("/v3/election/resign", '{"leader":$elected}'),
    route("/v3/cluster/member/list", "{}"),
    route("/v3/cluster/member/add", '{"peerURLs":["$peerUrl"],"isLearner":true}'),
    route("/v3/cluster/member/update", '{"ID":"$learner","peerURLs":["$peerUrl"]}'),
    route("/v3/cluster/member/remove", '{"ID":"$learner"}'),
    route("/v3/cluster/member/promote", '{"ID":"$readyLearner"}'),
    route("/v3/maintenance/alarm", "{}"),
    route("/v3/maintenance/transfer-leadership", '{"targetID":"$follower"}'),
    route("/v3/maintenance/downgrade", '{"action":"VALIDATE","version":"$older"}'),
    route("/v3/auth/status", "{}"),
    route("/v3/auth/enable", "{}", { given: "root" }),
    route("/v3/auth/disable", "{}", { given: "token" }),
    route("/v3/auth/authenticate", JSON.stringify(ROOT), { given: "token", prints: /"token"/ }),
    ...Object.entries({
      "user/add": '{"name":"bob","password":"secret"}',
      "user/get": '{"name":"ann"}',
      "user/list": "{}",
      "user/delete": '{"name":"ann"}',
      "user/changepw": '{"name":"ann","password":"secret"}',
      "user/grant": '{"user":"ann","role":"guest"}',
      "user/revoke": '{"name":"ann","role":"staff"}',
      "role/add": '{"name":"new"}',
      "role/get": '{"role":"staff"}',
      "role/list": "{}",
      "role/delete": '{"role":"staff"}',
      "role/grant": '{"name":"guest","perm":{"key":<k>}}',
      "role/revoke": '{"role":"staff","key":<k>}',
    }).map(([path, body]) => route(`/v3/auth/${path}`, body, ACCOUNTS)),
  ]),
];
