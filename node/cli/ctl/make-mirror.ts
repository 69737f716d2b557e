/** Implements `quorate ctl make-mirror`, which copies keys to another cluster and then keeps copying their changes. */
import { bytesOfWord } from "../../../src/base/words.ts";
import { toKey } from "../../../src/base/bytes.ts";
import {
  type Client,
  ClientError,
  CompactedError,
  op,
  type WatchEvent,
} from "../../../src/client/client.ts";
import * as flag from "../../../src/process/flag.ts";
import { type Context, command } from "./context.ts";
import { badArgs } from "./exit.ts";
import { openClient } from "./globals.ts";

const MIRROR_FLAGS = {
  prefix: flag.text("", "mirror only the keys with this prefix", { takesBytes: true }),
  rev: flag.integer(
    0,
    "if greater than 1, skip the existing keys and copy only the changes from this revision on",
  ),
  "max-txn-ops": flag.integer(
    128,
    "maximum number of changes in one transaction; 0 means no limit",
  ),
  "dest-prefix": flag.text("", "prefix that replaces --prefix in the destination's keys", {
    takesBytes: true,
  }),
  "no-dest-prefix": flag.boolean(false, "remove --prefix from the destination's keys"),
  "dest-cacert": flag.text("", "like --cacert, for the destination"),
  "dest-cert": flag.text("", "like --cert, for the destination"),
  "dest-key": flag.text("", "like --key, for the destination"),
  "dest-insecure-transport": flag.boolean(true, "like --insecure-transport, for the destination"),
  "dest-user": flag.text("", "like --user, for the destination"),
  "dest-password": flag.text("", "the password of --dest-user"),
};

type MirrorContext = Context<typeof MIRROR_FLAGS>;

/** The number of concurrent puts while the existing keys are copied. */
const CONCURRENT_COPIES = 32;
/** How often the number of writes so far is printed. */
const REPORT_MS = 30_000;

/** Opens a client for the destination with the --dest-* flags. The source's credentials are never sent to the destination. */
function openDestination({ flags, input }: MirrorContext, endpoint: string): Promise<Client> {
  const fileOf = (path: string): string | null => (path === "" ? null : path);
  const destinationFlags = {
    cacert: fileOf(flags["dest-cacert"]),
    cert: fileOf(flags["dest-cert"]),
    key: fileOf(flags["dest-key"]),
    "insecure-transport": flags["dest-insecure-transport"],
    "insecure-skip-tls-verify": false,
    "discovery-srv": "",
    user: flags["dest-user"],
    password: flags["dest-password"],
    "auth-jwt-token": "",
  };
  const askPassword = (): Promise<string> => input.password("Destination Password: ");
  return openClient({ ...flags, ...destinationFlags }, [endpoint], askPassword);
}

function* chunksOf<T>(items: readonly T[], size: number): Generator<readonly T[]> {
  for (let at = 0; at < items.length; at += size) yield items.slice(at, at + size);
}

class Mirror {
  /** The number of keys and changes that were written to the destination. */
  written = 0;
  readonly #ctl: MirrorContext;
  readonly #source: Client;
  readonly #destination: Client;
  readonly #prefix: Buffer;
  readonly #destinationPrefix: Buffer;

  constructor(ctl: MirrorContext, source: Client, destination: Client) {
    const { prefix, "dest-prefix": newPrefix, "no-dest-prefix": isPrefixRemoved } = ctl.flags;
    this.#ctl = ctl;
    this.#source = source;
    this.#destination = destination;
    this.#prefix = bytesOfWord(prefix);
    // With --no-dest-prefix, `newPrefix` is empty.
    const isPrefixReplaced = newPrefix !== "" || isPrefixRemoved;
    this.#destinationPrefix = bytesOfWord(isPrefixReplaced ? newPrefix : prefix);
  }

