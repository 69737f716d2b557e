/** What documents and folders have in common: their entries and limits. */
import { type Key, toKey } from "../../../../src/base/bytes.ts";
import { shownKey } from "../../../../src/reports/report.ts";
import { keysText } from "../changes/report.ts";

export type Form = "yaml" | "json" | "folder";

export interface Entry {
  readonly key: Uint8Array;
  readonly value: Uint8Array;
}

/** An input is read into memory. The YAML parser needs about ten times as much of it as the others. */
export const LIMITS: Readonly<Record<Form, { readonly bytes: number; readonly keys: number }>> = {
  yaml: { bytes: 32 * 1024 ** 2, keys: 200_000 },
  json: { bytes: 256 * 1024 ** 2, keys: 1_000_000 },
  folder: { bytes: 256 * 1024 ** 2, keys: 1_000_000 },
};

const FORM_NAMES = { yaml: "a YAML document", json: "a JSON document", folder: "a folder" };

export function limitText(form: Form): string {
  const { bytes, keys } = LIMITS[form];
  const advice = form === "yaml" ? "Use JSON" : "Split the keys by prefix";
  return `${FORM_NAMES[form]} may have at most ${bytes / 1024 ** 2} MiB and ${keys} keys. ${advice}`;
}

/** The form that the ending of a document's name stands for, or null. */
export function formOfName(path: string): "yaml" | "json" | null {
  if (/\.json$/i.test(path)) return "json";
  return /\.ya?ml$/i.test(path) ? "yaml" : null;
}

export function hasPrefix(key: Uint8Array, prefix: Key): boolean {
  return toKey(key).startsWith(prefix);
}

export function quoted(key: Uint8Array | string): string {
  return `"${shownKey(Buffer.from(key)).text}"`;
}

export function leasedText(count: number): string {
  return `Left out ${keysText(count)} with a lease.`;
}
