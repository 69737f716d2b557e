/** The faults that a store has to survive, and which events of a run show that one of them was tried. */
interface Row {
  readonly id: string;
  readonly fault: string;
  readonly events: readonly string[];
}

const ROWS: readonly Row[] = [
  { id: "N1", fault: "members are cut off", events: ["members cut off"] },
  { id: "N2", fault: "links carry one direction only", events: ["links cut in one direction"] },
  { id: "N3", fault: "the network is slow, then bursts", events: ["network slow"] },
  { id: "N5", fault: "connections break half-way", events: ["connections broken"] },
  { id: "N6", fault: "clients are cut off, members are not", events: ["clients cut off"] },
  {
    id: "N7",
    fault: "a member hangs for good during a transfer",
    events: ["snapshot", "rebuild"].flatMap((kind) => [
      `sender hung in a ${kind}`,
      `receiver hung in a ${kind}`,
    ]),
  },
  {
    id: "N8",
    fault: "connections to a running member are refused",
    events: ["connections refused", "living leader refused"],
  },
  {
    id: "P1",
    fault: "one, some or all processes are killed",
    events: ["process killed", "several processes killed"],
  },
  { id: "P2", fault: "a process stops for a while", events: ["process stopped"] },
  { id: "P3", fault: "an event loop is blocked", events: ["event loop blocked"] },
  {
    id: "P4",
    fault: "clocks jump, or run too fast or too slow",
    events: ["wall clock jumps", "clocks run apart"],
  },
  { id: "D1", fault: "a disk fails writes and syncs", events: ["disk fails"] },
  { id: "D2", fault: "a disk is full", events: ["disk full"] },
  { id: "D3", fault: "a write is on the disk in part", events: ["write torn"] },
  { id: "D4", fault: "a bit of the log flips", events: ["log damaged"] },
  { id: "D5", fault: "a block of the log is misdirected", events: ["log block misdirected"] },
  {
    id: "D6",
    fault: "power fails, what was not synced is lost or torn",
    events: ["power lost", "power of all lost", "power lost behind stalled disks"],
  },
  { id: "D7", fault: "disks are slow", events: ["disk slow", "disk stalled"] },
  { id: "D8", fault: "a data directory is lost", events: ["data directory lost"] },
  { id: "D9", fault: "a member's data is intact but wrong", events: ["data of a member changed"] },
  { id: "C1", fault: "members are added and removed", events: ["voter added", "member removed"] },
  { id: "C2", fault: "learners join", events: ["learner added", "learner promoted"] },
  { id: "K1", fault: "clients read slowly", events: ["clients read slowly"] },
  { id: "K2", fault: "large and nested transactions", events: ["many keys put at once"] },
  { id: "K3", fault: "malformed requests", events: ["malformed request refused"] },
  {
    id: "O1",
    fault: "members are restarted in turn, or upgraded",
    events: ["members restarted in turn", "member upgraded"],
  },
  { id: "O2", fault: "a backup under load is restored", events: ["snapshot restored"] },
  { id: "O3", fault: "an archive is restored to a time", events: ["archive restored to a time"] },
  {
    id: "O4",
    fault: "permissions and passwords change",
    events: ["authentication enabled", "permission revoked", "password changed"],
  },
  {
    id: "O5",
    fault: "a member starts from the wrong disk",
    events: [
      "disk wiped",
      "log directory lost",
      "older copy put back",
      "recent copy put back",
      "copy beside its original",
      "majority emptied",
      "majority from cold copies",
      "majority restored again",
      "majority reuses a term",
      "volumes of different times",
      "members emptied in turn",
    ],
  },
];

/** One line for each row, with how often it was tried. */
export function faultTable(counts: ReadonlyMap<string, number>): readonly string[] {
  return ROWS.map(({ id, fault, events }) => {
    const count = events.reduce((sum, event) => sum + (counts.get(event) ?? 0), 0);
    return `${id}  ${fault.padEnd(52)} ${count}`;
  });
}
