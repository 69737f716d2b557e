/** Generates docs/reference/routes.md, which lists the HTTP routes of a member. */
import { STATUS_NAMES } from "../../../../src/api/api-errors.ts";
import { METHODS } from "../../../../src/api/gen/methods.ts";
import { httpStatus } from "../../../server/http/gateway/reply.ts";
import { PROFILE_ROUTES, type Route, ROUTES } from "../../../server/http/route-table.ts";
import { code, GENERATED, page, table } from "./markdown.ts";

const INTRODUCTION = `[The HTTP API](../http-api.md) shows how to use them. \`--listen-client-urls\` serves all routes,
or \`--listen-client-http-urls\` if it is set. \`--listen-metrics-urls\` serves the first table only.`;

const HEALTH_INTRO = "These answer to GET and HEAD. Another method gets 405, another path 404.";

const PROFILES_INTRO =
  "With `--enable-pprof`, these answer to GET with a [profile](../monitoring.md#take-a-profile) for `go tool pprof`.";

const GATEWAY_INTRO = `Each takes a POST with the RPC's request as JSON. A reply with \`stream\` is one JSON object a line, for as long as the
call lasts. \`/v3beta/\` works as \`/v3/\` does.`;

const STATUSES_INTRO = "An error is a JSON object with gRPC's `code` and etcd's `message`.";

export function routesPage(): string {
  const gatewayMethods = METHODS.filter(({ rest: restPaths }) => restPaths.length > 0);
  return page(
    "# HTTP routes",
    GENERATED,
    INTRODUCTION,
    "## Health, version, metrics",
    HEALTH_INTRO,
    routesTable(ROUTES),
    "## Profiles",
    PROFILES_INTRO,
    routesTable(Object.values(PROFILE_ROUTES)),
    "## RPCs as JSON",
    GATEWAY_INTRO,
    table(
      ["route", "RPC", "reply"],
      gatewayMethods.map(({ rest: restPaths, service, name, kind }) => [
        restPaths.map(code).join(", "),
        code(`${service.slice(service.lastIndexOf(".") + 1)}.${name}`),
        kind === "unary" ? "one" : "stream",
      ]),
    ),
    "## Status codes",
    STATUSES_INTRO,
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

/** Returns a row for each HTTP status, with the numbers and names of the gRPC codes that map to it. */
function statusRows(): string[][] {
  const codesByStatus = Map.groupBy(STATUS_NAMES.entries(), ([number]) => httpStatus(number));
  return [...codesByStatus]
    .toSorted(([a], [b]) => a - b)
    .map(([status, codes]) => [
      String(status),
      codes.map(([number, name]) => `${number} ${name}`).join(", "),
    ]);
}
