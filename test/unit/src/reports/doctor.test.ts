/** The rules of `doctor`, on evidence that real faults produce only rarely or slowly. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { findingsText } from "../../../../node/cli/ctl/doctor.ts";
import { diskVitals } from "../../../../src/api/gen/events.ts";
import { type DiskFigures, judgeDisk } from "../../../../src/reports/doctor/disk.ts";
import type { Evidence, MemberEvidence, Status } from "../../../../src/reports/doctor/evidence.ts";
import { byCallersClock } from "../../../../src/reports/doctor/gather.ts";
import { judge } from "../../../../src/reports/doctor/judge.ts";
import { quotaRemedy } from "../../../../src/reports/doctor/space-rules.ts";
import { readingsOf } from "../../../../src/reports/doctor/metrics.ts";
import type { ShownEvent } from "../../../../src/reports/events-report.ts";
import { assertUnchecked, named } from "../../../support/doctor.ts";
import {
  cut,
  election,
  event,
  evidence,
  found,
  healthy,
  HOUR_MS,
  NAMES,
  NOW,
  THEN,
  vitalsOf,
  wait,
} from "./doctor-evidence.ts";

it("the quota is compared with what a member counts toward it, or else with its files", () => {
  const withUsed = (quotaUsedBytes: number): string[] => {
    const members = NAMES.map((name) => healthy(name)).map((member) => ({
      ...member,
      status: member.status && { ...member.status, storeBytes: 95 },
      vitals: { ...vitalsOf(member.name), disk: diskVitals({ quotaUsedBytes }) },
    }));
    return found([], { members }).filter((finding) => finding.includes("quota"));
  };
  assert.deepEqual([60, 85, 0].map(withUsed), [[], ["warning quota a"], ["warning quota a"]]);
});

it("defragmenting frees the unused part of the files, whatever counts toward the quota", () => {
  const freed = (usedBytes: number, quotaUsedBytes: number, storeBytes: number) => {
    const members = NAMES.map((name) => healthy(name)).map((member) => ({
      ...member,
      status: member.status && { ...member.status, usedBytes, storeBytes },
      vitals: { ...vitalsOf(member.name), disk: diskVitals({ quotaUsedBytes }) },
    }));
    const finding = judge(evidence([], { members })).findings.find(({ kind }) => kind === "quota");
    assert.ok(finding !== undefined);
    return /Defragmenting would free (\d+)/.exec(finding.cause)?.[1];
  };
  assert.equal(freed(10, 90, 190), "180");
  assert.equal(freed(60, 90, 190), "130");
  assert.equal(freed(10, 0, 90), "80");
  assert.equal(freed(90, 90, 100), undefined);
});

describe("a member that serves no data", () => {
  function foundWith(more: Partial<Status>): string[] {
    const member = healthy("c");
    assert.ok(member.status !== null);
    const status = { ...member.status, ...more };
    return found([], { members: [healthy("a"), healthy("b"), { ...member, status }] });
  }

  it("is a problem while it is suspended", () => {
    assert.deepEqual(foundWith({ sidelined: "suspended" }), ["problem behind c"]);
  });

  it("is the only finding if it is kept out, however long its own history is", () => {
    const status = { sidelined: "keptOut", hasLeader: false, appliedIndex: 1e6 } as const;
    assert.deepEqual(foundWith(status), ["problem differs c"]);
  });
});

describe("an election", () => {
  it("is one finding with its cause, the failed calls of all members, and the leases", () => {
    const [finding, ok] = judge(
      evidence([
        event("a", 0, "slowDisk wal", wait(1_900)),
        election(2),
        event("a", 2, "election deposed", { peer: "b", formerLeader: "a", term: 2 }),
        event("b", 2, "failedCalls leaderChanged", { count: 200 }),
        event("c", 7, "failedCalls timeout", { count: 12 }),
        event("c", 2, "failedCalls permissionDenied", { count: 500 }),
        event("b", 4, "leaseEnded leaderLost", { lastSeenUnixMs: THEN - 1_000 }),
        event("b", 4, "leaseEnded clientSilent"),
      ]),
    ).findings;
    assert.deepEqual(
      [finding?.severity, finding?.unixMs, finding?.cause, finding?.effect, ok?.severity],
      [
        "problem",
        THEN,
        "a waited for the disk of its WAL for 1.9 s.",
        "b took over from a after 40 ms without a leader. Meanwhile, 212 calls failed and 1 lease ended.",
        "ok",
      ],
    );
    assert.match(ok?.cause ?? "", /Nothing found in: disk space, /);
  });

  it("is not blamed on a follower, on another time, or on a wait that is too short", () => {
    const unexplained = ["warning election a"];
    assert.deepEqual(found([event("a", 0, "stall starved", wait(250)), election(1)]), unexplained);
    assert.deepEqual(found([event("c", 0, "stall paused", wait(900)), election(1)]), unexplained);
    assert.deepEqual(found([event("a", 0, "stall paused", wait(900)), election(60)]), unexplained);
    assert.deepEqual(found([event("a", 0, "stall paused", wait(900)), election(1)]), [
      "problem paused a",
    ]);
  });

  it("is blamed on the fault of its time rather than on one that had just ended", () => {
    const events = [
      cut("b", "a", -7, 6),
      cut("c", "a", -7, 6),
      event("a", 0, "slowDisk wal", wait(3_000)),
    ];
    assert.deepEqual(found([...events, election(0.4, "impaired")]), [
      "problem slowDisk a",
      "warning partition a",
    ]);
  });

  it("is no finding in a rolling restart, however long a member is away", () => {
    const restart = event("a", 300, "start clean", { lastSeenUnixMs: THEN });
    const calls = event("c", 0, "failedCalls leaderChanged", { count: 3 });
    const absent = ["b", "c"].map((name) => cut(name, "a", 0, 301, "gone"));
    assert.deepEqual(found([election(0, "transfer"), calls, ...absent, restart]), []);
  });

  it("after a reboot is a crash, and no partition, although the machine was silent first", () => {
    const start = event("a", 100, "start unclean", { lastSeenUnixMs: THEN - HOUR_MS });
    const absent = ["b", "c"].flatMap((name) => [
      cut(name, "a", 0, 90),
      cut(name, "a", 90, 11, "gone"),
    ]);
    const diagnosis = judge(evidence([election(2), ...absent, start]));
    assert.deepEqual(named(diagnosis), ["problem crashed a"]);
    assert.equal(diagnosis.findings[0]?.unixMs, THEN);
  });
});

describe("load", () => {
  const heavy = event("a", 0, "heavyCaller", { count: 1_000, percent: 97, durationMs: 60_000 });
  const slow = (phase: string, count: number) => event("a", 5, `slowCalls ${phase}`, { count });

  it("is a finding only if it makes many calls slow", () => {
    assert.deepEqual(
      found([heavy, slow("read", 30), event("a", 1, "stall starved", wait(400))]),
      [],
    );
    assert.deepEqual(found([heavy, slow("log", 500)]), []);
    assert.deepEqual(found([heavy, slow("read", 500)]), ["warning heavyCaller a"]);
  });

  it("names the client that takes most while clients wait for turns, unless that was a burst", () => {
    const waits = (totalMs: number) =>
      event("a", 0, "clientsWait log", {
        address: "10.0.0.7",
        user: "importer",
        method: "KV/Put",
        count: 85,
        percent: 99,
        totalMs,
        durationMs: totalMs,
      });
    assert.deepEqual(found([waits(4_000)]), []);
    assert.deepEqual(found([waits(9_000)]), ["warning heavyCaller a"]);
    assert.match(
      judge(evidence([heavy, waits(9_000)])).findings[0]?.cause ?? "",
      /turns to write .* 10\.0\.0\.7 \(user importer\) took most, with KV\/Put/,
    );
  });

  it("is not blamed for the slow calls of a throttled member", () => {
    const throttled = event("a", 0, "cpuThrottled", { percent: 90, ...wait(60_000) });
    assert.deepEqual(found([heavy, throttled, slow("read", 500)]), ["warning throttled a"]);
  });

  it("leaves failed calls and ended leases without a cause as findings of their own", () => {
    const failed = (count: number) => event("b", 0, "failedCalls tooManyRequests", { count });
    assert.deepEqual(found([failed(3)]), []);
    assert.deepEqual(found([failed(300)]), ["warning failedCalls b"]);
    assert.deepEqual(found([event("a", 0, "leaseEnded serverSlow")]), ["problem leasesEnded -"]);
  });
});

it("a member that is not ready is a finding, and a learner only if it is an endpoint", () => {
  const withThird = (third: Partial<MemberEvidence>): string[] =>
    found([], { members: [healthy("a"), healthy("b"), { ...healthy("c"), ...third }] });
  const warned = ["warning unreachable c"];
  assert.deepEqual(withThird({ vitals: { ...vitalsOf("c"), state: "starting" } }), warned);
  assert.deepEqual(withThird({ status: { ...healthy("c").status, hasLeader: false } }), warned);
  assert.deepEqual(withThird({ isLearner: true, isEndpoint: true }), warned);
  assert.deepEqual(withThird({ isLearner: true }), []);
});

describe("the remedy for NOSPACE", () => {
  const full = (sizes: object, keepsAllHistory = true) => {
    const status = { ...healthy("a").status, storeBytes: 99, usedBytes: 99, ...sizes };
    const members = [{ ...healthy("a"), status, vitals: { ...vitalsOf("a"), keepsAllHistory } }];
    return evidence([], { members, alarms: [{ member: "a", type: "nospace" }] });
  };

  it("begins with the step that frees the most", () => {
    const [mostlyLive, mostlyOld] = [
      { liveBytes: 90, historyBytes: 9 },
      { liveBytes: 9, historyBytes: 90 },
    ];
    assert.match(quotaRemedy(full({}), mostlyLive), /^Delete .* frees only 9 B/);
    assert.doesNotMatch(quotaRemedy(full({}), mostlyLive), /Automatic/);
    assert.match(quotaRemedy(full({}), mostlyOld), /^Compact .* 90 B.*--auto-compaction-retention/);
    assert.doesNotMatch(quotaRemedy(full({}, false), mostlyOld), /Automatic/);
    assert.match(quotaRemedy(full({ usedBytes: 20 }), null), /^Defragment, which frees 79 B/);
  });

  it("does not blame old versions without having counted them", () => {
    assert.doesNotMatch(judge(full({})).findings[0]?.remedy ?? "", /old versions/);
  });

  it("promises no amount for etcd, whose history cannot be told from the overhead of its pages", () => {
    const remedyFor = (liveBytes: number): string =>
      quotaRemedy(full({}), { liveBytes, historyBytes: null });
    assert.match(remedyFor(9), /^Compact and defragment, which frees at most 90 B\./);
    assert.match(remedyFor(90), /^Delete .* frees at most 9 B/);
  });

  it("is only to disarm the alarm once every member is known to have room", () => {
    const isOnlyStep = (sizes: object): boolean =>
      /only the alarm is left/.test(judge(full(sizes)).findings[0]?.remedy ?? "");
    const cases = [{ storeBytes: 10 }, { storeBytes: 75 }, { storeBytes: 10, quotaBytes: 0 }];
    assert.deepEqual(cases.map(isOnlyStep), [true, false, false]);
    assert.ok(isOnlyStep({ storeBytes: 75e6, quotaBytes: 100e6 }));
  });
});

it("a cut goes on between the answers of a link that does not stay up, and may be the MTU", () => {
  const relapsing = { ...cut("a", "b", 0, 60), unixMs: NOW - 66_000, isOngoing: true };
  const [first] = judge(evidence([relapsing])).findings;
  assert.equal(first?.isOngoing, true);
  assert.match(first.remedy, /MTU/);
});

it("an added member that rejects its peers runs, although it has published no URL", () => {
  const added = {
    ...healthy("c"),
    silence: "it has never started",
    status: null,
    readings: null,
    vitals: null,
  };
  const seen = {
    ...cut("a", "c", 0, 60, "rejecting"),
    isOngoing: true,
    reason: "the cluster IDs differ",
  };
  const [first] = judge(
    evidence([seen], { members: [healthy("a"), healthy("b"), added] }),
  ).findings;
  assert.equal(first?.cause, "c runs, but has not joined: it rejects a (the cluster IDs differ).");
  assert.match(JSON.stringify(first), /delete its data directory/);

  // Members that were restored from different snapshots have no quorum to join.
  const leaderless = { ...healthy("a"), status: { ...healthy("b").status, hasLeader: false } };
  const members = [leaderless, { ...added, name: "b" }, added];
  const advice = JSON.stringify(judge(evidence([seen, { ...seen, peer: "b" }], { members })));
  assert.doesNotMatch(advice, /delete its data directory/);
  assert.match(advice, /same snapshot file/);
});

describe("slow calls without a fault", () => {
  const slow = (count: number, allCalls: number, durationMs: number): ShownEvent =>
    event("a", 0, "slowCalls read", { count, allCalls, durationMs });

  it("are a finding only if they last, and are a tenth of all calls", () => {
    assert.deepEqual(found([slow(100, 900, 20_000)]), ["warning slowCalls a"]);
    assert.deepEqual(found([slow(100, 9_000, 20_000)]), []);
    assert.deepEqual(found([slow(100, 100, 1_000)]), []);
  });

  it("are not excused by the restart at their beginning", () => {
    const restart = event("a", 0, "start clean", { lastSeenUnixMs: THEN - 1_000 });
    assert.deepEqual(found([restart, slow(100, 100, 60_000)]), ["warning slowCalls a"]);
  });
});

describe("a state that lasts", () => {
  /** It holds now, and has for so long. */
  const lasting = (what: string, seconds: number, fields: Partial<ShownEvent> = {}): ShownEvent => {
    const durationMs = seconds * 1000;
    return event("b", 0, what, {
      unixMs: NOW - durationMs,
      durationMs,
      isOngoing: true,
      ...fields,
    });
  };

  it("is a finding after some seconds, and afterward only if it was long", () => {
    const over = (seconds: number) => lasting("backlog unapplied", seconds, { isOngoing: false });
    assert.deepEqual(found([lasting("backlog unapplied", 4)]), []);
    assert.deepEqual(found([lasting("backlog unapplied", 10)]), ["warning overloaded b"]);
    assert.deepEqual([found([over(10)]), found([over(100)])], [[], ["warning overloaded b"]]);
  });

  it("says how much a restart would have to apply again", () => {
    const [first] = judge(evidence([lasting("backlog unstored", 60, { count: 250_000 })])).findings;
    assert.match(`${first?.cause} ${first?.effect}`, /^b has up to 250,000 entries .* restart/);
  });

  it("is no finding if this release does not know its cause", () => {
    assert.deepEqual(
      found([lasting("following constructor", 60), lasting("toString name", 60)]),
      [],
    );
  });

  it("comes before a problem that is over, and after its cause", () => {
    const events = [event("c", 0, "dataReplaced damaged"), lasting("backlog storeBuffer", 60)];
    const members = [
      healthy("a"),
      healthy("b", { usualWrite: { ms: 40, samples: 32 } }),
      healthy("c"),
    ];
    assert.deepEqual(found(events, { members }), [
      "warning slowDisk b",
      "warning overloaded b",
      "problem damaged c",
    ]);
  });

  it("is over for a slow link once its round trips are short again, although its episode is open", () => {
    const slow = lasting("slowPeer", 30, { peer: "a", count: 30, totalMs: 9_000 });
    assert.equal(judge(evidence([slow])).findings[0]?.isOngoing, false);
  });
});

