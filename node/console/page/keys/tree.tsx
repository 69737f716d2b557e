/** Shows folders and keys as a tree. An open folder shows one page of entries at a time, however many keys it has. */
import type { VNode } from "preact";
import { useEffect, useRef, useState } from "preact/hooks";
import { count } from "../base/format.ts";
import { Icon } from "../base/icon.tsx";
import { Crumbs } from "../base/prefix.tsx";
import { linkWith } from "../base/route.ts";
import { type Answer, useAnswer } from "../base/server.ts";
import { Given, Loaded, None, Total } from "../base/states.tsx";

const TREE_REFRESH_MS = 3_000;
/** Open folders are refreshed less often, because there may be many of them. */
const FOLDER_REFRESH_MS = 10_000;
/**
 * A folder that is the only entry of its parent opens by itself, down to this depth. The limit is needed because a key may have
 * any number of slashes, and each level takes a request.
 */
const OPENED_LEVEL_MAX = 8;

/** One page of the keys and folders directly below a prefix. `next` is where the next page starts, if there is one. */
type Level = Answer<"keys">;
type Entry = Level["entries"][number];

/** Where in the tree a list of entries is shown. */
interface Place {
  readonly prefix: string;
  /** The key whose details are open. */
  readonly selected: string | undefined;
  readonly depth: number;
}

/**
 * Shows the entries below `prefix`, starting at the key `from`. If the prefix does not end in a slash, it may be the name of a
 * deleted key. So unless a current key has that name, a link offers to look for one.
 */
export function Tree(props: {
  readonly prefix: string;
  readonly from: string | undefined;
  readonly selected: string | undefined;
  readonly linkOf: (prefix: string) => string;
}): VNode {
  const { prefix, from, selected, linkOf } = props;
  const level = useAnswer("keys", { prefix, from }, { everyMs: TREE_REFRESH_MS });
  const mayBeKeyName = /[^/]$/.test(prefix);
  // The server escapes a space at the end of a key.
  const keyName = prefix.replace(/ $/, String.raw`\x20`);
  // The `from` of each page that has been seen, by the `from` of the page after it.
  const earlier = useRef(new Map<string, string | undefined>()).current;
  if (level.data?.next) earlier.set(level.data.next.text, from);
  // A link to another page disappears with its page, so the focus moves to the new one.
  const tree = useRef<HTMLDivElement>(null);
  const focusedFrom = useRef(from);
  useEffect(() => {
    if (tree.current === null || focusedFrom.current === from) return;
    focusedFrom.current = from;
    if (document.activeElement === document.body) tree.current.focus();
  });
  return (
    <section class="card tree" aria-label="Tree">
      <header>
        <Crumbs prefix={prefix} linkOf={linkOf} />
        <span class="muted total">
          <Given from={level}>{({ keys }) => <Total count={keys} noun="key" />}</Given>
        </span>
      </header>
      {from !== undefined && (
        <p class="more">
          Starting at <span class="key">{from}</span>.{" "}
          {earlier.get(from) !== undefined && (
            <>
              <a href={linkWith({ from: earlier.get(from) })}>Previous page</a> ·{" "}
            </>
          )}
          <a href={linkWith({ from: undefined })}>Back to the first page</a>
        </p>
      )}
      <Loaded from={level}>
        {(data) =>
          data.entries.length === 0 && data.next === null ? (
            <NoKeys prefix={prefix} isFirstPage={from === undefined} />
          ) : (
            <>
              <div ref={tree} role="tree" aria-label="Keys" tabIndex={0} onKeyDown={onTreeKey}>
                <Entries level={data} prefix={prefix} selected={selected} depth={1} />
              </div>
              {mayBeKeyName &&
                level.state === "current" &&
                from === undefined &&
                data.entries[0]?.text !== keyName && (
                  <p class="more">
                    No current key has exactly this name. <DeletedLink name={prefix} />
                  </p>
                )}
            </>
          )
        }
      </Loaded>
    </section>
  );
}

function NoKeys({
  prefix,
  isFirstPage,
}: {
  readonly prefix: string;
  readonly isFirstPage: boolean;
}): VNode {
  if (!isFirstPage) return <None icon="search" title="There are no further keys" />;
  return prefix === "" ? (
    <None icon="search" title="There are no keys">
      To add one, run <code>quorate ctl put greeting hello</code>
    </None>
  ) : (
    <None icon="search" title="No current key has this prefix">
      The search matches only the beginning of a key. <DeletedLink name={prefix} />
    </None>
  );
}

/**
 * A link that looks for the versions of a deleted key. The search box does not look for them by itself, because etcd has to read
 * the history of all keys for that, which is too costly for each typed letter.
 */