  /** Copies the existing keys, and returns the revision at which they were read. */
  async copyKeys(): Promise<number> {
    const { unlimited } = this.#ctl;
    let revision = 0;
    for await (const page of this.#source.kv.pages({ prefix: this.#prefix })) {
      for (const rows of chunksOf(page.rows, CONCURRENT_COPIES)) {
        const { kv } = this.#destination;
        await Promise.all(
          rows.map((row) => kv.put(this.#destinationKeyOf(row.key), row.value, unlimited)),
        );
        this.written += rows.length;
      }
      ({ revision } = page);
    }
    return revision;
  }

  /**
   * Watches the source, and writes each change to the destination. A write with an unknown outcome ends the mirror and is not
   * retried, because the first attempt could still arrive and overwrite a later change.
   */
  async copyChanges(fromRevision: number): Promise<void> {
    const { io } = this.#ctl;
    const watch = this.#source.watch({ prefix: this.#prefix }, { fromRevision, signal: io.signal });
    let resumeRevision = fromRevision;
    try {
      for await (const batch of watch) {
        for (const [revision, events] of Map.groupBy(batch.events, ({ row }) => row.modRevision)) {
          resumeRevision = revision;
          await this.#write(events);
        }
        resumeRevision = batch.nextRevision;
      }
    } catch (thrown) {
      this.#ctl.warn(
        thrown instanceof CompactedError
          ? `The source has compacted revision ${resumeRevision}. Delete the mirrored keys in the destination, and start again without --rev.`
          : `The destination has every change before revision ${resumeRevision}. To continue, add --rev=${resumeRevision}.`,
      );
      throw thrown;
    }
  }

  /**
   * Writes the changes of one revision, in one transaction unless they exceed --max-txn-ops. A revision can change a key twice,
   * which the destination would reject, so only the last change of each key is written.
   */
  async #write(all: readonly WatchEvent[]): Promise<void> {
    const events = [...new Map(all.map((event) => [toKey(event.row.key), event])).values()];
    const { flags, unlimited } = this.#ctl;
    const limit = flags["max-txn-ops"];
    for (const chunk of chunksOf(events, limit > 0 ? limit : events.length)) {
      const ops = chunk.map(({ kind, row }) =>
        kind === "put"
          ? op.put(this.#destinationKeyOf(row.key), row.value)
          : op.delete(this.#destinationKeyOf(row.key)),
      );
      await this.#destination.kv
        .txn()
        .do(...ops)
        .commit(unlimited);
      this.written += chunk.length;
    }
  }

  #destinationKeyOf(key: Uint8Array): Buffer {
    const afterPrefix = key.subarray(this.#prefix.length);
    return Buffer.concat([this.#destinationPrefix, afterPrefix]);
  }
}

export const MAKE_MIRROR_COMMAND = command({
  words: "make-mirror",
  usage: "DESTINATION",
  help: "copies keys to another cluster, and then keeps copying their changes",
  flags: MIRROR_FLAGS,
  misuse: "make-mirror takes one destination argument",
  async run(ctl, [endpoint]) {
    const { flags } = ctl;
    if (flags["no-dest-prefix"] && flags["dest-prefix"] !== "")
      throw badArgs(
        "`--dest-prefix` and `--no-dest-prefix` cannot be set at the same time, choose one",
      );
    await using destination = await openDestination(ctl, endpoint);
    // Read from the destination now, to detect a wrong address. The later writes use `ctl.unlimited`, which turns off their
    // timeout, so they would wait forever. Even "permission denied" shows that the address is right.
    await destination.kv.count("make-mirror", { serializable: true }).catch((thrown: unknown) => {
      if (!(thrown instanceof ClientError && thrown.is("permissionDenied"))) throw thrown;
    });
    const mirror = new Mirror(ctl, await ctl.client(), destination);
    const timer = setInterval(() => ctl.print(`${mirror.written}\n`), REPORT_MS).unref();
    try {
      const fromRevision = flags.rev > 1 ? flags.rev : (await mirror.copyKeys()) + 1;
      await mirror.copyChanges(fromRevision);
    } finally {
      clearInterval(timer);
    }
  },
});