it("growth is a problem minutes before the quota, a warning within an hour, and else a remark", () => {
  const at = (minutes: number) =>
    judge(evidence([], { growth: { isComplete: true, fullInMs: minutes * 60_000, limits: [] } }));
  assert.deepEqual([2, 50, 180].map(at).map(named), [["problem quota -"], ["warning quota -"], []]);
  assert.match(at(180).findings[0]?.cause ?? "", /the quota is reached in 3 h/);
});

describe("what could not be checked", () => {
  const withB = (b: MemberEvidence) =>
    judge(evidence([], { members: [healthy("a"), b, healthy("c")] }));

  it("includes what has too few samples, however slow they are", () => {
    const links = [{ peer: "a", isConnected: true, stateMs: 1_000, roundTripMs: null }];
    const diagnosis = withB(healthy("b", { usualWrite: { ms: 500, samples: 3 }, links }));
    assert.deepEqual(named(diagnosis), []);
    assertUnchecked(diagnosis, ["disk speed"], /b wrote too little/);
    assertUnchecked(diagnosis, ["network"], /too few round trips of b/);
  });
});

it("does not call the certificates fine if TLS has cut a link", () => {
  const certificates = [{ use: "cert-file", notAfterUnixMs: 2 * NOW }];
  const members = NAMES.map((name) => healthy(name, { certificates }));
  const failed = event("b", 0, "rejectedConnections peerTls", { count: 9, durationMs: 9_000 });
  const { findings } = judge(evidence([cut("a", "b", 0, 9), failed], { members }));
  assert.match(findings[0]?.cause ?? "", /TLS failed/);
  assert.doesNotMatch(findings.at(-1)?.cause ?? "", /certificates/);
});