function DeletedLink({ name }: { readonly name: string }): VNode {
  return <a href={linkToKey(name)}>Look for a deleted key with this name</a>;
}

/** Returns the link to a key's details. Clearing the parameter `before` makes them list the newest versions. */
function linkToKey(key: string): string {
  return linkWith({ key, before: undefined });
}

function reveal(element: HTMLElement | null): void {
  // A new element is not in the document yet.
  requestAnimationFrame(() => element?.scrollIntoView({ block: "nearest" }));
}

function Entries({ level, ...place }: Place & { readonly level: Level }): VNode {
  const { entries, next } = level;
  return (
    <>
      {entries.map((entry) =>
        entry.kind === "folder" ? (
          <Folder
            key={`folder ${entry.text}`}
            entry={entry}
            isAlone={entries.length === 1}
            {...place}
          />
        ) : (
          <a
            key={`key ${entry.text}`}
            role="treeitem"
            tabIndex={-1}
            aria-level={place.depth}
            aria-selected={entry.text === place.selected}
            href={linkToKey(entry.text)}
            ref={entry.text === place.selected ? reveal : null}
          >
            <Icon name="key" />
            <Name entry={entry} prefix={place.prefix} />
            {entry.hasLease === true && (
              <span class="muted" role="img" aria-label="has a lease" title="Has a lease">
                <Icon name="clock" />
              </span>
            )}
          </a>
        ),
      )}
      {next !== null && (
        <a
          class="next"
          role="treeitem"
          tabIndex={-1}
          aria-level={place.depth}
          href={linkWith({ prefix: place.prefix, from: next.text })}
        >
          Next page
        </a>
      )}
    </>
  );
}

function Folder(
  props: Place & { readonly entry: Entry & { kind: "folder" }; readonly isAlone: boolean },
): VNode {
  const { entry, isAlone, prefix, selected, depth } = props;
  const mayOpen = depth <= OPENED_LEVEL_MAX;
  const hasSelected = mayOpen && selected?.startsWith(entry.text) === true;
  const [isOpen, setIsOpen] = useState(hasSelected || (mayOpen && isAlone));
  useEffect(() => setIsOpen((was) => was || hasSelected), [selected]);
  return (
    <>
      <div
        role="treeitem"
        tabIndex={-1}
        aria-level={depth}
        aria-expanded={isOpen}
        onClick={() => setIsOpen(!isOpen)}
      >
        <Icon name="chevron" />
        <Icon name="folder" />
        <Name entry={entry} prefix={prefix} />
        <span class="muted">{count(entry.keys)}</span>
      </div>
      {isOpen && <Contents prefix={entry.text} selected={selected} depth={depth + 1} />}
    </>
  );
}

function Contents(place: Place): VNode {
  const level = useAnswer("keys", { prefix: place.prefix }, { everyMs: FOLDER_REFRESH_MS });
  return (
    <div role="group">
      <Loaded from={level}>{(data) => <Entries level={data} {...place} />}</Loaded>
    </div>
  );
}

/** Shows the part of an entry's name after the prefix's last slash. If that part is empty, shows the whole key. */
function Name({ entry, prefix }: { readonly entry: Entry; readonly prefix: string }): VNode {
  const name = entry.text
    .split("/")
    .slice(prefix.split("/").length - 1)
    .join("/");
  return (
    <span class="key name" title={entry.text}>
      {name === "" ? entry.text : name}
    </span>
  );
}

/** Handles the keyboard as the ARIA Authoring Practices describe it for a tree view. */
function onTreeKey(event: KeyboardEvent & { readonly currentTarget: HTMLElement }): void {
  if (event.altKey || event.ctrlKey || event.metaKey) return;
  const items = [...event.currentTarget.querySelectorAll<HTMLElement>("[role=treeitem]")];
  const at = items.findIndex((item) => item === event.target);
  const item = items[at];
  if (item === undefined && event.target !== event.currentTarget) return;
  const parent = item?.closest("[role=group]")?.previousElementSibling as HTMLElement | undefined;
  const actions: Readonly<Record<string, () => void>> = {
    ArrowDown: () => items[at + 1]?.focus(),
    ArrowUp: () => items[at - 1]?.focus(),
    ArrowRight: () => (item?.ariaExpanded === "false" ? item.click() : items[at + 1]?.focus()),
    ArrowLeft: () => (item?.ariaExpanded === "true" ? item.click() : parent?.focus()),
    Home: () => items[0]?.focus(),
    End: () => items.at(-1)?.focus(),
    Enter: () => item?.click(),
    " ": () => item?.click(),
  };
  const action = actions[event.key];
  if (action === undefined) return;
  event.preventDefault();
  action();
}
