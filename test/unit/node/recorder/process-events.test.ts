import assert from "node:assert/strict";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { describe, it, type TestContext } from "node:test";
import { causeOfStall } from "../../../../node/recorder/delay-events.ts";
import { EventRecord } from "../../../../node/recorder/event-record.ts";
import { ProcessEvents } from "../../../../node/recorder/process-events.ts";
import { ControlGroup } from "../../../../node/base/runtime/control-group.ts";
import { silentLogger } from "../../../../src/base/ports.ts";

type Files = Readonly<Record<string, string>>;

/** A process on a machine whose `/proc` and `/sys` have these files. `second` changes some, and lets a second pass. */
function machine(t: TestContext, files: Files) {
  const root = mkdtempSync(join(tmpdir(), "cgroup-"));
  t.after(() => rmSync(root, { recursive: true }));
  const time = { nowMs: 0, setByMs: 0 };
  t.mock.method(performance, "now", () => time.nowMs);
  t.mock.method(Date, "now", () => 1e12 + time.nowMs + time.setByMs);
  const write = (some: Files): void => {
    for (const [path, text] of Object.entries(some)) {
      mkdirSync(dirname(join(root, path)), { recursive: true });
      writeFileSync(join(root, path), `${text}\n`);
    }
  };
  write(files);
  const record = new EventRecord(join(root, "events"), silentLogger);
  const watch = new ProcessEvents(record, new ControlGroup(root));
  const second = (changed: Files = {}): void => {
    write(changed);
    time.nowMs += 1000;
    watch.tick();
  };
  second();
  return { record, watch, second, time };
}

const GROUPS = [
  {
    name: "version 2, with the quota one level above",
    files: {
      "proc/self/cgroup": "0::/pod/member",
      "sys/fs/cgroup/pod/member/cpu.max": "max 100000",
      "sys/fs/cgroup/pod/cpu.max": "50000 100000",
    },
    stat: "sys/fs/cgroup/pod/cpu.stat",
    time: (ms: number) => `throttled_usec ${ms * 1e3}`,
  },
  {
    name: "version 1, in a container that sees the host's path",
    files: {
      "proc/self/cgroup": "4:cpuset:/other\n3:cpu,cpuacct:/docker/abc\n0::/",
      "sys/fs/cgroup/cpu/cpu.cfs_quota_us": "50000",
      "sys/fs/cgroup/cpu/cpu.cfs_period_us": "100000",
    },
    stat: "sys/fs/cgroup/cpu/cpu.stat",
    time: (ms: number) => `throttled_time ${ms * 1e6}`,
  },
];

describe("events of the process", () => {
  for (const { name, files, stat, time } of GROUPS) {
    it(`tell new throttling in a control group of ${name}`, (t) => {
      const counters = (periods: number, throttled: number, ms: number): Files => ({
        [stat]: `nr_periods ${periods}\nnr_throttled ${throttled}\n${time(ms)}`,
      });
      const { record, watch, second } = machine(t, { ...files, ...counters(900, 500, 9000) });
      second(counters(910, 500, 9000));
      assert.deepEqual(record.list(), []);
      second(counters(920, 508, 9400));
      const [event] = record.list();
      assert.deepEqual([event?.kind, event?.percent, event?.totalMs], ["cpuThrottled", 80, 400]);
      const { cpuLimitMillis, throttledPercent } = watch.vitals();
      assert.deepEqual([cpuLimitMillis, throttledPercent], [500, 40]);
    });
  }

  it("tell throttling that happened while a member at rest did not read its control group", (t) => {
    const [{ files, stat }] = GROUPS;
    const { record, watch, second, time } = machine(t, { ...files, [stat]: "nr_periods 900" });
    time.nowMs += 1000;
    watch.tick(false);
    second({ [stat]: "nr_periods 920\nnr_throttled 8\nthrottled_usec 400000" });
    const [event] = record.list();
    assert.deepEqual([event?.kind, event?.percent, event?.totalMs], ["cpuThrottled", 40, 400]);
  });

  it("tell waits for memory", (t) => {
    const pressure = (micros: number): Files => ({
      "sys/fs/cgroup/memory.pressure": `some avg10=0.00 total=99000000\nfull avg10=0.00 total=${micros}`,
    });
    const { record, second } = machine(t, { "proc/self/cgroup": "0::/", ...pressure(7e6) });
    second(pressure(7.3e6));
    const [event] = record.list();
    assert.deepEqual([event?.cause, event?.totalMs, event?.percent], ["reclaim", 300, 30]);
  });

  it("tell each jump of the clock once, also without control groups", (t) => {
    const { record, second, time } = machine(t, {});
    for (const setByMs of [20, 60_020, 60_020, 20]) {
      time.setByMs = setByMs;
      second();
    }
    assert.deepEqual(
      record.list().map(({ cause, worstMs }) => `${cause} ${worstMs}`),
      ["forward 60000", "backward 60000"],
    );
  });
});

describe("the cause of a stall of one second", () => {
  const none = { wasContinued: false, cpuMs: 5, writeMs: 0, throttledMs: 0, runQueueMs: 0 };
  const cases = [
    ["busy", { cpuMs: 1000, runQueueMs: 50 }],
    ["disk", { writeMs: 1050 }],
    ["throttled", { cpuMs: 200, throttledMs: 800, runQueueMs: 800, writeMs: 900 }],
    ["starved", { cpuMs: 300, runQueueMs: 750 }],
    ["paused", { wasContinued: true, writeMs: 1050 }],
    ["paused", {}],
  ] as const;
  for (const [cause, evidence] of cases) {
    it(`is ${cause} with ${JSON.stringify(evidence)}`, () => {
      assert.equal(causeOfStall({ stallMs: 1000, ...none, ...evidence }), cause);
    });
  }
});

describe("a process without a free file descriptor", () => {
  it("goes on, although it cannot read its resident memory", (t) => {
    const { watch, second } = machine(t, { "proc/self/cgroup": "0::/" });
    t.mock.method(process, "constrainedMemory", () => 1024 ** 2);
    t.mock.method(process.memoryUsage, "rss", () => assert.fail("EMFILE"));
    second();
    assert.equal(watch.vitals().residentBytes, 0);
  });
});