describe("clocks", () => {
  const ahead = (...offsets: number[]): Partial<Evidence> => ({
    members: NAMES.map((name, at) =>
      healthy(name, { clock: { aheadMs: offsets[at] ?? 0, errorMs: 5 } }),
    ),
  });

  it("are judged by the majority, which may also overrule the caller", () => {
    assert.deepEqual(found([], ahead(0, 900, 0)), []);
    assert.deepEqual(found([], ahead(0, -5_000, 0)), ["warning clock b"]);
    assert.deepEqual(found([], ahead(5_000, 5_000, 5_000)), ["warning clock -"]);
  });

  it("decide by their majority whether a certificate has expired", () => {
    const certificates = [{ use: "peer-cert-file", notAfterUnixMs: NOW - HOUR_MS }];
    const clock = { aheadMs: -720 * HOUR_MS, errorMs: 5 };
    const members = NAMES.map((name) => healthy(name, { clock, certificates }));
    assert.deepEqual(found([], { members }), ["warning clock -"]);
  });

  it("are undone in the events, back to before a jump", () => {
    const events = [
      event("a", 0, "stall", { sequence: 1 }),
      event("a", 70, "clockJump forward", { sequence: 2, worstMs: 60_000 }),
      event("a", 80, "stall", { sequence: 3 }),
    ];
    const corrected = byCallersClock(events, [{ ...vitalsOf("a"), unixMs: NOW + 60_000 }]);
    assert.deepEqual(
      corrected.map(({ unixMs }) => unixMs - THEN),
      [0, 10_000, 20_000],
    );
  });
});

