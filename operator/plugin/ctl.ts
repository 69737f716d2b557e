/**
 * Implements `kubectl quorate ctl`, which runs `quorate ctl` on this machine and connects it to the members through a local proxy
 * and the API server. Files, pipes, prompts, Ctrl-C, and exit codes therefore work as for any local command, and the command uses
 * none of a member's memory.
 *
 * If the cluster has authentication, the command logs in as root unless its flags or variables name a user. The certificates and
 * root's password come from the cluster's Secrets.
 */
import { type StdioOptions, execFile, spawn } from "node:child_process";
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { exactCommand, exactEnvironment } from "../../src/process/exact-words.ts";
import { PLUGIN_CALL_VARIABLE } from "../../src/process/plugin-call.ts";
import type { QuorateCluster } from "../api/gen/types.ts";
import { textOf } from "../cluster/model/pem.ts";
import type { Secret } from "../cluster/model/kube-types.ts";
import { clusterNames } from "../cluster/model/names.ts";
import { givenPassword, passwordsIn } from "../cluster/model/passwords.ts";
import { SECRET } from "../kube/resources.ts";
import { command, type Globals } from "./command.ts";
import { MemberProxy } from "./member-proxy.ts";
import { type Session, clusterOf, refOf, usageError } from "./session.ts";

/** The launcher of `quorate`. The path works in the sources and in dist/bin, since both put this module two folders deep. */
const PROGRAM = fileURLToPath(new URL("../../node/bin/quorate.js", import.meta.url));
const FORWARDED_SIGNALS = ["SIGINT", "SIGTERM", "SIGHUP"] as const;

type Environment = Readonly<Record<string, string | undefined>>;

/** Flags and variables for a command. */
export interface Addition {
  readonly args: readonly string[];
  readonly env: Environment;
}

export interface CtlOptions {
  /**
   * Returns further flags and variables for the command. `folder` is for files with credentials: only this user can read it, and
   * it is deleted when the command ends.
   */
  readonly prepare?: (
    session: Session,
    cluster: QuorateCluster,
    passed: readonly string[],
    folder: string,
  ) => Promise<Addition>;
  readonly stdio?: StdioOptions;
  readonly env?: Environment;
  /**
   * If true, the command logs in as root with the operator's certificate, provided that the person who runs it may read that
   * Secret. A login with a certificate works without a quorum, unlike a login with a password.
   */
  readonly needsNoQuorum?: boolean;
}

export const CTL_COMMAND = command({
  words: "ctl",
  usage: "CLUSTER -- COMMAND [ARGUMENTS]",
  help: "runs a command of quorate ctl, such as get or watch, on the cluster's data",
  run: (session, flags, [name, ...passed]) =>
    runCtl(session, name, passed, { env: pluginCallOf(session, flags, name) }),
});

/** `apply` and the console show a command that undoes a change. This variable tells them how to run it through the plugin. */
export function pluginCallOf(
  { namespace }: Session,
  { kubeconfig, context }: Globals,
  cluster: string,
): Environment {
  const flags = Object.entries({ kubeconfig, context, namespace }).flatMap(([flag, value]) =>
    value === null ? [] : [`--${flag}=${value}`],
  );
  const words = ["kubectl", "quorate", "ctl", cluster, ...flags, "--"];
  return { [PLUGIN_CALL_VARIABLE]: JSON.stringify(words) };
}

/** Runs a command of `quorate` that needs no cluster, and returns its output. */
export async function programOutput(args: readonly string[]): Promise<string> {
  return (await promisify(execFile)(process.execPath, [PROGRAM, ...args])).stdout;
}

/**
 * Runs `quorate ctl` on the cluster `name`, and passes its exit code or signal to `session.endAs`. Here and below, `passed` has
 * the arguments for `quorate ctl`, such as `["get", "greeting"]`.
 */
export async function runCtl(
  session: Session,
  name: string,
  passed: readonly string[],
  { prepare, stdio = "inherit", env, needsNoQuorum = false }: CtlOptions = {},
): Promise<void> {
  const cluster = await clusterOf(session, name);
  const endpoint = cluster.status?.endpoint;
  if (endpoint === undefined) throw usageError(`${name} has not started yet`);
  const isTls = endpoint.startsWith("https:");
  const usesRootCertificate =
    needsNoQuorum && isTls && (await mayUseRootCertificate(session, cluster, passed));
  const logins = usesRootCertificate ? [] : await rootLogins(session, cluster, passed);
  const { clientTls, operatorTls } = clusterNames(name);
  const folder = await mkdtemp(join(tmpdir(), "kubectl-quorate-"));
  const proxy = new MemberProxy(session, name);
  let codeOrSignal: number | NodeJS.Signals;
  try {
    const secret = usesRootCertificate ? operatorTls : clientTls;
    const certificates = isTls ? await writeCertificates(session, secret, folder) : {};
    const added = await prepare?.(session, cluster, passed, folder);
    await proxy.start();
    // The added flags go right after the command's name, before the user's flags, because the last of a repeated flag counts.
    const args = passed.toSpliced(1, 0, ...(added?.args ?? []));
    codeOrSignal = await runLoggedIn(args, logins, stdio, {
      ...withoutConnection(exactEnvironment()),
      ...env,
      ...added?.env,
      // grpc-js would print each failed connection.
      GRPC_VERBOSITY: "NONE",
      grpc_proxy: proxy.url,
      // The hosts that bypass the proxy. "/" matches no host, and keeps grpc-js from using the user's no_proxy instead.
      no_grpc_proxy: "/",
      QUORATECTL_ENDPOINTS: endpoint,
      ...certificates,
    });
  } finally {
    proxy.close();
    await rm(folder, { recursive: true, force: true });
  }
  if (codeOrSignal !== 0 && proxy.problem !== null)
    session.note(`kubectl-quorate: ${proxy.problem}`);
  session.endAs(codeOrSignal);
}

