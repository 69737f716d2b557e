/** Metrics `quorate_budget_…`, with one series for each row of `memory-budgets.ts`. */
import type { Registry } from "prom-client";
import {
  type AccountName,
  ACCOUNTS,
  BUDGETS,
  STORE_BUDGETS,
  type StoreBudgetName,
} from "../../../src/api/memory-budgets.ts";
import { exposeLabeled, type Sample } from "../../../src/process/metrics.ts";
import type { Accounts } from "../../base/config/memory.ts";
import type { Replica } from "../../replica/consensus/replica.ts";

interface BudgetSources {
  readonly replica: Replica;
  readonly memory: Accounts;
}

export function exposeBudgets(registry: Registry, sources: BudgetSources): void {
  const gauge = (name: string, help: string, samples: () => Sample[]): void =>
    exposeLabeled(registry, "gauge", `quorate_budget_${name}`, help, ["budget"], samples);
  const ofAccounts = (read: (account: Accounts[AccountName]) => number): Sample[] =>
    Object.entries(ACCOUNTS).map(([name, { label }]) => [
      { budget: label },
      read(sources.memory[name as AccountName]),
    ]);
  const ofStore = (): Sample[] => {
    const bytes: Record<StoreBudgetName, number> = {
      storeBuffer: sources.replica.machine.buffer.memoryBytes,
      raftCache: sources.replica.raftStatus().cachedBytes,
      valueCache: sources.replica.machine.store.cacheBytes,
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
    BUDGETS.map(({ label, bytesOf }) => [{ budget: label }, bytesOf(sources.replica.config)]),
  );
  gauge("waiting", "Calls or connections that wait for room in a memory budget.", () =>
    ofAccounts(({ waitingCount }) => waitingCount),
  );
}
