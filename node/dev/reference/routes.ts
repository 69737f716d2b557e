/** docs/reference/routes.md: what a member answers over HTTP. */
import { STATUS_NAMES } from "../../../src/api/api-errors.ts";
import { METHODS } from "../../../src/api/gen/methods.ts";
import { httpStatus } from "../../http/gateway/reply.ts";
import { PROFILE_ROUTES, type Route, ROUTES } from "../../http/route-table.ts";
import { code, GENERATED, page, table } from "./markdown.ts";

const INTRODUCTION = `[The HTTP API](../http-api.md) shows how to use them. \`--listen-client-urls\` serves all routes,
or \`--listen-client-http-urls\` if it is set. \`--listen-metrics-urls\` serves the first table only.`;

const PLAIN = "These answer to GET and HEAD. Another method gets 405, another path 404.";

const PROFILES =
  "With `--enable-pprof`, these answer to GET with a [profile](../monitoring.md#take-a-profile) for `go tool pprof`.";

const GATEWAY = `Each takes a POST with the RPC's request as JSON. A reply with \`stream\` is one JSON object a line, for as long as the
call lasts. \`/v3beta/\` works as \`/v3/\` does.`;

const STATUSES = "An error is a JSON object with gRPC's `code` and etcd's `message`.";

export function routesPage(): string {
  const gateway = METHODS.filter(({ rest }) => rest.length > 0);
  return page(
    "# HTTP routes",
    GENERATED,
    INTRODUCTION,
    "## Health, version, metrics",
    PLAIN,
    routesTable(ROUTES),
    "## Profiles",
    PROFILES,
    routesTable(Object.values(PROFILE_ROUTES)),
    "## RPCs as JSON",
    GATEWAY,
    table(
      ["route", "RPC", "reply"],
      gateway.map(({ rest, service, name, kind }) => [
        rest.map(code).join(", "),
        code(`${service.slice(service.lastIndexOf(".") + 1)}.${name}`),
        kind === "unary" ? "one" : "stream",
      ]),
    ),
    "## Status codes",
    STATUSES,
    table(["HTTP status", "gRPC codes"], statusRows()),
  );
}

function routesTable(routes: readonly Route[]): string {
  return table(
    ["route", "answers", "status"],
    routes.map(({ path, help, statuses }) => [
      code(path),
      help,
      Object.entries(statuses)
        .map(([status, meaning]) => `${status}: ${meaning}`)
        .join(". "),
    ]),
  );
}

function statusRows(): string[][] {
  const names = Map.groupBy(STATUS_NAMES.entries(), ([number]) => httpStatus(number));
  return [...names]
    .toSorted(([a], [b]) => a - b)
    .map(([status, codes]) => [
      String(status),
      codes.map(([number, name]) => `${number} ${name}`).join(", "),
    ]);
}
