/** The pages with commands for Kubernetes, in reading order. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { ROOT } from "./scan.ts";
import { codeBlocks, sectionOf } from "./markdown.ts";

/** A whole page, or one section of a page whose other commands are for machines. */
const PARTS: readonly (readonly [page: string, section?: string])[] = [
  ["README.md"],
  ["docs/kubernetes.md"],
  ["docs/kubernetes-operations.md"],
  ["docs/recovery.md", "On Kubernetes"],
  ["docs/kubernetes-backups.md"],
  ["docs/live-migration.md", "On Kubernetes"],
  ["docs/standby.md", "On Kubernetes"],
  ["docs/kubernetes-applications.md"],
];

/** The whole pages. */
export const PAGES: readonly string[] = PARTS.flatMap(([page, section]) =>
  section === undefined ? [page] : [],
);

/** test/kubernetes/kubeadm types this one. */
export const KUBEADM_PAGE = "docs/kubeadm.md";

export const TEXT: string = PARTS.map(([page, section]) => {
  const text = readFileSync(join(ROOT, page), "utf8");
  return section === undefined ? text : sectionOf(text, section);
}).join("\n");

/** The blocks of shell commands on these pages. */
export const BLOCKS: readonly string[] = codeBlocks(TEXT)
  .filter(({ language }) => language === "sh")
  .map(({ code }) => code);