describe("findings", () => {
  const pauses = (count: number, everySeconds: number): ShownEvent[] =>
    Array.from({ length: count }, (_, at) =>
      event("c", at * everySeconds, "stall paused", wait(2_000)),
    );

  it("merge repetitions, are bounded, and leave out what ended before --since", () => {
    const { findings } = judge(evidence(pauses(4, 60)));
    assert.match(findings[0]?.cause ?? "", /There were 4 such episodes in 3 min\.$/);
    const many = judge(evidence(pauses(8, 3_600)));
    assert.deepEqual(
      [named(many).length, many.gaps],
      [5, ["Left out: 3 more findings of the kind paused about c."]],
    );
    assert.deepEqual(found(pauses(1, 0), { sinceUnixMs: THEN + 3_000 }), []);
  });

  it("name the member whose hash differs only if a majority agrees", () => {
    const hashed = (...hashes: number[]): Partial<Evidence> => ({
      hashes: {
        revision: 9,
        members: hashes.map((hash, at) => ({ name: NAMES[at] ?? "", hash, isWitness: true })),
      },
    });
    assert.deepEqual(found([], hashed(1, 2, 1)), ["problem differs b"]);
    assert.deepEqual(found([], hashed(1, 2)), ["problem differs -"]);
  });

  it("do not take the freeze of a switch for damage, and do not advise disarming it", () => {
    const diagnosis = judge(evidence([], { alarms: [{ type: "freeze", member: null }] }));
    assert.deepEqual(named(diagnosis), ["problem frozen -"]);
    assert.match(diagnosis.findings[0]?.remedy ?? "", /Do not disarm/);
  });

  it("tell a rebuilt member, and a kill for memory", () => {
    const full = event("a", 0, "memoryPressure limit", {
      bytes: 99,
      limitBytes: 100,
      durationMs: 9_000,
    });
    const start = event("a", 20, "start unclean", { lastSeenUnixMs: THEN + 9_000 });
    assert.match(judge(evidence([full, start])).findings[0]?.cause ?? "", /ran out of memory/);
    assert.deepEqual(
      found([event("c", 0, "dataReplaced damaged"), event("b", 0, "dataReplaced behind")]),
      ["problem damaged c"],
    );
  });

  it("fit a narrow terminal, and have a date unless they are of today", () => {
    const { findings } = judge(evidence(pauses(1, 0)));
    const text = findingsText(findings, THEN, 50);
    assert.match(text, /^WARNING {2}\d\d:\d\d:\d\d: c was paused/);
    assert.ok(text.split("\n").every(({ length }) => length <= 50));
    assert.match(
      findingsText(findings, THEN + 48 * HOUR_MS, null),
      /^WARNING {2}2027-01-1\d \d\d:/,
    );
  });
});

