/**
 * The commands of Raft transcripts. They control real cores whose disks, state machines and network do nothing without a command.
 */
import assert from "node:assert/strict";
import {
  describeEntries,
  describeMessage,
  describePeer,
  describeReady,
  describeStatus,
} from "./describe.ts";
import type { Message } from "../../../../../src/raft/message.ts";
import type { RaftConfig } from "../../../../../src/raft/raft.ts";
import type { Membership } from "../../../../../src/raft/types.ts";
import type { MembershipChange } from "../../../../support/membership.ts";
import { Member, entryText, fixedRandom, id, index } from "../member.ts";
import type { Execute } from "./runner.ts";

/** The parts of one command line. */
interface Words {
  readonly name: string;
  readonly numbers: readonly number[];
  readonly rest: readonly string[];
  readonly options: ReadonlyMap<string, string>;
}

function parse(line: string): Words {
  const [name = "", ...words] = line.split(" ");
  const options = new Map<string, string>();
  const rest: string[] = [];
  for (const word of words) {
    const [key = "", value] = word.split("=");
    if (value === undefined) rest.push(word);
    else options.set(key, value);
  }
  const numbers = rest.filter((word) => /^\d+$/.test(word)).map(Number);
  return { name, numbers, rest, options };
}

export class RaftTranscript {
  readonly #members: Map<number, Member> = new Map();
  /** Messages in flight, in the order in which they were sent. */
  #flying: Message[] = [];
  #config: Partial<RaftConfig> = {};
  #founders: Membership = { voters: [], learners: [] };

  readonly execute: Execute = (line) => {
    const words = parse(line);
    const command = this.#commands[words.name];
    assert.ok(command !== undefined, `there is a command ${words.name}`);
    const lines = command(words);
    this.#collect();
    return lines;
  };

