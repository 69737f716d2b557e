/**
 * Reads and checks the boot file `<boot-dir>/<name>.json`, with which an operator controls a member. The file may be replaced at
 * any time, also by redirecting a symbolic link to a parent directory, as the kubelet does to update ConfigMap volumes.
 */
import { join } from "node:path";
import type { BootFence, BootFile, BootMode, BootTicket } from "../../../src/api/boot.ts";
import { QuorateError, codeOf } from "../../../src/base/errors.ts";
import { decodeText } from "../../../src/base/text.ts";
import { rereadUserBytes } from "../../../src/base/user-file.ts";
import { parseInitialCluster } from "../../base/config/initial-cluster.ts";

/** With this boot file, a member with an empty disk waits, and a member with data runs. */
export const EMPTY_BOOT_FILE: BootFile = { ticket: null, fence: null };

const MODES: readonly BootMode[] = ["bootstrap", "join", "forceNew"];
/** The nonce is the unique ID of a ticket. The allowed characters are few, because it becomes part of a directory name. */
const NONCE = /^[A-Za-z0-9][A-Za-z0-9._-]{0,63}$/;
const ID = /^[0-9a-f]{1,16}$/;

export function bootFilePath(directory: string, name: string): string {
  return join(directory, `${name}.json`);
}

/** Reads and parses the boot file. An absent file counts as an empty one. */
export async function readBootFile(path: string): Promise<BootFile> {
  try {
    return parseBootFile(path, decodeText(path, await rereadUserBytes(path)));
  } catch (error) {
    if (error instanceof QuorateError && codeOf(error.cause) === "ENOENT") return EMPTY_BOOT_FILE;
    throw error;
  }
}

/**
 * Parses the text of a boot file. Ignores unknown fields, which a later release may have added. For invalid content, it throws a
 * `QuorateError` with the code "configuration", whose message names the file and the field.
 */
export function parseBootFile(path: string, text: string): BootFile {
  let document: unknown;
  try {
    document = JSON.parse(text);
  } catch (error) {
    throw new QuorateError("configuration", `${path} is not JSON`, error);
  }
  const root = new Fields(path, "", document);
  const ticket = root.nestedObject("ticket");
  const fence = root.nestedObject("fence");
  return {
    ticket: ticket === null ? null : toTicket(ticket),
    fence: fence === null ? null : toFence(fence),
    ...(root.value("fencedByUser") === true ? { fencedByUser: true } : {}),
  };
}

function toTicket(fields: Fields): BootTicket {
  const mode = MODES.find((each) => each === fields.value("mode"));
  if (mode === undefined) return fields.refuse("mode", `must be one of ${MODES.join(", ")}`);
  const nonce = fields.text("nonce");
  if (!NONCE.test(nonce)) fields.refuse("nonce", "must be 1 to 64 letters, digits, '.', '_', '-'");
  const initialCluster = fields.text("initialCluster");
  // The list is parsed only to validate it. The ticket keeps the text.
  if (initialCluster !== "") parseInitialCluster(fields.nameOf("initialCluster"), initialCluster);
  else if (mode !== "forceNew") fields.refuse("initialCluster", "must name the members");
  return {
    mode,
    nonce,
    incarnation: fields.positiveInteger("incarnation"),
    clusterId: fields.id("clusterId"),
    initialCluster,
  };
}

function toFence(fields: Fields): BootFence {
  return {
    incarnation: fields.positiveInteger("incarnation"),
    clusterId: fields.id("clusterId"),
    memberId: fields.id("memberId"),
  };
}

/** Reads the fields of one JSON object in the boot file. Errors name the file and the field. */
class Fields {
  readonly #path: string;
  readonly #prefix: string;
  readonly #values: Readonly<Record<string, unknown>>;

  constructor(path: string, prefix: string, value: unknown) {
    this.#path = path;
    this.#prefix = prefix;
    if (typeof value !== "object" || value === null || Array.isArray(value)) {
      const what = prefix === "" ? path : `${path}: ${prefix}`;
      throw new QuorateError("configuration", `${what} must be an object`);
    }
    this.#values = value as Record<string, unknown>;
  }

  nameOf(field: string): string {
    return `${this.#path}: ${this.#prefix === "" ? field : `${this.#prefix}.${field}`}`;
  }

  refuse(field: string, what: string): never {
    throw new QuorateError("configuration", `${this.nameOf(field)} ${what}`);
  }

  /** Returns the field's value, or undefined if the field is absent. */
  value(field: string): unknown {
    return this.#values[field];
  }

  /** Returns the object that is nested in the field, or null if the field is null or absent. */
  nestedObject(field: string): Fields | null {
    const value = this.value(field) ?? null;
    return value === null ? null : new Fields(this.#path, field, value);
  }

  text(field: string): string {
    const value = this.value(field);
    return typeof value === "string" ? value : this.refuse(field, "must be a string");
  }

  positiveInteger(field: string): number {
    const value = this.value(field);
    if (typeof value === "number" && Number.isSafeInteger(value) && value >= 1) return value;
    return this.refuse(field, "must be a whole number from 1 on");
  }

  id(field: string): string | null {
    const value = this.value(field) ?? null;
    if (value === null) return null;
    if (typeof value === "string" && ID.test(value)) return value;
    return this.refuse(field, "must be an id of 1 to 16 hexadecimal digits in lower case, or null");
  }
}
