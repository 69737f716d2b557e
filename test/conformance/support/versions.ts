/** Differences between the versions of etcd with which Quorate is compared. */
import { execFileSync } from "node:child_process";
import { ETCD_VERSION } from "../../../node/base/runtime/version.ts";
import type { Product } from "../../support/cluster.ts";
import { tool } from "../../support/tools.ts";

/** Minor version of the installed etcd 3. */
export function etcdMinor(): number {
  minor ??= Number(/^etcdctl version: 3\.(\d+)/.exec(versionText())?.[1]);
  if (Number.isNaN(minor)) throw new Error(`this is no etcdctl 3: ${versionText()}`);
  return minor;
}

let minor: number | null = null;

function versionText(): string {
  return execFileSync(tool("etcdctl"), ["version"], { encoding: "utf8" });
}

/** Minor version that a cluster of this product reports. */
export function minorServedBy(product: Product): number {
  return product === "etcd" ? etcdMinor() : Number(ETCD_VERSION.split(".")[1]);
}

/** Converts the output of an earlier etcdctl to that of version 3.7. */
export function asPrintedBy37(output: string): string {
  if (etcdMinor() >= 7) return output;
  return withBoxes(output)
    // `endpoint status` used to print the term twice.
    .replace(/^("RaftIndex" : .*\n)"RaftTerm" : .*\n/gm, "$1");
}

/** Before 3.7, tables had ASCII borders. */
function withBoxes(output: string): string {
  let rules = 0;
  return output
    .split("\n")
    .map((line) => {
      if (/^\|.*\|$/.test(line))
        return line.replaceAll(/^\||\|$| \| /g, (bar) => bar.replace("|", "│"));
      if (!/^\+[-+]+\+$/.test(line)) return line;
      const [left, between, right] = ENDS[rules++ % ENDS.length] ?? ENDS[0];
      return `${left}${line.slice(1, -1).replaceAll("-", "─").replaceAll("+", between)}${right}`;
    })
    .join("\n");
}

const ENDS = [
  ["┌", "┬", "┐"],
  ["├", "┼", "┤"],
  ["└", "┴", "┘"],
] as const;
