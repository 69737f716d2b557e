/** Generates docs/reference/memory.md: each budget of a member's memory, and what happens when it is full. */
import { BUDGETS } from "../../../../src/api/memory-budgets.ts";
import { code, GENERATED, page, table } from "./markdown.ts";

const INTRODUCTION = `The metrics \`quorate_budget_…\` show these budgets. [Share a cluster](../tenants.md#when-memory-is-short) has the rule that all of them
follow, and [Settings](settings.md#memory-budgets) their sizes under a memory limit.`;

export function memoryPage(): string {
  return page(
    "# Memory budgets",
    GENERATED,
    INTRODUCTION,
    table(
      ["budget", "holds", "size", "when it is full"],
      BUDGETS.map(({ label, holds, size, whenFull }) => [code(label), holds, size, whenFull]),
    ),
  );
}
