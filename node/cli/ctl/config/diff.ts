/** Runs `quorate ctl diff`. */
import { once } from "node:events";
import { columnsOf } from "../../../../src/base/terminal-text.ts";
import { PLUGIN_CALL_VARIABLE } from "../../../../src/process/plugin-call.ts";
import type { KeyVersion } from "../../../../src/reports/history-report.ts";
import { type ShownKey, shownKey } from "../../../../src/reports/report.ts";
import type { ShownValue } from "../../../../src/reports/shown-value.ts";
import { diffValues } from "../../../../src/reports/value-diff.ts";
import { showValue } from "../../../../src/reports/value.ts";
import { type Action, type Pair, pairsOf, type Rows, type Wanted } from "../changes/compare.ts";
import { inputNameOf } from "../changes/key-file.ts";
import { planSteps } from "../changes/plan.ts";
import { type ClusterScope, openScope, pagesOf, rowsOf, scopeAt } from "../changes/read.ts";
import { countOf, keysText, Tally, textOf, writeCountOf } from "../changes/report.ts";
import { valueLines } from "../changes/value-text.ts";
import type { Context } from "../context.ts";
import { badArgs, Exit } from "../exit.ts";
import { openClient } from "../globals.ts";
import { pointOf } from "../past.ts";
import { leasedText } from "./entries.ts";
import { movedKey, type Prefixes, prefixesOf, readFiles } from "./files.ts";
import type { DIFF_FLAGS } from "./flags.ts";

type Ctl = Context<typeof DIFF_FLAGS>;

/** What the cluster is compared with. */
interface Side {
  readonly name: string;
  readonly rows: Rows<Wanted>;
  /** Whether the diff leads from this side to the cluster. Otherwise it leads to this side, as an `apply` would. */
  readonly isPast: boolean;
}

interface Difference extends Pick<KeyVersion, "value" | "diff"> {
  readonly key: ShownKey;
  readonly kind: "added" | "removed" | "changed";
}

const SIGNS = { added: "+", removed: "-", changed: "~" };
const VALUE_LINES_MAX = 200;
const DIFFERENT = 1;

export async function diff(ctl: Ctl, prefixWord: string, path: string | null): Promise<number> {
  checkChoice(ctl, path);
  const prefixes = prefixesOf(prefixWord, ctl.flags["from-prefix"]);
  const { stdout, signal } = ctl.io;
  const files =
    path === null
      ? null
      : { name: inputNameOf(path), rows: await readFiles(ctl, path, prefixes), isPast: false };
  const scope = await openScope(await ctl.client(), { prefix: prefixes.prefix }, signal);
  using cleanup = new DisposableStack();
  const side = files ?? (await openSide(ctl, scope, prefixes, cleanup));
  const [from, to] = side.isPast ? [side.name, nameOf(scope)] : [nameOf(scope), side.name];
  const tally = new Tally<Action>(0);
  const rules = { overwrites: true, deletesNew: true, ignoresLeased: true };
  const differences: Difference[] = [];
  let header = ctl.flags["keys-only"] ? "" : `--- ${from}\n+++ ${to}\n`;
  const pairs = pairsOf(side.rows, rowsOf(scope));
  for await (const { pair } of planSteps(ctl.io, pairs, rules, tally, { isBesideOutput: true })) {
    const difference = await describe(ctl, pair, side, prefixes);
    if (ctl.format === "json") differences.push(difference);
    else if (!stdout.write(header + differenceText(ctl, difference)))
      await once(stdout, "drain", { signal });
    header = "";
  }
  const count = writeCountOf(tally.groups);
  const [same, leased] = [countOf(tally.groups, "same"), countOf(tally.groups, "leased")];
  if (ctl.format === "json")
    ctl.print(`${JSON.stringify({ from, to, differences, same, leased })}\n`);
  else {
    ctl.warn(`Found differences in ${count} of ${keysText(count + same)}.`);
    if (leased > 0) ctl.warn(leasedText(leased));
  }
  return count === 0 ? Exit.success : DIFFERENT;
}