describe("etcd's metrics", () => {
  it("give a slow disk, slow and lost links, and frequent elections", () => {
    const buckets = (name: string, labels: string, counts: readonly number[]): string[] =>
      ["0.064", "0.128", "0.256", "+Inf"].map(
        (le, at) => `${name}_bucket{${labels}le="${le}"} ${counts[at]}`,
      );
    const text = [
      'etcd_server_id{server_id="1"} 1',
      'etcd_network_active_peers{Local="1",Remote="2"} 1',
      'etcd_network_active_peers{Local="1",Remote="3"} 0',
      "etcd_server_leader_changes_seen_total 7",
      `process_start_time_seconds ${(THEN / 1000).toExponential()}`,
      ...buckets("etcd_disk_wal_fsync_duration_seconds", "", [900, 950, 1000, 1000]),
      ...buckets("etcd_network_peer_round_trip_time_seconds", 'To="2",', [0, 50, 50, 50]),
    ].join("\n");
    const names = new Map(NAMES.map((name, at) => [`${at + 1}`, name]));
    const readings = readingsOf({ text, clock: null, notAfterUnixMs: null }, names);
    const members = NAMES.map((name) => ({
      ...healthy(name, name === "a" ? readings : {}),
      vitals: null,
    }));
    assert.deepEqual(found([], { members }).toSorted(), [
      "warning election -",
      "warning partition -",
      "warning slowDisk a",
      "warning slowNetwork -",
    ]);
  });
});