  readonly #commands: Record<string, (words: Words) => readonly string[]> = {
    // members voters=1,2,3 [learners=4] [prevote=on] [checkquorum=on] [inflight=3] [append=bytes]
    members: (words) => this.#makeMembers(words),
    // join 4: a member with an empty log, that knows the founders
    join: ({ numbers: [number = 0] }) => {
      const membership = this.#founders;
      this.#members.set(number, new Member(id(number), { membership, config: this.#config }));
      return [];
    },
    campaign: ({ numbers: [one = 0] }) => this.#step(one, { kind: "campaign" }),
    tick: ({ numbers: [one = 0, count = 1] }) => {
      this.#at(one).tick(count);
      return [];
    },
    propose: ({ numbers: [one = 0], rest }) => outcome(this.#at(one).propose(...rest.slice(1))),
    change: ({ rest: [one = "", kind = "", target = ""] }) =>
      outcome(this.#at(Number(one)).proposeChange(toChange(kind, Number(target)))),
    transfer: ({ numbers: [one = 0, target = 0] }) =>
      this.#step(one, { kind: "transfer", target: id(target) }),
    read: ({ numbers: [one = 0, request = 0] }) => this.#step(one, { kind: "read", request }),
    unreachable: ({ numbers: [one = 0, peer = 0] }) =>
      this.#step(one, { kind: "unreachable", peer: id(peer) }),
    "snapshot-ended": ({ numbers: [one = 0, peer = 0] }) =>
      this.#step(one, { kind: "snapshotEnded", peer: id(peer) }),
    // ready 1 2: takes one Ready of each member that has one
    ready: ({ numbers }) => numbers.flatMap((one) => this.#ready(one)),
    // write 1 2: makes the oldest batch of each member durable
    write: ({ numbers }) => numbers.flatMap((one) => this.#write(one)),
    apply: ({ numbers }) => {
      for (const one of numbers) while (this.#at(one).applyOne());
      return [];
    },
    // deliver 1 2: delivers all messages to these members, in order
    deliver: ({ numbers }) => this.#deliver(numbers),
    drop: ({ numbers }) => {
      this.#flying = this.#flying.filter((message) => !numbers.includes(Number(message.to)));
      return [];
    },
    // settle [1 2] [quiet]: repeats all steps among these members, or all members, until none has anything to do
    settle: (words) => this.#settle(words),
    crash: ({ numbers }) => {
      for (const one of numbers) this.#at(one).restart();
      return [];
    },
    // compact 1 12: compacts the log up to 12 and offers the applied state as a snapshot
    compact: ({ numbers: [one = 0, at = 0] }) => {
      const { log, applied, status } = this.#at(one);
      log.compact(index(at), applied.membership);
      const reached = log.term(applied.index);
      assert.ok(reached !== null && status.applied === applied.index);
      log.offered = { index: applied.index, term: reached, membership: applied.membership };
      return [];
    },
    state: ({ numbers }) => {
      const asked = numbers.length > 0 ? numbers : [...this.#members.keys()];
      return asked.map((one) => describeStatus(this.#at(one).status));
    },
    progress: ({ numbers: [one = 0] }) => this.#at(one).status.progress.map(describePeer),
    // log 1: prints the durable log
    log: ({ numbers }) =>
      numbers.map((one) => {
        const { log } = this.#at(one);
        const from = log.origin.index === 0 ? "" : `(${log.origin.index}/${log.origin.term}) `;
        return `${one}: ${from}${log.entriesHeld.map(entryText).join(" ")}`.trimEnd();
      }),
    flying: () => this.#flying.map(describeMessage),
  };

  #makeMembers({ options }: Words): readonly string[] {
    const voters = numbersOf(options.get("voters"));
    const learners = numbersOf(options.get("learners"));
    const membership: Membership = { voters: voters.map(id), learners: learners.map(id) };
    this.#founders = membership;
    this.#config = {
      // Election timeouts are 15 ticks, so that followers no longer count on the leader, after 10, before one of them campaigns.
      random: fixedRandom(5),
      preVote: options.get("prevote") === "on",
      checkQuorum: options.get("checkquorum") === "on",
      inflightMessagesMax: Number(options.get("inflight") ?? 256),
      appendBytesMax: Number(options.get("append") ?? 1 << 20),
    };
    for (const one of [...voters, ...learners]) {
      this.#members.set(one, new Member(id(one), { membership, config: this.#config }));
    }
    return [];
  }

  #at(number: number): Member {
    const member = this.#members.get(number);
    assert.ok(member !== undefined, `there is a member ${number}`);
    return member;
  }

  #step(one: number, input: Parameters<Member["raft"]["step"]>[0]): readonly string[] {
    return outcome(this.#at(one).raft.step(input));
  }

  #ready(one: number): readonly string[] {
    const member = this.#at(one);
    if (!member.raft.hasReady()) return [`${one}: nothing`];
    const lines = describeReady(member.takeReady());
    return lines.length === 0 ? [`${one}: empty`] : lines.map((line) => `${one}: ${line}`);
  }

  #write(one: number): readonly string[] {
    const member = this.#at(one);
    const [next] = member.writes;
    if (next === undefined) return [`${one}: nothing`];
    const { append, snapshot } = next;
    member.writeOne();
    const jump = snapshot === null ? "" : ` snapshot ${snapshot.index}/${snapshot.term}`;
    return [`${one}: durable${jump} ${describeEntries(append)}`];
  }

  #deliver(numbers: readonly number[]): readonly string[] {
    const lines: string[] = [];
    const later: Message[] = [];
    const now: Message[] = [];
    for (const message of this.#flying) {
      if (numbers.includes(Number(message.to))) now.push(message);
      else later.push(message);
    }
    this.#flying = later;
    for (const message of now) {
      lines.push(describeMessage(message));
      this.#members.get(Number(message.to))?.receive(message);
    }
    return lines;
  }

  #collect(): void {
    for (const member of this.#members.values()) this.#flying.push(...member.outbox.splice(0));
  }

  #settle({ numbers, rest }: Words): readonly string[] {
    const asked = numbers.length > 0 ? numbers : [...this.#members.keys()];
    const lines: string[] = [];
    for (let round = 0; round < 1000; round++) {
      let busy = false;
      for (const one of asked) {
        const member = this.#at(one);
        while (member.raft.hasReady()) {
          lines.push(...this.#ready(one));
          busy = true;
        }
        while (member.writeOne()) busy = true;
        while (member.applyOne()) busy = true;
      }
      this.#collect();
      const delivered = this.#deliver(asked);
      lines.push(...delivered);
      if (!busy && delivered.length === 0) return rest.includes("quiet") ? [] : lines;
    }
    assert.fail("members have no more work");
  }
}

function outcome(result: string): readonly string[] {
  return result === "done" ? [] : [result];
}

function numbersOf(text: string | undefined): readonly number[] {
  return text === undefined ? [] : text.split(",").map(Number);
}

function toChange(kind: string, target: number): MembershipChange {
  assert.ok(kind === "addVoter" || kind === "addLearner" || kind === "remove");
  return { kind, id: id(target) };
}