/** Removes the variables of `quorate ctl` that would connect it to another cluster. Flags can still override the connection. */
function withoutConnection(environment: Environment): Environment {
  const names = /^(ETCD|QUORATE)CTL_(ENDPOINTS|CACERT|CERT|KEY|INSECURE_.*|DISCOVERY_.*)$/;
  return Object.fromEntries(Object.entries(environment).filter(([name]) => !names.test(name)));
}

async function mayUseRootCertificate(
  session: Session,
  { metadata, spec }: QuorateCluster,
  passed: readonly string[],
): Promise<boolean> {
  // In the mode Server, the members request no client certificate, so a certificate cannot log in.
  if (spec.auth === undefined || spec.tls?.client?.mode === "Server") return false;
  if (namesUser(passed, process.env)) return false;
  const ref = refOf(session, clusterNames(metadata.name).operatorTls);
  return (await session.api.get<Secret>(SECRET, ref).catch(() => null)) !== null;
}

/** Writes the certificate in a Secret into files that only this user can read. Returns the variables that name them. */
async function writeCertificates(
  session: Session,
  name: string,
  folder: string,
): Promise<Environment> {
  const secret = await session.api.get<Secret>(SECRET, refOf(session, name));
  const files = { CACERT: "ca.crt", CERT: "tls.crt", KEY: "tls.key" };
  const variables: Record<string, string> = {};
  for (const [variable, key] of Object.entries(files)) {
    const text = textOf(secret ?? undefined, key);
    if (text === null) throw usageError(`the Secret ${name} has no ${key} yet`);
    variables[`QUORATECTL_${variable}`] = join(folder, key);
    await writeFile(join(folder, key), text, { mode: 0o600 });
  }
  return variables;
}

/**
 * Returns the variables for each possible login as root, the most likely first. One Secret can mean several passwords, because
 * releases differ in whether they strip bytes such as a final newline. Returns none if the cluster has no authentication, or if
 * the command names a user.
 */
async function rootLogins(
  session: Session,
  { spec }: QuorateCluster,
  passed: readonly string[],
): Promise<readonly Environment[]> {
  const name = spec.auth?.rootSecretRef.name;
  if (name === undefined || namesUser(passed, process.env)) return [];
  const secret = (await session.api.get<Secret>(SECRET, refOf(session, name))) ?? undefined;
  // A variable cannot contain a zero byte.
  const passwords = passwordsIn(secret).filter((each) => !each.includes("\0"));
  if (passwords.length > 0)
    return passwords.map((each) => ({ QUORATECTL_USER: "root", QUORATECTL_PASSWORD: each }));
  const { problem } = givenPassword(secret, []);
  throw usageError(problem ?? `the Secret ${name} has no root password: use --user`);
}

/**
 * Runs the command with the first login that the members accept, since only they know which one is right. If they accept none,
 * the command runs with the first login and reports the error.
 */
async function runLoggedIn(
  passed: readonly string[],
  logins: readonly Environment[],
  stdio: StdioOptions,
  env: Environment,
): Promise<number | NodeJS.Signals> {
  // A single login needs no trial.
  const loginsToTry = logins.length > 1 ? logins : [];
  for (const login of loginsToTry) {
    const trialExit = await runProgram(["auth", "status"], { ...env, ...login }, "ignore");
    if (trialExit === 0) return await runProgram(passed, { ...env, ...login }, stdio);
    // A signal, such as Ctrl-C, has ended the trial.
    if (typeof trialExit === "string") return trialExit;
  }
  return await runProgram(passed, { ...env, ...logins[0] }, stdio);
}

/** Whether the command brings its own login: a user or a token, in a flag or in a variable. */
function namesUser(passed: readonly string[], environment: Environment): boolean {
  const end = passed.indexOf("--");
  const flags = end < 0 ? passed : passed.slice(0, end);
  const variableSuffixes = ["USER", "AUTH_JWT_TOKEN"];
  return (
    flags.some((flag) => /^--(user|auth-jwt-token)(=|$)/.test(flag)) ||
    variableSuffixes.some(
      (each) => (environment[`QUORATECTL_${each}`] ?? environment[`ETCDCTL_${each}`] ?? "") !== "",
    )
  );
}

/** Resolves with the exit code, or with the signal that ended the program. */
async function runProgram(
  args: readonly string[],
  env: Environment,
  stdio: StdioOptions,
): Promise<number | NodeJS.Signals> {
  const exact = exactCommand([process.execPath, PROGRAM, "ctl", ...args], env);
  const child = spawn(exact.program, exact.args, { stdio, env: exact.env });
  const forward = (signal: NodeJS.Signals): void => void child.kill(signal);
  for (const signal of FORWARDED_SIGNALS) process.on(signal, forward);
  try {
    return await new Promise((resolve, reject) => {
      child.once("error", reject).once("exit", (code, signal) => resolve(signal ?? code ?? 1));
    });
  } finally {
    for (const signal of FORWARDED_SIGNALS) process.off(signal, forward);
  }
}
