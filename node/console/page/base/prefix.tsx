/** Components with which the user chooses a key prefix. */
import type { VNode } from "preact";
import { useEffect, useRef, useState } from "preact/hooks";
import { Icon } from "./icon.tsx";

const TYPING_PAUSE_MS = 250;

interface PrefixProps {
  readonly prefix: string;
  /** Returns the URL of the page for another prefix. */
  readonly linkOf: (prefix: string) => string;
}

/**
 * A search box that navigates to the typed prefix when typing pauses. It replaces the current entry of the browser's history,
 * unless `keepsEntry` says that the user may want to go back to it.
 */
export function PrefixSearch({
  prefix,
  linkOf,
  keepsEntry = false,
}: PrefixProps & { readonly keepsEntry?: boolean }): VNode {
  // The draft is the typed text for as long as the URL has another prefix. It is null once the URL has caught up.
  const [draft, setDraft] = useState<string | null>(null);
  const timer = useRef(0);
  useEffect(() => () => clearTimeout(timer.current), []);
  useEffect(() => setDraft((typed) => (typed === prefix ? null : typed)), [prefix, draft]);
  const onInput = (typed: string): void => {
    setDraft(typed);
    clearTimeout(timer.current);
    timer.current = window.setTimeout(
      () => location[keepsEntry ? "assign" : "replace"](linkOf(typed)),
      TYPING_PAUSE_MS,
    );
  };
  return (
    <label class="search">
      <Icon name="search" />
      <input
        type="search"
        aria-label="Prefix"
        aria-keyshortcuts="/"
        placeholder="Search by prefix"
        title="Type any byte as \xNN, and a backslash as \\"
        autocomplete="off"
        autocapitalize="off"
        spellcheck={false}
        value={draft ?? prefix}
        onInput={(event) => onInput(event.currentTarget.value)}
      />
      <kbd aria-hidden="true">/</kbd>
    </label>
  );
}

/** A link to each folder above the prefix. */
export function Crumbs({ prefix, linkOf }: PrefixProps): VNode {
  // Splits after each slash that ends a name: "/registry/pods/a" becomes "/registry/", "pods/", and "a".
  const names = prefix.match(/\/*[^/]+\/?|\/+/g) ?? [];
  return (
    <nav class="crumbs" aria-label="Path">
      <a href={linkOf("")} aria-current={names.length === 0}>
        All keys
      </a>
      {names.map((name, at) => (
        <span key={at}>
          <Icon name="chevron" />
          <a
            class="key"
            href={linkOf(names.slice(0, at + 1).join(""))}
            aria-current={at === names.length - 1}
          >
            {name}
          </a>
        </span>
      ))}
    </nav>
  );
}