function checkChoice({ flags, io }: Ctl, path: string | null): void {
  const hasOtherCluster = flags["other-endpoints"].length > 0;
  const given = [path, pointOf(flags), flags.snapshot].filter((each) => each !== null);
  const count = given.length + Number(hasOtherCluster);
  // Alone, --from-prefix compares two prefixes of one cluster.
  if (count > 1 || (count === 0 && flags["from-prefix"] === null))
    throw badArgs(
      "diff needs one thing to compare with: a document or a folder, --revision, --at, --snapshot, --other-endpoints, or --from-prefix",
    );
  // The plugin's proxy leads every connection to its own cluster.
  if (hasOtherCluster && io.environment[PLUGIN_CALL_VARIABLE] !== undefined)
    throw badArgs("kubectl quorate reaches one cluster: export the other, and compare with that");
}

async function openSide(
  ctl: Ctl,
  own: ClusterScope,
  prefixes: Prefixes,
  cleanup: DisposableStack,
): Promise<Side> {
  const { flags, io } = ctl;
  async function* moved(
    pages: AsyncIterable<readonly Wanted[]>,
  ): AsyncGenerator<Wanted, void, undefined> {
    for await (const page of pages)
      for (const { key, value, lease } of page)
        yield { key: movedKey(key, prefixes), value, lease };
  }
  if (flags.snapshot !== null) {
    const { snapshotPages } = await import("../../offline/snapshot-extract.ts");
    const rows = moved(snapshotPages(flags.snapshot, prefixes.fromPrefix, io));
    return { name: `snapshot ${flags.snapshot}`, rows, isPast: true };
  }
  const range = { prefix: prefixes.fromPrefix };
  const isOwn = flags["other-endpoints"].length === 0;
  const client = isOwn ? own.client : cleanup.adopt(await openOther(ctl), (each) => each.close());
  const point = pointOf(flags);
  const latest = isOwn ? { ...own, range } : await openScope(client, range, io.signal);
  const scope = await scopeAt(latest, point);
  return { name: nameOf(scope), rows: moved(pagesOf(scope)), isPast: point !== null };
}

/** The credentials of the first cluster are never sent to the other. */
function openOther({ flags, input }: Ctl): ReturnType<typeof openClient> {
  const otherFlags = {
    cacert: flags["other-cacert"],
    cert: flags["other-cert"],
    key: flags["other-key"],
    user: flags["other-user"],
    password: "",
    "auth-jwt-token": "",
    "insecure-skip-tls-verify": false,
    "discovery-srv": "",
  };
  const askPassword = (): Promise<string> => input.password("Password for the other cluster: ");
  return openClient({ ...flags, ...otherFlags }, flags["other-endpoints"], askPassword);
}

function nameOf({ cluster, revision }: ClusterScope): string {
  return `cluster ${cluster}, revision ${revision}`;
}

async function describe(
  { flags }: Ctl,
  { key, wanted, present }: Pair,
  { isPast }: Side,
  { prefix, fromPrefix }: Prefixes,
): Promise<Difference> {
  const rows = [present, wanted?.lease === 0n ? wanted : undefined];
  const [before, after] = isPast ? rows.toReversed() : rows;
  let kind: Difference["kind"] = "changed";
  if (before === undefined || after === undefined) kind = after ? "added" : "removed";
  if (flags["keys-only"]) return { key: shownKey(key), kind, value: null, diff: null };
  const options = { showsSecrets: flags["show-secrets"] };
  // A key can mark its value as a Secret, under either prefix.
  const sourceKey = movedKey(key, { prefix: fromPrefix, fromPrefix: prefix });
  const show = async (row: Wanted | undefined): Promise<ShownValue | null> => {
    if (row === undefined) return null;
    const shown = await showValue(key, row.value, options);
    return shown.isHidden || sourceKey === key ? shown : showValue(sourceKey, row.value, options);
  };
  const [old, value] = [await show(before), await show(after)];
  return { key: shownKey(key), kind, value: value ?? old, diff: diffValues(old, value) };
}

function differenceText({ io }: Ctl, difference: Difference): string {
  const { key, kind } = difference;
  const whole = { sign: kind === "changed" ? " " : SIGNS[kind], linesMax: VALUE_LINES_MAX };
  return textOf([
    `${SIGNS[kind]} ${key.text}`,
    ...valueLines(difference, columnsOf(io.stdout), whole),
  ]);
}
