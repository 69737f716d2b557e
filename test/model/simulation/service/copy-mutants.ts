/** Deliberate bugs with which members destroy the last right copy of a write. */
import { FENCED, NOT_SILENT } from "./differences.ts";
import { KEPT } from "./kept-writes.ts";
import { HEALTHY_STAYS } from "./member.ts";
import type { Mutant } from "./mutants.ts";

const EVERY_HASH_COUNTS = {
  file: "src/base/witnesses.ts",
  find: "group.filter(({ isWitness }) => isWitness).length",
  replace: "group.length",
};

export const COPY_MUTANTS: Readonly<Record<string, Mutant>> = {
  "a copy is a witness for its source, and the outvoted store is deleted": {
    ...EVERY_HASH_COUNTS,
    also: [
      {
        file: "node/replica/storage/discard-store.ts",
        find: '? "differs" : null',
        replace: "? null : null",
      },
      // Otherwise the store would last until the next rebuild.
      {
        file: "node/replica/storage/data-dir.ts",
        find: "if (mustKeepStore(path)) {",
        replace: 'if (isThere(join(path, "DOUBT"))) {',
      },
    ],
    claim: KEPT,
    needs: ["differences"],
  },
  "a copy is a witness for its source": {
    ...EVERY_HASH_COUNTS,
    claim: NOT_SILENT,
    needs: ["differences"],
  },
  "a comparison takes a peer with the same revision for one that is ahead": {
    file: "node/replica/integrity/hash-check.ts",
    find: "return theirs > revision ||",
    replace: "return theirs >= revision ||",
    claim: HEALTHY_STAYS,
  },
  "a restart lifts the fence of an outvoted member": {
    file: "node/replica/integrity/fence.ts",
    find: "this.#finding = whyOutvoted(storePath);",
    replace: "this.#finding = null;",
    claim: FENCED,
    needs: ["differences"],
  },
};
