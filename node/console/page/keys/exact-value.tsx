/** Copies or downloads the stored bytes of a value. The text that the page shows may be cut, indented, or decoded. */
import type { VNode } from "preact";
import { useEffect, useState } from "preact/hooks";
import { sentence } from "../base/format.ts";
import { request, toServerError } from "../base/server.ts";

const TIMEOUT_MS = 60_000;

/** One version of a key. Preact reserves the property `key` for itself. */
export interface VersionId {
  readonly name: string;
  readonly revision: number;
}

export function ExactValue({ name, revision }: VersionId): VNode {
  const [outcome, setOutcome] = useState("");
  useEffect(() => setOutcome(""), [name, revision]);
  const deliver = async (use: (bytes: Blob) => Promise<string> | string): Promise<void> => {
    try {
      const response = await request(
        "bytes",
        { key: name, revision },
        AbortSignal.timeout(TIMEOUT_MS),
      );
      setOutcome(await use(await response.blob()));
    } catch (thrown) {
      setOutcome(sentence(toServerError(thrown).message));
    }
  };
  const download = (bytes: Blob): string => {
    // The type of the blob is that of the response, which no browser renders.
    const href = URL.createObjectURL(bytes);
    Object.assign(document.createElement("a"), {
      href,
      download: /[^/]+$/.exec(name)?.[0] ?? "value",
    }).click();
    setTimeout(() => URL.revokeObjectURL(href), TIMEOUT_MS);
    return "";
  };
  return (
    <p class="more exact">
      <button class="button" onClick={() => void deliver(copy)}>
        Copy the value
      </button>
      <button class="button" onClick={() => void deliver(download)}>
        Download
      </button>
      <span role="status">{outcome}</span>
    </p>
  );
}

async function copy(blob: Blob): Promise<string> {
  const bytes = new Uint8Array(await blob.arrayBuffer());
  const text = textOf(bytes);
  const base64 = (): string =>
    btoa(Array.from(bytes, (byte) => String.fromCharCode(byte)).join(""));
  return await navigator.clipboard.writeText(text ?? base64()).then(
    () => (text === null ? "Copied as Base64, because the value is not text." : "Copied."),
    () => "The browser denies access to the clipboard. Download the value instead.",
  );
}

/** Returns null for bytes that the clipboard would not keep as text. */
function textOf(bytes: Uint8Array): string | null {
  try {
    return bytes.includes(0)
      ? null
      : new TextDecoder("utf-8", { fatal: true, ignoreBOM: true }).decode(bytes);
  } catch {
    return null;
  }
}
