/**
 * Finds security settings that the member does not read, so that a user does not rely on protection that is missing. For example,
 * the scripts in Bitnami's image read several such variables, which remain in a deployment after its image was replaced.
 * `sources.ts` calls this at each start, which fails if there is such a setting.
 */
import { editDistance } from "../../../src/base/nearest.ts";
import { currentName } from "../../../src/process/flag-parser.ts";
import { ACCEPTED_FLAGS, FLAG_NAMES, nearestFlag } from "./flags.ts";

/** The values of the flags in effect, by the name of the flag. */
type Values = ReadonlyMap<string, string>;

/** A security setting that is ignored. Neither text contains the setting's value, which may be a password. */
export interface Unread {
  readonly problem: string;
  readonly remedy: string;
}

/** Matches the names of the flags that protect a member. */
const SECURITY_FLAG =
  /^(peer-)?(client-)?(cert-|key-file|trusted-ca-file|crl-file|auto-tls)|^(cipher-suites|tls-min-version|host-whitelist)$/;
/** Matches the variables that Kubernetes sets for each Service in the namespace, such as ETCD_TLS_PORT for one named etcd-tls. */
const SERVICE_VARIABLE = /_(SERVICE_HOST|SERVICE_PORT(_.+)?|PORT(_\d+_(TCP|UDP|SCTP)(_.+)?)?)$/;
/** Matches names such as `enable-tls` and `auth-enabled`, and captures the feature. */
const FEATURE_SWITCH =
  /^(?:(?:enable|use|require)-)?(auth|authentication|rbac|tls|ssl)(?:-enabled?)?$/;
const ON = /^(1|t|true|y|yes|on)$/i;
const OFF = /^(0|f|false|n|no|off|)$/i;
/**
 * How many letters a misspelled variable may differ from a flag. With more, ETCD_CONF_FILE would count as ETCD_CERT_FILE. Short
 * names allow fewer, so that ETCD_AUTO_TTL does not count as ETCD_AUTO_TLS.
 */
const TYPOS_MAX = 2;
const ENABLE_AUTH_REMEDY =
  "remove it, and run 'etcdctl user add root' and 'etcdctl auth enable' once before others can reach the member, unless authentication is already on";

/** The flag that a variable's name stands for, whether or not it exists; null for a variable of another program. */
export function flagOfVariable(name: string): string | null {
  return /^(?:ETCD|QUORATE)_(.+)$/.exec(name)?.[1]?.toLowerCase().replaceAll("_", "-") ?? null;
}

/**
 * Returns the problem if the environment variable `name` with the value `text` is an ignored security setting, or null if it is
 * harmless. `values` are the flags in effect, and `file` is the configuration file that they come from, if there is one. Three
 * kinds of variables are found:
 * - Those with which Bitnami's image turns on authentication: ALLOW_NONE_AUTHENTICATION=no, and ETCD_ROOT_PASSWORD or similar.
 * - Those that stand for a security flag, but are not read. Either the name is slightly wrong, as in ETCD_CA_FILE, or there is a
 *   configuration file, with which even a variable with the right name is ignored.
 * - Those that resemble no flag, but try to turn on a feature, such as ETCD_ENABLE_TLS=true.
 */
export function unreadVariable(
  name: string,
  text: string,
  values: Values,
  file: string | null,
): Unread | null {
  if (text === "" || SERVICE_VARIABLE.test(name)) return null;
  const asksForAuth = {
    problem: `${name} asks for authentication, but does not turn it on`,
    remedy: ENABLE_AUTH_REMEDY,
  };
  if (name === "ALLOW_NONE_AUTHENTICATION") return OFF.test(text) ? asksForAuth : null;
  // Both ETCD_CERT_FILE and ETCD_CFG_CERT_FILE stand for --cert-file, but the member reads only the first, exact name.
  const exactFlag = flagOfVariable(name);
  if (exactFlag === null) return null;
  const writtenFlag = exactFlag.replace(/^cfg-/, "");
  if (/^root-(pass|pwd)/.test(writtenFlag)) return asksForAuth;

  const isRead = file === null && FLAG_NAMES.has(exactFlag);
  if (isRead) return null;
  const meantFlag = guessMeantFlag(writtenFlag);
  if (meantFlag !== null) {
    // In Bitnami's image, NAME_FILE names a file with the value of NAME. That value is not known here.
    const isValueInFile = writtenFlag === `${meantFlag}-file`;
    const wantedValue = isValueInFile ? null : text;
    return unreadSetting(name, meantFlag, wantedValue, values, file);
  }

  // The variable resembles no flag, but it may try to turn on authentication or TLS.
  if (!ON.test(text)) return null;
  const feature = FEATURE_SWITCH.exec(writtenFlag)?.[1];
  if (feature === undefined) return null;
  if (!["tls", "ssl"].includes(feature)) return asksForAuth;
  // TLS is on with either --auto-tls or --cert-file.
  return isOn(values, "auto-tls") ? null : unreadSetting(name, "cert-file", null, values, file);
}

