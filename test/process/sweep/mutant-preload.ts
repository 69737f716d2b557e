/** Imported by a member that runs from its sources. Adds the bug that the query of this module's URL names. */
import { readFileSync } from "node:fs";
import { registerHooks } from "node:module";
import { MUTANTS } from "./mutants.ts";

const mutant = MUTANTS[new URL(import.meta.url).search.slice(1)];
if (mutant === undefined) throw new Error(`${import.meta.url} names no mutant`);
const changed = new URL(`../../../${mutant.file}`, import.meta.url);

registerHooks({
  load: (url, context, next) => {
    if (url !== changed.href) return next(url, context);
    const source = readFileSync(changed, "utf8").split(mutant.find).join(mutant.replace);
    return { format: "module-typescript", source, shortCircuit: true };
  },
});
