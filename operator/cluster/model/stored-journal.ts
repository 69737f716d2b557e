/**
 * Converts the journal to and from the JSON in its ConfigMap. Some properties were renamed in the code, but are still stored
 * under their old names, so that earlier releases can still read the journal. Only this file knows the old names.
 */
import { withDefaults } from "../../api/apply-defaults.ts";
import type { Journal, LastGoodTemplate, Operation } from "./journal.ts";
import { REMEDIES } from "./remedies.ts";

/** Maps a property's name in the code to its `stored` name. `inside` does the same for the properties of a nested object. */
type StoredNames<Name extends string = string> = {
  readonly [Each in Name]?: { readonly stored: string; readonly inside?: StoredNames };
};

const STORED_NAMES: StoredNames<keyof Journal> = {
  pinned: { stored: "latched" },
  accepted: { stored: "adopted" },
  wakeSize: { stored: "asleep" },
  lastGood: {
    stored: "proven",
    inside: {
      pinned: { stored: "latched" },
      upgradedDisks: { stored: "outgrown" },
    } satisfies StoredNames<keyof LastGoodTemplate>,
  },
  operation: {
    stored: "operation",
    inside: { divergentId: { stored: "odd" } } satisfies StoredNames<
      keyof Operation<"RepairCorruption">
    >,
  },
};

/** The stored names of the objects and lists that every journal has. */
const REQUIRED_PARTS = ["latched", "adopted", "boot", "recreates", "history"] as const;

/**
 * Renames properties between their names in the code and their stored names. Keeps the order of the properties, and keeps those
 * that only a newer operator knows.
 */
function renameProperties(
  value: unknown,
  names: StoredNames | undefined,
  direction: "read" | "write",
): unknown {
  if (names === undefined || value === null || typeof value !== "object") return value;
  const entries = Object.entries(value).map(([key, part]) => {
    const { newKey, inside } = renameKey(key, names, direction);
    return [newKey, renameProperties(part, inside, direction)];
  });
  return Object.fromEntries(entries);
}

/** Returns a property's name after the conversion, and the table for its value. A key that is not in `names` stays as it is. */
function renameKey(
  key: string,
  names: StoredNames,
  direction: "read" | "write",
): { readonly newKey: string; readonly inside: StoredNames | undefined } {
  for (const [nameInCode, row] of Object.entries(names)) {
    if (row === undefined) continue;
    const { stored, inside } = row;
    if (direction === "read" && key === stored) return { newKey: nameInCode, inside };
    if (direction === "write" && key === nameInCode) return { newKey: stored, inside };
  }
  return { newKey: key, inside: undefined };
}

export function journalText(journal: Journal): string {
  return JSON.stringify(renameProperties(journal, STORED_NAMES, "write"));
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
    return withAllDefaults(renameProperties(parsed, STORED_NAMES, "read") as Journal);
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