/**
 * Returns the problem if an ignored setting stands for the security flag `meant`, and that flag is not in effect. Otherwise
 * returns null. `wantedValue` is the setting's value, or null if the value is not known.
 */
export function unreadSetting(
  setting: string,
  meant: string,
  wantedValue: string | null,
  values: Values,
  file: string | null,
): Unread | null {
  // --client-cert-file and --client-key-file have no effect by themselves, so --cert-file and --key-file are checked and
  // suggested instead. Deployments often set variables such as ETCD_CLIENT_CERT_FILE only for their health checks, which is
  // harmless if the member has a certificate.
  const flag = meant.replace(/^client-(?=(cert|key)-file$)/, "");
  if (!SECURITY_FLAG.test(flag) || isInEffect(flag, wantedValue, values)) return null;
  const remedy =
    file === null
      ? `set --${flag} in its place, or remove it`
      : `${file} is the only source of flags, so set it there, or remove it`;
  return { problem: `${setting} is a security setting, but would be ignored`, remedy };
}

/** Returns one line for each remedy, which lists all problems that have this remedy. */
export function describeUnread(found: readonly (Unread | null)[]): string[] {
  const byRemedy = Map.groupBy(
    found.filter((each) => each !== null),
    ({ remedy }) => remedy,
  );
  return Array.from(
    byRemedy,
    ([remedy, all]) => `${all.map(({ problem }) => problem).join("; ")}: ${remedy}`,
  );
}

/** Returns the flag that a variable's name was probably meant to set, or null if no flag is similar enough. */
function guessMeantFlag(writtenFlag: string): string | null {
  // Before etcd 3.4, `trusted-ca-file` was named `ca-file`.
  const current = writtenFlag.replace(/^(peer-)?ca-file$/, "$1trusted-ca-file");
  // The name may also have a "-file" too many, or lack one.
  const candidates = [current, current.replace(/-file$/, ""), `${current}-file`];
  const exact = candidates.find((name) => FLAG_NAMES.has(name));
  if (exact !== undefined) return currentName(ACCEPTED_FLAGS, exact);
  const nearest = nearestFlag(writtenFlag);
  // A flag of 5 to 8 characters allows one typo, and a longer flag allows two.
  const typosMax = Math.min(TYPOS_MAX, (nearest.length - 1) / 4);
  return editDistance(writtenFlag, nearest) <= typosMax ? nearest : null;
}

/**
 * Returns whether the member is already as protected as if `flag` had `wantedValue`, which is null if it is not known.
 */
function isInEffect(flag: string, wantedValue: string | null, values: Values): boolean {
  const { kind, default: defaultValue } = FLAG_NAMES.get(flag) ?? {};
  const asksForNothing =
    wantedValue !== null && (OFF.test(wantedValue) || wantedValue === defaultValue);
  if (asksForNothing) return true;
  // Setting a trusted CA makes the member require client certificates, so `trusted-ca-file` implies `client-cert-auth`, and
  // likewise for peers. For any other flag, `implyingFlag` is the flag itself.
  const implyingFlag = flag.replace(/client-cert-auth$/, "trusted-ca-file");
  if (isOn(values, implyingFlag) && kind === "boolean") return true;
  // For a file, any value protects the member. For a list or a version, the value must match, since another one may allow more.
  const isAnyEnough = wantedValue === null || kind === "boolean" || flag.endsWith("-file");
  return isAnyEnough ? isOn(values, flag) : values.get(flag) === wantedValue;
}

/** Whether the flag has a value other than an empty one or one that means "off". So a flag that names a file is on. */
function isOn(values: Values, flag: string): boolean {
  return !OFF.test(values.get(flag) ?? "");
}
