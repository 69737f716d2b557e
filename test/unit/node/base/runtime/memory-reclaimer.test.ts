import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { describe, it } from "node:test";
import { promisify } from "node:util";
import {
  MemoryReclaimer,
  type ProcessMemory,
} from "../../../../../node/base/runtime/memory-reclaimer.ts";

const MIB = 1024 * 1024;
const ELECTION_MS = 1000;

/** A simulated process. A collection takes `msPerMiB` for each MiB of the heap, and leaves `liveMiB`. */
class World implements ProcessMemory {
  time = 0;
  load = 0;
  writesEach = 0;
  isStalled = false;
  liveMiB = 40;
  garbageMiB = 60;
  msPerMiB = 1;
  /** Factor by which other processes slow a collection down. */
  contention = 1;
  processor = 0;
  collections = 0;
  poolDrops = 0;
  trims = 0;
  trimMs = 0;
  reclaimer = new MemoryReclaimer(this, ELECTION_MS);

  now(): number {
    return this.time;
  }

  processorMs(): number {
    return this.processor;
  }

  residentBytes(): number {
    return this.heapBytes();
  }

  heapBytes(): number {
    return (this.liveMiB + this.garbageMiB) * MIB;
  }

  busy(): number {
    return this.load;
  }

  writes(): number {
    return this.writesEach;
  }

  isWaiting(): boolean {
    return this.isStalled;
  }

  dropPools(): void {
    this.poolDrops++;
  }

  trim(): void {
    this.time += this.trimMs;
    this.trims++;
  }

  collect(): void {
    const ms = this.heapBytes() * (this.msPerMiB / MIB);
    this.processor += ms;
    this.time += ms * this.contention;
    this.garbageMiB = 0;
    this.collections++;
  }

  ticks(count: number): number {
    const before = this.collections;
    for (let tick = 0; tick < count; tick++) {
      this.time += 500;
      this.reclaimer.tick();
    }
    return this.collections - before;
  }
}

/** A process after its start, which has collected its first garbage. */
function started(): World {
  const world = new World();
  world.garbageMiB = 10;
  world.ticks(20);
  return world;
}

describe("the memory reclaimer", () => {
  it("collects after a burst of load, not during it", () => {
    const world = started();
    world.garbageMiB = 100;
    world.load = 0.6;
    assert.equal(world.ticks(100), 0);
    world.load = 0.01;
    assert.equal(world.ticks(1), 0, "a short pause of the load is not its end");
    assert.equal(world.ticks(1), 1);
  });

  it("does not take a stall of the disk for the end of a burst", () => {
    const world = started();
    world.garbageMiB = 100;
    world.isStalled = true;
    assert.equal(world.ticks(10), 0);
    world.isStalled = false;
    assert.equal(world.ticks(2), 1);
  });

  it("keeps the optimized code through a pause between two small bursts", () => {
    for (const world of [started(), new World()]) {
      world.garbageMiB += 40;
      world.load = 0.6;
      world.ticks(100);
      world.load = 0.01;
      assert.equal(world.ticks(59), 0);
      assert.equal(world.ticks(1), 1, "after 30 seconds the load has ended");
    }
  });

  it("does not collect during the start", () => {
    const world = new World();
    world.time = 5_000;
    world.reclaimer = new MemoryReclaimer(world, ELECTION_MS);
    assert.equal(world.ticks(19), 0);
    assert.equal(world.ticks(1), 1);
  });

  it("does not collect again until memory has grown", () => {
    const world = started();
    assert.equal(world.ticks(1000), 0);
    world.garbageMiB = 4;
    assert.equal(world.ticks(1000), 0);
    world.garbageMiB = 6;
    assert.equal(world.ticks(1000), 1);
  });

  it("requires more garbage while there are a few requests", () => {
    const world = started();
    world.load = 0.05;
    world.garbageMiB = 20;
    assert.equal(world.ticks(1000), 0);
    world.garbageMiB = 30;
    assert.equal(world.ticks(1000), 1);
  });

  it("requires even more garbage while there are a few writes", () => {
    const world = started();
    world.load = 0.01;
    world.writesEach = 1;
    world.garbageMiB = 90;
    assert.equal(world.ticks(1000), 0);
    world.writesEach = 0;
    assert.equal(world.ticks(59), 0, "a pause of the writes is not their end");
    assert.equal(world.ticks(1), 1);
    world.writesEach = 1;
    world.garbageMiB = 100;
    assert.equal(world.ticks(1000), 1);
  });

  it("does not interrupt a steady stream of writes, however little time they take", () => {
    const world = started();
    world.load = 0.08;
    world.writesEach = 30;
    world.garbageMiB = 100;
    assert.equal(world.ticks(1000), 0);
    world.writesEach = 1;
    assert.equal(world.ticks(2), 1);
  });

  it("blocks the event loop for at most a twentieth of the time", () => {
    const world = started();
    world.msPerMiB = 2;
    const began = world.time;
    let stoppedMs = 0;
    for (let round = 0; round < 400; round++) {
      world.garbageMiB = 30;
      stoppedMs += world.ticks(1) * 140;
    }
    assert.ok(stoppedMs > 0);
    assert.ok(stoppedMs <= (world.time - began) / 20 + 140, `${stoppedMs} ms`);
  });

  it("does not collect if that would take a large part of an election timeout", () => {
    const world = new World();
    world.liveMiB = 150; // About two million keys.
    assert.equal(world.ticks(100), 0);
    const measured = started();
    measured.msPerMiB = 8;
    measured.garbageMiB = 30;
    assert.equal(measured.ticks(10), 1, "the estimate comes from the previous collection");
    measured.garbageMiB = 30;
    measured.time += 60_000;
    assert.equal(measured.ticks(8), 0, "the last collection took too long");
    assert.equal(measured.ticks(400), 1, "the bad measurement has lost weight");
  });

  it("waits only briefly after other processes have slowed a collection down", () => {
    const world = started();
    world.contention = 4;
    world.garbageMiB = 30;
    assert.equal(world.ticks(4), 1);
    world.garbageMiB = 30;
    world.time += 60_000;
    assert.equal(world.ticks(4), 0, "they may still be busy");
    assert.equal(world.ticks(50), 1);
  });

  it("returns the pages of collected garbage to the system", async () => {
    const moduleUrl = new URL(
      "../../../../../node/base/runtime/memory-reclaimer.ts",
      import.meta.url,
    ).href;
    const script = `
      import { MemoryReclaimer, processMemory } from ${JSON.stringify(moduleUrl)};
      const memory = processMemory();
      const reclaimer = new MemoryReclaimer({ ...memory, now: () => memory.now() * 100 }, 4_000_000);
      const before = memory.residentBytes();
      let kept = [];
      for (let at = 0; at < 600_000; at++) kept.push({ at, around: [at] });
      const full = memory.residentBytes();
      kept = [];
      await new Promise((resolve) => {
        const timer = setInterval(() => {
          if (!reclaimer.tick()) return;
          clearInterval(timer);
          resolve();
        }, 50);
      });
      console.log(JSON.stringify({ before, full, after: memory.residentBytes() }));
    `;
    const { stdout } = await promisify(execFile)(process.execPath, [
      "--input-type=module",
      "--eval",
      script,
    ]);
    const { before, full, after } = JSON.parse(stdout) as Record<string, number> as {
      before: number;
      full: number;
      after: number;
    };
    assert.ok(full > before + 40 * MIB, `${full - before} bytes of garbage`);
    assert.ok(after < before + (full - before) / 2, `${after - before} bytes are left`);
  });
});

