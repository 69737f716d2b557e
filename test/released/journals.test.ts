/** Journals of the operator that releases wrote, one for each step of each operation. */
import assert from "node:assert/strict";
import { it } from "node:test";
import { revised } from "../../operator/cluster/model/journal.ts";
import { parseJournal, journalText } from "../../operator/cluster/model/stored-journal.ts";
import { jsonOf, RELEASES } from "./releases.ts";

/** Paths with another value now. Added fields do not count. */
function changed(stored: unknown, now: unknown, path: string): string[] {
  if (typeof stored !== "object" || stored === null) return Object.is(stored, now) ? [] : [path];
  if (typeof now !== "object" || now === null) return [path];
  return Object.entries(stored).flatMap(([name, value]) =>
    changed(value, (now as Readonly<Record<string, unknown>>)[name], `${path}.${name}`),
  );
}

for (const release of RELEASES)
  it(`journals of release ${release} are read completely, and written so that it can read them again`, () => {
    const journals = Object.entries(jsonOf(release, "journals.json.gz") as object);
    assert.ok(journals.length > 40);
    for (const [name, stored] of journals) {
      const journal = parseJournal(JSON.stringify(stored));
      const written: unknown = JSON.parse(journalText(revised(journal, {})));
      assert.deepEqual(Object.keys(written as object), Object.keys(stored));
      assert.doesNotMatch(
        JSON.stringify(journal),
        /"(latched|adopted|proven|asleep|outgrown|odd)":/,
      );
      assert.deepEqual(changed(stored, written, name), [`${name}.revision`]);
    }
  });

it("the divergent member of a repair, which no recorded journal has, keeps its stored name", () => {
  const [stored] = Object.values(jsonOf("9eda67a4", "journals.json.gz") as object);
  const operation = { type: "RepairCorruption", odd: "a1" };
  const journal = parseJournal(JSON.stringify({ ...stored, operation }));
  assert.deepEqual(journal.operation, { type: "RepairCorruption", divergentId: "a1" });
  assert.deepEqual(JSON.parse(journalText(journal)).operation, operation);
});
