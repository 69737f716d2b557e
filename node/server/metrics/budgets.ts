/** Metrics `quorate_budget_…`, with one series for each row of `memory-budgets.ts`. */
import type { Registry } from "prom-client";
import {
  type AccountName,
  ACCOUNTS,
  BUDGETS,
  STORE_BUDGETS,
  type StoreBudgetName,
} from "../../../src/api/memory-budgets.ts";
import type { MemoryAccount } from "../../../src/base/memory-account.ts";
import { exposeLabeled, type Sample } from "../../../src/process/metrics.ts";
import type { Member } from "../member/member.ts";

export function exposeBudgets(registry: Registry, member: Member): void {
  const gauge = (name: string, help: string, samples: () => Sample[]): void =>
    exposeLabeled(registry, "gauge", `quorate_budget_${name}`, help, ["budget"], samples);
  const ofAccounts = (read: (account: MemoryAccount) => number): Sample[] =>
    Object.entries(ACCOUNTS).map(([name, { label }]) => [
      { budget: label },
      read(member.memory[name as AccountName]),
    ]);
  const ofStore = (): Sample[] => {
    const bytes: Record<StoreBudgetName, number> = {
      storeBuffer: member.machine.buffer.memoryBytes,
      raftCache: member.raftStatus().cachedBytes,
      valueCache: member.machine.store.cacheBytes,
    };
    return Object.entries(STORE_BUDGETS).map(([name, { label }]) => [
      { budget: label },
      bytes[name as StoreBudgetName],
    ]);
  };
  gauge("used_bytes", "Bytes in use of a memory budget. Caches fill theirs and stay full.", () => [
    ...ofAccounts(({ bytes }) => bytes),
    ...ofStore(),
  ]);
  gauge("limit_bytes", "Size of a memory budget.", () =>
    BUDGETS.map(({ label, bytesOf }) => [{ budget: label }, bytesOf(member.config)]),
  );
  gauge("waiting", "Calls or connections that wait for room in a memory budget.", () =>
    ofAccounts(({ waitingCount }) => waitingCount),
  );
}