it("the memory of a process without free file descriptors can be measured", async () => {
  const module = new URL("../../../../../node/base/runtime/memory-reclaimer.ts", import.meta.url);
  const script = `
    const memory = (await import(${JSON.stringify(module.href)})).processMemory();
    const { openSync, writeSync } = await import("node:fs");
    try { for (;;) openSync("/dev/null"); } catch {}
    writeSync(1, JSON.stringify([memory.residentBytes(), memory.heapBytes() > 0]));`;
  const limited = ["-c", 'ulimit -n 64 && exec "$@"', "sh", process.execPath];
  const { stdout } = await promisify(execFile)("sh", [
    ...limited,
    "--input-type=module",
    "-e",
    script,
  ]);
  assert.equal(stdout, "[0,true]");
});

it("the pools of buffers are emptied once after each burst, even if no collection is due", () => {
  const world = new World();
  world.ticks(100);
  const before = world.poolDrops;
  world.load = 1;
  world.ticks(10);
  assert.equal(world.poolDrops, before);
  world.load = 0;
  assert.equal(world.ticks(100), 0);
  assert.equal(world.poolDrops, before + 1);
});

describe("a trim", () => {
  function trimsIn(world: World, ticks: number): number {
    const before = world.trims;
    world.ticks(ticks);
    return world.trims - before;
  }

  it("follows a collection, runs every two seconds under load and once after it, and not at rest", () => {
    const world = new World();
    assert.equal(trimsIn(world, 100), 1);
    assert.equal(world.collections, 1);
    world.load = 1;
    assert.equal(trimsIn(world, 40), 10);
    world.load = 0;
    assert.equal(trimsIn(world, 100), 1);
  });

  it("is rare if it is slow, and is left out in a large process", () => {
    const world = new World();
    world.load = 1;
    world.trimMs = 100;
    assert.equal(trimsIn(world, 120), 3);
    world.liveMiB = 400;
    assert.equal(trimsIn(world, 120), 0);
  });

  it("returns freed buffers that lie between live ones", async () => {
    const module = new URL("../../../../../node/base/runtime/memory-reclaimer.ts", import.meta.url);
    const script = `
      const memory = (await import(${JSON.stringify(module.href)})).processMemory();
      const buffers = Array.from({ length: 2000 }, () => new Uint8Array(32_000).fill(1).buffer);
      for (const [at, buffer] of buffers.entries()) if (at % 10 < 9) buffer.transfer(0);
      const before = memory.residentBytes();
      memory.trim();
      console.log(String(before - memory.residentBytes()), buffers.length);`;
    const flags = ["--input-type=module", "-e", script];
    const { stdout } = await promisify(execFile)(process.execPath, flags);
    assert.ok(Number.parseInt(stdout, 10) > 30 * MIB, stdout);
  });
});
