/** The part of the console's keys page that shows the selected key: its value, its versions, and the differences between them. */
import type { VNode } from "preact";
import { useState } from "preact/hooks";
import { bytes, count } from "../base/format.ts";
import { Icon } from "../base/icon.tsx";
import { Badge, Card, Time } from "../base/parts.tsx";
import { linkTo, linkWith } from "../base/route.ts";
import { type Answer, useAnswer } from "../base/server.ts";
import { Loaded, None } from "../base/states.tsx";
import { CHANGE_TONES, useChanges } from "./changes.tsx";
import { Command } from "./command.tsx";
import { Diff, FORMAT_NAMES, Value } from "./value.tsx";

const EVERY_MS = 2_000;

type Version = Answer<"history">["versions"][number];

interface DetailProps {
  /** The key. Preact reserves the property `key` for itself. */
  readonly name: string;
  /** Only versions before this revision are listed. Undefined lists the newest versions. */
  readonly before: number | undefined;
}

export function Detail({ name, before }: DetailProps): VNode {
  const current = useAnswer("value", { key: name }, { everyMs: EVERY_MS });
  // A key that does not exist can be put and deleted again between two polls, which only a watch shows.
  const seen = useChanges({ key: name }, /* isPaused */ current.data !== null).data;
  // After a restore, a revision can recur with another value.
  const newest = current.data
    ? `${current.data.modRevision} ${current.data.value.text}`
    : JSON.stringify([seen?.total, seen?.gaps]);
  const hasLoaded = current.data !== undefined || current.error !== null;
  return (
    <>
      <section class="card detail" aria-label="Value">
        <header>
          <h2 class="key">{name}</h2>
          <a
            class="button"
            href={linkWith({ key: undefined, before: undefined })}
            aria-label="Close"
          >
            <Icon name="close" />
          </a>
        </header>
        <Loaded from={current}>
          {(data) =>
            data === null ? (
              <None icon="key" title="This key does not exist">
                If it was deleted recently, its versions are listed below.
              </None>
            ) : (
              <>
                <Facts {...data} />
                <Value name={name} revision={data.modRevision} value={data.value} />
              </>
            )
          }
        </Loaded>
      </section>
      {hasLoaded && <Versions name={name} before={before} newest={newest} />}
    </>
  );
}

function Facts({
  value,
  version,
  createRevision,
  modRevision,
  lease,
}: NonNullable<Answer<"value">>): VNode {
  const facts = {
    Format: FORMAT_NAMES[value.format],
    Size: bytes(value.bytes),
    Version: count(version),
    Revision: count(modRevision),
    "Created at revision": count(createRevision),
    "Field manager": value.manager,
    Lease: lease && (
      <a class="key" href={linkTo("leases", { lease })}>
        {lease}
      </a>
    ),
  };
  return (
    <dl class="facts">
      {Object.entries(facts).map(
        ([title, fact]) =>
          fact !== null && (
            <div key={title}>
              <dt>{title}</dt>
              <dd>{fact}</dd>
            </div>
          ),
      )}
    </dl>
  );
}

/**
 * Lists the key's versions. `newest` changes whenever the key does.
 *
 * The list is not polled. It follows the key by loading again whenever `newest` changes. It stops following once the user
 * clicks in it or pages back, because a busy key's list would otherwise keep moving. "Show the newest" resumes following.
 */
function Versions({ name, before, newest }: DetailProps & { readonly newest: string }): VNode {
  const [wasClicked, setWasClicked] = useState(false);
  const isFollowing = before === undefined && !wasClicked;
  // The value of `newest` for which the list was requested. A change of the option `version` repeats the request.
  const [loadedFor, setLoadedFor] = useState(newest);
  const history = useAnswer("history", { key: name, before }, { version: loadedFor });
  // The first request is left to finish, so that frequent writes cannot keep aborting it.
  if (isFollowing && history.data !== undefined && loadedFor !== newest) setLoadedFor(newest);
  const hasNewer = before !== undefined || loadedFor !== newest;
  const tools = hasNewer && !isFollowing && (
    <a class="button" href={linkWith({ before: undefined })} onClick={() => setWasClicked(false)}>
      Show the newest
    </a>
  );
  return (
    <Card title="Versions" tools={tools}>
      <Loaded from={history}>
        {({ versions, nextBeforeRevision }) => (
          <>
            {versions.length === 0 && <None icon="clock" title="No versions found" />}
            <ol class="versions" onClick={() => setWasClicked(true)}>
              {versions.map((version, at) => (
                <VersionRow
                  key={version.revision}
                  name={name}
                  version={version}
                  isFirst={at === 0}
                />
              ))}
            </ol>
            {nextBeforeRevision !== null && (
              <p class="more">
                <a href={linkWith({ before: nextBeforeRevision })}>Older versions</a>
              </p>
            )}
          </>
        )}
      </Loaded>
    </Card>
  );
}

interface VersionProps {
  readonly name: string;
  readonly version: Version;
}

function VersionRow({
  name,
  version,
  isFirst,
}: VersionProps & { readonly isFirst: boolean }): VNode {
  const { revision, kind, unixMs, isTimeVague, by, undoCommand, mayDropLease } = version;
  // Whether the user has opened or closed the row; null before the first click.
  const [isOpenByClick, setIsOpenByClick] = useState<boolean | null>(null);
  const isDeletion = kind === "deleted";
  const hasNothingToShow = isDeletion && undoCommand === null;
  // The first row starts open to show its change, unless that change created the key.
  const isOpen = !hasNothingToShow && (isOpenByClick ?? (isFirst && kind !== "created"));
  return (
    <li>
      <button
        class="version"
        aria-expanded={isOpen}
        disabled={hasNothingToShow}
        onClick={() => setIsOpenByClick(!isOpen)}
      >
        <Icon name="chevron" />
        <Badge tone={CHANGE_TONES[kind]}>{kind}</Badge>
        <b>Revision {count(revision)}</b>
        <span class="muted by">{by !== "unknown" && by}</span>
        {unixMs !== null && (
          <span class="muted">
            {isTimeVague && "before "}
            <Time unixMs={unixMs} />
          </span>
        )}
      </button>
      {isOpen && !isDeletion && <VersionContent name={name} version={version} />}
      {isOpen && undoCommand !== null && (
        <Command
          lead={[
            isDeletion
              ? "To undo this deletion, run this command."
              : "To restore this version, run this command.",
            "It asks before it writes.",
            mayDropLease
              ? "If the key's lease has ended, the key returns without one, and never expires."
              : "",
          ].join(" ")}
          text={undoCommand}
        />
      )}
    </li>
  );
}

/** Shows what a version has changed, or its whole value if there is no diff. */
function VersionContent({ name, version: { revision, unixMs } }: VersionProps): VNode {
  const answer = useAnswer("version", { key: name, revision }, { version: unixMs });
  const [showsWhole, setShowsWhole] = useState(false);
  return (
    <Loaded from={answer}>
      {(data) => {
        if (data === null) return <p class="more">This version has just been compacted.</p>;
        const whole = <Value name={name} revision={revision} value={data.value} />;
        if (data.diff === null) return whole;
        return (
          <>
            {showsWhole ? whole : <Diff diff={data.diff} isText={data.value.format === "text"} />}
            <p class="more">
              <button class="link" onClick={() => setShowsWhole(!showsWhole)}>
                {showsWhole ? "Show the differences" : "Show the whole value"}
              </button>
            </p>
          </>
        );
      }}
    </Loaded>
  );
}
