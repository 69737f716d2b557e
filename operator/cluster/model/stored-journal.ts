/**
 * Converts the journal to and from the form in its ConfigMap. Only this file knows the old names under which renamed properties
 * are stored.
 */
import { withDefaults } from "../../api/apply-defaults.ts";
import type { Journal, LastGoodTemplate, Operation } from "./journal.ts";
import { REMEDIES } from "./remedies.ts";

/** For each property, by its name in the code: its stored name, and the same table for the properties inside it. */
type Names<Name extends string = string> = {
  readonly [Each in Name]?: { readonly stored: string; readonly inside?: Names };
};

const NAMES: Names<keyof Journal> = {
  pinned: { stored: "latched" },
  accepted: { stored: "adopted" },
  wakeSize: { stored: "asleep" },
  lastGood: {
    stored: "proven",
    inside: {
      pinned: { stored: "latched" },
      upgradedDisks: { stored: "outgrown" },
    } satisfies Names<keyof LastGoodTemplate>,
  },
  operation: {
    stored: "operation",
    inside: { divergentId: { stored: "odd" } } satisfies Names<keyof Operation<"RepairCorruption">>,
  },
};

/** The stored names of the objects and lists that every journal has. */
const REQUIRED_PARTS = ["latched", "adopted", "boot", "recreates", "history"] as const;

/**
 * Renames properties between their names in the code and their stored names. Keeps the order of the properties, and keeps those
 * that only a newer operator knows.
 */
function translated(
  value: unknown,
  names: Names | undefined,
  direction: "read" | "write",
): unknown {
  if (names === undefined || value === null || typeof value !== "object") return value;
  const entries = Object.entries(value).map(([key, part]) => {
    const isRowOfKey = ([name, row]: [string, Names[string]]): boolean =>
      key === (direction === "read" ? row?.stored : name);
    // A property without a row in `names` keeps its key.
    const [nameInCode = key, found] = Object.entries(names).find(isRowOfKey) ?? [];
    const storedName = found?.stored ?? key;
    const newKey = direction === "read" ? nameInCode : storedName;
    return [newKey, translated(part, found?.inside, direction)];
  });
  return Object.fromEntries(entries);
}

export function journalText(journal: Journal): string {
  return JSON.stringify(translated(journal, NAMES, "write"));
}

/** The journal cannot be read: it was edited, or a newer operator wrote it. */
export class JournalError extends Error {
  override readonly name = "JournalError";
}

function damaged(how: string, options?: ErrorOptions): JournalError {
  const remedy = `${REMEDIES.restoreJournal()}, or ${REMEDIES.deleteJournal()}`;
  return new JournalError(`the journal ${how}: ${remedy}`, options);
}

/** Throws a `JournalError` if the text is not a journal of version 1. */
export function parseJournal(text: string): Journal {
  let parsed: unknown;
  try {
    parsed = JSON.parse(text);
  } catch (thrown) {
    throw damaged("is not JSON", { cause: thrown });
  }
  if (parsed === null || typeof parsed !== "object" || !("version" in parsed))
    throw damaged("has no version");
  if (parsed.version !== 1) {
    const version = JSON.stringify(parsed.version);
    throw new JournalError(
      `the journal has version ${version}: run the newer operator that wrote it`,
    );
  }
  const missing = REQUIRED_PARTS.find((part) => !(Reflect.get(parsed, part) instanceof Object));
  if (missing !== undefined) throw damaged(`lacks "${missing}"`);
  try {
    return withAllDefaults(translated(parsed, NAMES, "read") as Journal);
  } catch (thrown) {
    throw damaged("has no valid spec", { cause: thrown });
  }
}

/** Fills in the defaults of the stored specs, since an operator of another version may not have known all of them. */
function withAllDefaults(journal: Journal): Journal {
  const { accepted, lastGood } = journal;
  return {
    ...journal,
    accepted: { ...accepted, spec: withDefaults(accepted.spec) },
    lastGood: lastGood === null ? null : { ...lastGood, spec: withDefaults(lastGood.spec) },
  };
}
