/**
 * Keeps an endpoint from taking back what it has said. A response that this member passes on may be newer than its own data. The
 * read floor is the newest state that any such response has shown, and no later read may be answered from an older one.
 */
import type { ApiError } from "../../../../src/api/api-errors.ts";
import { decodeResponseHeader } from "../../../../src/api/gen/header.ts";
import { KV } from "../../../../src/api/gen/methods.ts";
import { DecodeError, openReader } from "../../../../src/api/reader.ts";
import { EMPTY } from "../../../../src/base/bytes.ts";
import type { Replica } from "../../../replica/consensus/replica.ts";
import type { States } from "../../../replica/consensus/states.ts";

export interface Floor {
  /** An applied index. It also covers changes that make no revision, such as those of permissions. */
  readonly index: number;
  readonly revision: number;
}

export const NO_FLOOR: Floor = { index: 0, revision: 0 };

export const BELOW_FLOOR: ApiError = {
  code: "unavailable",
  text: "quorate: this member's data is older than the responses that it has passed on from its peers: use another member",
};

interface FloorContext {
  readonly replica: Replica;
  readonly states: States;
}

export class ReadFloor {
  readonly #context: FloorContext;
  #highest: Floor = NO_FLOOR;

  constructor(context: FloorContext) {
    this.#context = context;
  }

  get highest(): Floor {
    return this.#highest;
  }

  raise(index: number, revision: number): void {
    const highest = this.#highest;
    if (index <= highest.index && revision <= highest.revision) return;
    this.#highest = {
      index: Math.max(index, highest.index),
      revision: Math.max(revision, highest.revision),
    };
  }

  /** Returns `floor`, unless there is no quorum. The floor might then never be reached, and old data is better than none. */
  inForce(floor: Floor): Floor {
    return this.#context.states.lacksQuorum ? NO_FLOOR : floor;
  }

  mustWaitFor(floor: Floor): boolean {
    if (floor === NO_FLOOR) return false;
    const { index, revision } = this.inForce(floor);
    const { machine } = this.#context.replica;
    return machine.appliedIndex < index || machine.store.revision < revision;
  }
}

/** The tag of a message in field 1. That is the header of a response, or the response within a message of RangeStream. */
const FIRST_FIELD = 0x0a;
const NO_FIELDS: ReadonlySet<number> = new Set();

/** Returns the revision in the header of a response, or 0 if it has none. The first part of a large response is enough. */
export function headerRevisionOf(path: string, response: Uint8Array): number {
  try {
    const outer = path === KV.rangeStream.path ? firstFieldOf(response) : response;
    return decodeResponseHeader(firstFieldOf(outer)).revision;
  } catch (error) {
    if (!(error instanceof DecodeError)) throw error;
    return 0;
  }
}

function firstFieldOf(message: Uint8Array): Uint8Array {
  const reader = openReader(message, 0, message.length);
  while (reader.at < reader.end) {
    const tag = reader.tag();
    if (tag === FIRST_FIELD) return reader.bytes();
    reader.skip(tag, NO_FIELDS);
  }
  return EMPTY;
}
