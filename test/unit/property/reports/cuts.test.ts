/** Links fail at random, both ends record that as members do, and `doctor` must tell what was true. */
import assert from "node:assert/strict";
import { it } from "node:test";
import fc from "fast-check";
import { judge } from "../../../../src/reports/doctor/judge.ts";
import type { ShownEvent } from "../../../../src/reports/events-report.ts";
import { runs } from "../../../support/runs.ts";
import { cut, evidence, NAMES, NOW, THEN } from "../../src/reports/doctor-evidence.ts";

const LINKS = ["ab", "ac", "bc"];
const EPISODE_SECONDS = 600;

/** In seconds before now. It lasts if `until` is 0. */
interface Outage {
  readonly link: string;
  readonly from: number;
  readonly until: number;
}

const seconds = fc.oneof(fc.integer({ min: 4, max: 30 }), fc.integer({ min: 4, max: 1_500 }));
const history = fc.tuple(fc.boolean(), fc.array(fc.tuple(seconds, seconds), { maxLength: 4 }));
const outages = fc.tuple(history, history, history).map((histories) =>
  histories.flatMap(([lasts, spans], at) => {
    let from = 0;
    return spans.map(([up, down], count): Outage => {
      const until = lasts && count === 0 ? 0 : from + up;
      from = until + down;
      return { link: LINKS[at] ?? "", from, until };
    });
  }),
);

function record({ link, from, until }: Outage): ShownEvent[] {
  const [one = "", other = ""] = link;
  const events: ShownEvent[] = [];
  for (let begin = from; begin > until; begin -= EPISODE_SECONDS) {
    const end = Math.max(until, begin - EPISODE_SECONDS);
    const [second, length] = [(NOW - THEN) / 1000 - begin, begin - end];
    for (const side of [cut(one, other, second, length), cut(other, one, second, length)])
      events.push({ ...side, isOngoing: end === 0 });
  }
  return events;
}

const sharedSeconds = (...all: Outage[]): number =>
  Math.min(...all.map(({ from }) => from)) - Math.max(...all.map(({ until }) => until));

it("a member is reported as cut off only if it was, and whenever it lost its last link", () => {
  const property = fc.property(outages, (all) => {
    const { findings } = judge(evidence(all.flatMap(record)));
    const cuts = findings.filter(({ kind }) => kind === "partition");
    const lasting = all.filter(({ until }) => until === 0);
    const current = cuts.filter(({ isOngoing }) => isOngoing);
    assert.equal(cuts.length > 0, all.length > 0);
    assert.equal(current.length > 0, lasting.length > 0);
    assert.equal(current[0]?.severity === "problem", lasting.length > 1);
    for (const name of NAMES) {
      const own = all.filter(({ link }) => link.includes(name));
      const was = own.some((a) =>
        own.some((b) => a.link !== b.link && a.from >= b.until && b.from >= a.until),
      );
      if (!was) assert.ok(!cuts.some(({ member }) => member === name), name);
      const wasForLong = own.some((a) =>
        own.some((b) => a.link !== b.link && sharedSeconds(a, b) >= 2),
      );
      if (wasForLong && own.length === all.length)
        assert.ok(
          cuts.some(({ member }) => member === name),
          name,
        );
      const is = own.filter(({ until }) => until === 0).length === 2;
      // If all links are down, the finding may be about the whole network.
      if (!is || lasting.length === 2)
        assert.equal(
          current.some(({ member }) => member === name),
          is,
          name,
        );
    }
  });
  fc.assert(property, { numRuns: runs(500) });
});

it("a member that lost both links at about the same time is named, also if the third failed briefly with them", () => {
  const time = fc.tuple(fc.nat(20), fc.integer({ min: 4, max: 20 }));
  const property = fc.property(fc.tuple(time, time, time), (times) => {
    const all = times.map(([until, length], at) => ({
      link: LINKS[at],
      from: until + length,
      until,
    }));
    const { findings } = judge(evidence(all.flatMap(record)));
    for (const name of NAMES) {
      const own = all.filter(({ link }) => link.includes(name));
      const isLong = own.every((one) => sharedSeconds(...own) > sharedSeconds(one) / 2);
      if (isLong && sharedSeconds(...all) < sharedSeconds(...own) / 2)
        assert.ok(
          findings.some(({ member }) => member === name),
          name,
        );
    }
  });
  fc.assert(property, { numRuns: runs(500) });
});
