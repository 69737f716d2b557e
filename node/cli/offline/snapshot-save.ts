/** `quorate snapshot save FILE`: saves a snapshot of a running member. */
import { dirname } from "node:path";
import { LogKeeper } from "../../../src/backup/transfer/log-keeper.ts";
import { TransferError } from "../../../src/backup/transfer/result.ts";
import { codeOf, QuorateError, usageError } from "../../../src/base/errors.ts";
import { readUserPem } from "../../../src/base/user-file.ts";
import { Client, ClientError, type ClientOptions } from "../../../src/client/client.ts";
import { namesTls, routeTo } from "../../../src/client/route.ts";
import * as flag from "../../../src/process/flag.ts";
import { explainDisk } from "../../replica/storage/disk-error.ts";
import { machineAuthorities } from "../../../src/client/machine-authorities.ts";
import { chooseMember } from "../base/choose-member.ts";
import type { CommandIo } from "../base/command-io.ts";
import {
  DOWNLOAD_OPTIONS,
  refuseTerminal,
  type SavedSnapshot,
  saveSnapshot,
  STANDARD_OUTPUT,
} from "../base/save-snapshot.ts";
import { sizeText } from "../base/size-text.ts";
import { variableOf } from "../../../src/process/variables.ts";
import { command } from "./command.ts";
import { FORMAT_FLAGS, formatOf, printResult, Progress } from "./output.ts";

const DEFAULT_ENDPOINT = "127.0.0.1:2379";

/** The flags for the connection, with the same names as in etcd's tools. */
const REMOTE_FLAGS = {
  endpoints: flag.text(DEFAULT_ENDPOINT, "address of the member", { placeholder: "HOST:PORT" }),
  cacert: flag.text(null, "certificate authorities of the member (PEM)", { placeholder: "FILE" }),
  cert: flag.text(null, "client certificate (PEM)", { placeholder: "FILE" }),
  key: flag.text(null, "key of --cert (PEM)", { placeholder: "FILE" }),
  user: flag.text(null, "user to log in as, if authentication is enabled", {
    placeholder: "NAME:PASSWORD",
  }),
  password: flag.text(null, "password, if not given with --user"),
};

type RemoteFlags = flag.FlagValues<typeof REMOTE_FLAGS>;

const NOT_KEPT =
  "the member does not keep its log: it runs etcd, follows another cluster, has too many readers, or has no room";
/**
 * `timeoutMs` limits the time to connect or to log in. After `attemptTimeoutMs` without data, the client checks that the member
 * is alive.
 */
const TIMEOUTS = { timeoutMs: 5_000, attemptTimeoutMs: 15_000 };

export const COMMAND = command({
  usage: "FILE",
  about:
    "Saves a snapshot of one member to FILE, with a checksum. FILE appears only when the snapshot is complete. With - as FILE,\nthe snapshot goes to standard output, and only the exit code tells whether it is complete.\nThe command also reads the environment variables of quorate ctl, such as ETCDCTL_ENDPOINTS.",
  flags: {
    ...REMOTE_FLAGS,
    "keep-log": flag.duration(
      null,
      "for a standby: how long the member keeps the log after the snapshot until the standby starts",
      { sign: "positive" },
    ),
    ...FORMAT_FLAGS,
  },
  variables: Object.keys(REMOTE_FLAGS),
  async run(flags, io, [path], isOnCommandLine) {
    refuseTerminal(path, io);
    const remote = resolveFlagConflicts(flags, isOnCommandLine);
    if (!isOnCommandLine("endpoints") && variableOf(io.environment, "discovery-srv") !== "")
      throw usageError(
        "this command does not look up SRV records, but a variable names a domain: use --endpoints, or quorate ctl snapshot save",
      );
    // On the command line, --endpoints must name one member. A variable is shared with other commands and may list
    // several, of which `chooseMember` picks one.
    const listed = isOnCommandLine("endpoints")
      ? [remote.endpoints]
      : flag.splitList(remote.endpoints);
    listed.forEach(describeEndpoint); // throws if an endpoint is invalid
    const endpoints = await chooseMember(
      listed,
      (one) => clientOf({ ...remote, endpoints: one }),
      io,
    );
    const { bytes, version } = await save({ ...remote, endpoints }, path, flags["keep-log"], io);
    if (path === STANDARD_OUTPUT) return;
    printResult(io, formatOf(flags), {
      header: ["file", "size", "version"],
      rows: [[path, sizeText(bytes), version]],
      json: { file: path, totalSize: bytes, version },
    });
  },
});

/**
 * Returns the connection flags to use. `flags` mixes the command line with environment variables, which may have been set for
 * another cluster or command. This drops the variables that contradict the command line, and a user from the environment that has
 * no password.
 */
function resolveFlagConflicts(
  flags: RemoteFlags,
  isOnCommandLine: (name: string) => boolean,
): RemoteFlags {
  const { endpoints, user, password, cacert, cert, key } = flags;
  // --user=NAME:PASSWORD on the command line overrides a password from the environment.
  const userIncludesPassword =
    isOnCommandLine("user") && user?.includes(":") === true && !isOnCommandLine("password");
  // An endpoint whose scheme has no TLS overrides certificates from the environment.
  const isPlaintext =
    /^(http:\/\/|unix:)/i.test(endpoints) && !["cacert", "cert", "key"].some(isOnCommandLine);
  const files = isPlaintext ? { cacert: null, cert: null, key: null } : { cacert, cert, key };
  // `ctl` asks for a missing password, but this command cannot.
  const isUserUsable = isOnCommandLine("user") || password !== null || user?.includes(":") === true;
  return {
    endpoints,
    user: isUserUsable ? user : null,
    password: userIncludesPassword ? null : password,
    ...files,
  };
}

