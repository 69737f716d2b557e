/** Shows a command that the user can copy into a shell, because the console itself never changes data. */
import type { VNode } from "preact";
import { useRef, useState } from "preact/hooks";

export function Command({ lead, text }: { readonly lead: string; readonly text: string }): VNode {
  const code = useRef<HTMLElement>(null);
  const [copied, setCopied] = useState<string | null>(null);
  const copy = async (): Promise<void> => {
    try {
      await navigator.clipboard.writeText(text);
      setCopied(text);
    } catch {
      // A browser may deny access to the clipboard. Select the text instead, so that the user can copy it.
      if (code.current !== null) getSelection()?.selectAllChildren(code.current);
    }
  };
  return (
    <div class="more command">
      <p>{lead}</p>
      <code class="key" ref={code}>
        {text.split(/(?<= )/).map((word, at) => (
          <span key={at}>{word}</span>
        ))}
      </code>
      <button class="button" onClick={() => void copy()}>
        {copied === text ? "Copied" : "Copy"}
      </button>
    </div>
  );
}
