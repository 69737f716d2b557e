/** The pages with commands for Kubernetes, in reading order. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { ROOT } from "../conventions/scan.ts";
import { codeBlocks } from "./markdown.ts";

export const PAGES: readonly string[] = [
  "README.md",
  "docs/kubernetes.md",
  "docs/kubernetes-operations.md",
  "docs/kubernetes-backups.md",
  "docs/kubernetes-follow.md",
  "docs/kubernetes-applications.md",
  "docs/kubernetes-gitops.md",
];

/** test/kubeadm types this one. */
export const KUBEADM_PAGE = "docs/kubeadm.md";

export const TEXT: string = PAGES.map((path) => readFileSync(join(ROOT, path), "utf8")).join("\n");

/** The blocks of shell commands on these pages. */
export const BLOCKS: readonly string[] = codeBlocks(TEXT)
  .filter(({ language }) => language === "sh")
  .map(({ code }) => code);
