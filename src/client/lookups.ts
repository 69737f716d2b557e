/**
 * Looks up the names of other machines, so that one name that hangs does not hold up the others.
 *
 * `getaddrinfo` cannot be canceled, and runs on at most half of libuv's threads. Callers that give up and try again would fill
 * its queue. So each name has one lookup at a time, which its callers share. If that lookup is slow or fails temporarily, the
 * callers get the previous answer.
 */
import type { LookupAddress } from "node:dns";
import dns from "node:dns/promises";
import { isIP } from "node:net";

/** How long a caller waits for a new answer if there is a previous one. */
const REFRESH_MS_MAX = 500;
/** How long a caller waits if there is no previous answer. The lookup goes on, and the next caller may get its answer. */
const LOOKUP_MS_MAX = 30_000;
/** Maximum number of remembered names. The names in the certificates of peers are looked up too, and may be many. */
const NAMES_MAX = 1_024;

/** "dnsFailing": DNS fails or has not answered yet. "unknownName": DNS says that the name does not exist. */
export type LookupFault = "dnsFailing" | "unknownName";

interface Caller<Answer> {
  readonly resolve: (answer: Answer) => void;
  readonly reject: (error: Error) => void;
}

export class SharedLookups<Answer> {
  readonly #lookUp: (name: string) => Promise<Answer>;
  /** The names that are being looked up, each with the callers that wait for the answer. */
  readonly #running = new Map<string, Set<Caller<Answer>>>();
  /** The last answer for each name, the oldest first. */
  readonly #answers = new Map<string, Answer>();
  /** The names whose last lookup has failed, the oldest first. */
  readonly #faults = new Map<string, LookupFault>();

  constructor(lookUp: (name: string) => Promise<Answer>) {
    this.#lookUp = lookUp;
  }

  async get(name: string): Promise<Answer> {
    const callers = this.#running.get(name) ?? this.#beginLookup(name);
    const waitMs = this.#answers.has(name) ? REFRESH_MS_MAX : LOOKUP_MS_MAX;
    let timer: NodeJS.Timeout | undefined;
    try {
      return await new Promise<Answer>((resolve, reject) => {
        const caller = { resolve, reject };
        callers.add(caller);
        timer = setTimeout(() => {
          callers.delete(caller);
          reject(new Error(`the lookup of ${name} took too long`));
        }, waitMs);
      });
    } catch (error) {
      const previous = this.#answers.get(name);
      if (previous === undefined) throw error;
      return previous;
    } finally {
      clearTimeout(timer);
    }
  }

  faultOf(name: string): LookupFault | null {
    const awaitsFirstAnswer = this.#running.has(name) && !this.#answers.has(name);
    return this.#faults.get(name) ?? (awaitsFirstAnswer ? "dnsFailing" : null);
  }

  #beginLookup(name: string): Set<Caller<Answer>> {
    const callers = new Set<Caller<Answer>>();
    this.#running.set(name, callers);
    this.#lookUp(name).then(
      (answer) => {
        this.#running.delete(name);
        this.#faults.delete(name);
        remember(this.#answers, name, answer);
        for (const { resolve } of callers) resolve(answer);
      },
      (error: NodeJS.ErrnoException) => {
        this.#running.delete(name);
        // The name is gone, and its address may belong to another machine by now.
        if (error.code === "ENOTFOUND") this.#answers.delete(name);
        remember(this.#faults, name, error.code === "ENOTFOUND" ? "unknownName" : "dnsFailing");
        for (const { reject } of callers) reject(error);
      },
    );
    return callers;
  }
}

/** Stores a value as the newest entry of the map, and drops the oldest entry if there are more than `NAMES_MAX`. */
function remember<Value>(values: Map<string, Value>, name: string, value: Value): void {
  values.delete(name);
  values.set(name, value);
  const [oldest = name] = values.keys();
  if (values.size > NAMES_MAX) values.delete(oldest);
}

/** Shared by the whole process, like the threads that run the lookups. */
const ADDRESSES = new SharedLookups(async (host) => await dns.lookup(host, { all: true }));
const NAMES = new SharedLookups(async (address) => await dns.reverse(address));

/** `host` is a name, or an address without brackets. */
export async function addressesOf(host: string): Promise<readonly LookupAddress[]> {
  const family = isIP(host);
  return family === 0 ? await ADDRESSES.get(host) : [{ address: host, family }];
}

/** Why `addressesOf` has no current answer for `host`; null if it has one, or was never asked. */
export function lookupFaultOf(host: string): LookupFault | null {
  return ADDRESSES.faultOf(host);
}

export async function namesOf(address: string): Promise<readonly string[]> {
  return await NAMES.get(address);
}