function clientOf(flags: RemoteFlags, more: Partial<ClientOptions> = {}): Client {
  return new Client({ ...connectionOf(flags), user: userOf(flags), ...TIMEOUTS, ...more });
}

async function save(
  flags: RemoteFlags,
  path: string,
  keepLogMs: number | null,
  io: CommandIo,
): Promise<SavedSnapshot> {
  const member = describeEndpoint(flags.endpoints);
  try {
    // The keeper's calls must not wait behind a large window, and a second connection could reach another member.
    await using client = clientOf(flags, keepLogMs === null ? DOWNLOAD_OPTIONS : {});
    using progress = new Progress(io, "receiving", 0);
    using keeper = new LogKeeper(client);
    const saved = await saveSnapshot(client, path, io, (piece, receivedBytes) => {
      if (keepLogMs !== null) keeper.onPiece(piece);
      progress.expect(receivedBytes + piece.remainingBytes);
      progress.add(piece.bytes.length);
    });
    if (keepLogMs !== null && !(await keeper.handOver(keepLogMs)))
      throw new QuorateError("failedPrecondition", `${NOT_KEPT}. The snapshot was saved.`);
    return saved;
  } catch (error) {
    if (error instanceof TransferError)
      throw new QuorateError("corruption", "the snapshot was damaged in transit: try again");
    if (!(error instanceof ClientError))
      throw explainFileError(error, path === STANDARD_OUTPUT ? "standard output" : path);
    const { code, endpoint, message, cause } = error;
    // A deadline error without an endpoint means that no connection was made in time. Report its cause, which names the member
    // and says why.
    if (code === "deadlineExceeded" && endpoint === null && cause instanceof ClientError)
      throw new QuorateError("unavailable", cause.message, error);
    // The client cancels the stream of a member that has gone silent.
    if (code === "cancelled" || (code === "deadlineExceeded" && endpoint === null))
      throw new QuorateError("unavailable", `${member} does not answer`);
    throw new QuorateError(code, `${member}: ${message}`, error);
  }
}

/** Rewrites a file system error to name the target file or its folder, because the temporary file no longer exists. */
function explainFileError(error: unknown, path: string): unknown {
  if (!(error instanceof Error && "syscall" in error)) return error;
  const code = codeOf(error);
  // If the temporary file could not be created, the problem is usually the folder, which may be missing or read-only.
  const isFolderToBlame = error.syscall === "open" && code !== "ENAMETOOLONG";
  const explained = explainDisk(
    Object.assign(error, { path: isFolderToBlame ? dirname(path) : path }),
    path,
  );
  return explained === error
    ? new QuorateError("storage", `cannot write ${path}: ${error.message}`, error)
    : explained;
}

/** Describes an endpoint for use in messages. Throws unless `text` is exactly one endpoint. */
function describeEndpoint(text: string): string {
  if (text.includes(","))
    throw usageError(
      `--endpoints=${text}: a snapshot is taken from one member, so give only one endpoint`,
    );
  try {
    const { proxy } = routeTo(text, /* useHttpsProxy */ true);
    return proxy === null ? text : `${text} (through the proxy ${proxy})`;
  } catch (error) {
    throw usageError(`--endpoints: ${QuorateError.from(error).message}`);
  }
}

function connectionOf(flags: RemoteFlags): ClientOptions {
  const [ca, key, cert] = (["cacert", "key", "cert"] as const).map((name) => {
    const path = flags[name];
    return path === null ? undefined : readUserPem(path, `--${name}=${path}`);
  });
  const usesTls = namesTls(flags.endpoints) === true || ca !== undefined || cert !== undefined;
  if (!usesTls) return { endpoints: [flags.endpoints] };
  if ((key === undefined) !== (cert === undefined))
    throw usageError("--cert and --key must be used together: add the missing one");
  // Unlike in `quorate ctl`, a certificate turns on TLS whatever the scheme is. This appends an "s" to the scheme, so that
  // `http` becomes `https`, and `unix` becomes `unixs`.
  const endpoint = flags.endpoints.replace(/^(?:http(?=:\/\/)|unix(?=:))/, "$&s");
  // A Unix socket has no host name to check the member's certificate against.
  const socketName = flags.endpoints.startsWith("unix:") ? { serverName: "localhost" } : {};
  return {
    endpoints: [endpoint],
    tls: { ca: ca ?? machineAuthorities(), cert, key, ...socketName },
  };
}

function userOf({ user, password }: RemoteFlags): ClientOptions["user"] {
  if (user === null) return undefined;
  if (password !== null) return { name: user, password };
  const colon = user.indexOf(":");
  if (colon < 0)
    throw usageError("--user needs a password: write NAME:PASSWORD, or add --password");
  return { name: user.slice(0, colon), password: user.slice(colon + 1) };
}
