/** All rows, and why some commands, routes, and calls have none. A unit test compares both with the product's tables. */
import { CALL_ROWS } from "./calls.ts";
import { COMMAND_ROWS } from "./commands.ts";
import { MEMBER_ROWS } from "./member.ts";
import { ROUTE_ROWS } from "./routes.ts";
import type { Row } from "./row.ts";

/** Both sides have the same data until a row changes it on only one of them. */
function stage({ changesData, baseline }: Row): number {
  return changesData ? (baseline === undefined ? 1 : 2) : 0;
}

export const ROWS: readonly Row[] = [CALL_ROWS, ROUTE_ROWS, COMMAND_ROWS, MEMBER_ROWS]
  .flat()
  .toSorted((a, b) => stage(a) - stage(b));

export const WITHOUT_ROW: Readonly<Record<string, readonly string[]>> = {
  "lasts as long as it is asked to": ["ctl check perf", "/debug/pprof/profile"],
  "exists only with --enable-pprof": ["/debug/pprof/heap"],
  "is another name of a command that has a row": [
    "ctl snapshot status",
    "ctl snapshot restore",
    "ctl console",
  ],
  "sends no request": [
    "Client.election",
    "Client.reloadTls",
    "Client.setEndpoints",
    "Client.usableUrls",
    "ClientError.is",
    "KeptLease.abandon",
    "KeyValue.json",
    "KeyValue.toJSON",
    "Mirror.get",
    "Txn.asOp",
    "Txn.do",
    "Txn.else",
    "Txn.if",
  ],
};
