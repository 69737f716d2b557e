/** Runs helm, which checks and renders the chart. */
import { join } from "node:path";
import { parseAllDocuments } from "yaml";
import { ROOT } from "../../support/scan.ts";
import { type Finished, run, tool } from "../../support/tools.ts";

export const CHART: string = join(ROOT, "charts/quorate-operator");

/** Any rendered object, as JSON. */
export interface Rendered {
  readonly kind: string;
  readonly metadata: {
    readonly name: string;
    readonly namespace?: string;
    readonly labels?: Readonly<Record<string, string>>;
    readonly annotations?: Readonly<Record<string, string>>;
  };
  readonly [field: string]: unknown;
}

/** Runs `helm ARGS`. Resolves with any exit code. */
export async function helm(...args: string[]): Promise<Finished> {
  return await run([tool("helm"), ...args]);
}

/** Renders the release `quorate` in the namespace `quorate-system`. Throws helm's error. */
export async function render(...values: string[]): Promise<string> {
  return await renderRelease("quorate-system/quorate", ...values);
}

/** `release`: NAMESPACE/NAME. */
export async function renderRelease(release: string, ...values: string[]): Promise<string> {
  const [namespace = "", name = ""] = release.split("/");
  const flags = [`--namespace=${namespace}`, "--kube-version=1.36"];
  const set = values.map((value) => `--set-json=${value}`);
  const { code, stdout, stderr } = await helm("template", name, CHART, ...flags, ...set);
  if (code !== 0) throw new Error(stderr);
  return stdout;
}

export function objectsOf(rendered: string): Rendered[] {
  return parseAllDocuments(rendered)
    .map((document) => document.toJS() as Rendered | null)
    .filter((object) => object !== null);
}