describe("a disk before the installation", () => {
  const times = { writes: 500, medianMs: 1, percentile99Ms: 2, worstMs: 300 };
  const good = { storage: "other", freeBytes: 1e11, bytesPerSecond: 1e8, ...times } as const;
  const of = (figures: Partial<DiskFigures>): string[] =>
    named({ findings: judgeDisk({ ...good, ...figures }) });

  it("is judged by its 99th percentile, its rate, its space, and its kind", () => {
    assert.deepEqual(of({}), []);
    assert.deepEqual(of({ percentile99Ms: 11 }), ["warning slowDisk -"]);
    assert.deepEqual(of({ percentile99Ms: 101 }), ["problem slowDisk -"]);
    assert.deepEqual(of({ bytesPerSecond: 1e6 }), ["warning slowDisk -"]);
    assert.deepEqual(of({ freeBytes: 1e9 }), ["warning diskFull -"]);
    assert.deepEqual(of({ storage: "memory" }), ["problem volatileDisk -"]);
  });
});

describe("a failed lookup", () => {
  const causeOf = (events: readonly ShownEvent[], more: Partial<Evidence> = {}): string =>
    judge(evidence(events, more)).findings[0]?.cause ?? "";

  it("is among the causes of a cut, with its duration", () => {
    const both = ["b", "c"].map((peer) => cut("a", peer, 0, 60, "dnsFailing"));
    assert.match(
      causeOf(both),
      /^a was cut off from b and c for 60 s.\na to b: DNS did not answer/,
    );
    assert.match(causeOf([cut("a", "b", 0, 60, "unknownName")]), /DNS did not know/);
    const late = [cut("a", "b", 0, 60), cut("a", "b", 60, 3, "unknownName")];
    assert.match(causeOf(late), /know the name \(3 s\)\na to b: no answer \(60 s\)/);
  });

  it("is named if the command cannot reach the member either", () => {
    const silent = {
      ...healthy("c"),
      silence: "timeout",
      status: null,
      readings: null,
      vitals: null,
    };
    const members = [healthy("a"), healthy("b"), silent];
    const seen = { ...cut("a", "c", 0, 36_000, "dnsFailing"), isOngoing: true };
    assert.match(causeOf([seen], { members }), /^c could not be reached: DNS did not answer/);
  });
});

it("counts the writes that a full prefix has rejected earlier as its effect", () => {
  const growth = { isComplete: true, fullInMs: null, limits: [{ usedBytes: 9, limitBytes: 9 }] };
  const rejected = event("a", 0, "failedCalls noSpace", { count: 50, durationMs: 5_000 });
  assert.deepEqual(found([rejected], { growth }), ["problem prefixLimit -"]);
});

it("lists failed calls that are too few for a finding, and does not call them fine", () => {
  const fields = { count: 2, method: "KV/Put", address: "10.0.0.7" };
  const { findings } = judge(evidence([event("a", 0, "failedCalls permissionDenied", fields)]));
  const [summary, line] = findings[0].cause.split("\n");
  assert.deepEqual([findings.length, /failed calls/.test(summary)], [1, false]);
  assert.match(
    line,
    /^Note: The client at 10.0.0.7 failed with "permission denied": 2 calls.*KV\/Put/,
  );
});
