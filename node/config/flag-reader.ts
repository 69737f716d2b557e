/** Reads settings as typed values, and rejects invalid ones. */
import { QuorateError } from "../../src/base/errors.ts";
import { type HostUrl, parseHostUrl } from "../../src/base/urls.ts";
import { parseDuration } from "../../src/process/duration.ts";
import type { FlagKind } from "./flag.ts";
import { FLAGS } from "./flags.ts";
import { parseBoolean, parseInteger } from "../../src/process/go-values.ts";
import type { Settings } from "./sources.ts";

/** Throws "configuration". `message` is one line that says what to change. */
export function throwConfigError(message: string): never {
  throw new QuorateError("configuration", message);
}

/** Errors name the flag and the remedy. */
export class FlagReader {
  readonly #settings: Settings;

  constructor(settings: Settings) {
    this.#settings = settings;
  }

  isSet(name: string): boolean {
    return this.#settings.values.has(name);
  }

  /** Returns a warning for each flag without effect. Its value must still be valid. */
  warnIgnored(): string[] {
    const unused = [...this.#settings.values.keys()].filter(
      (name) => FLAGS.get(name)?.help === null,
    );
    for (const name of unused) this.#check(name, FLAGS.get(name)?.kind);
    return unused.map((name) => `--${name} is accepted, but has no effect`);
  }

  #check(name: string, kind: FlagKind | undefined): void {
    if (kind === "flag") this.flag(name);
    else if (kind === "integer") this.integer(name);
    else if (kind === "duration") this.signedDuration(name);
  }

  text(name: string): string {
    return this.#settings.values.get(name) ?? FLAGS.get(name)?.fallback ?? "";
  }

  flag(name: string): boolean {
    const text = this.text(name);
    if (text === "") return false;
    return parseBoolean(text) ?? throwConfigError(`--${name}=${text} must be true or false`);
  }

  integer(name: string): number {
    const text = this.text(name);
    return parseInteger(text) ?? throwConfigError(`--${name}=${text} must be a whole number`);
  }

  atLeast(name: string, least: number): number {
    const value = this.integer(name);
    if (value < least) throwConfigError(`--${name}=${value} must be at least ${least}`);
    return value;
  }

  duration(name: string): number {
    const value = this.signedDuration(name);
    return value < 0 ? this.#rejectDuration(name) : value;
  }

  signedDuration(name: string): number {
    return parseDuration(this.text(name)) ?? this.#rejectDuration(name);
  }

  #rejectDuration(name: string): never {
    throwConfigError(`--${name}=${this.text(name)} must be a duration such as 500ms, 10s or 2h`);
  }

  /** A reader of the defaults, for values that stand for them. */
  get defaults(): FlagReader {
    return new FlagReader({ values: new Map(), warnings: [] });
  }

  oneOf<T extends string>(name: string, choices: readonly T[]): T {
    const text = this.text(name) || FLAGS.get(name)?.fallback;
    const choice = choices.find((each) => each === text);
    return choice ?? throwConfigError(`--${name}=${text} must be one of: ${choices.join(", ")}`);
  }

  list(name: string): readonly string[] {
    const parts = this.text(name)
      .split(",")
      .map((part) => part.trim());
    return [...new Set(parts)].filter((part) => part !== "");
  }

  urls(name: string): HostUrl[] {
    return this.#urlTexts(name).map((text) => parseUrl(`--${name}`, text));
  }

  peerUrls(name: string): HostUrl[] {
    return this.#urlTexts(name).map((text) => parsePeerUrl(`--${name}`, text));
  }

  /** As in etcd, an empty value leaves the default in place. */
  #urlTexts(name: string): readonly string[] {
    return (this.text(name) === "" ? this.defaults : this).list(name);
  }
}

/** Parses a URL to listen on or to advertise: http and https need a port, unix and unixs (with TLS) a path. */
export function parseUrl(where: string, text: string): HostUrl {
  const url = parseHostUrl(text);
  if (url === null)
    throwConfigError(`${where}: '${text}' is not a URL such as http://10.0.0.1:2379`);
  if (isUnix(url)) {
    if (socketPath(url) === "")
      throwConfigError(`${where}: '${text}' must name the path of a socket`);
    return url;
  }
  if (url.protocol !== "http:" && url.protocol !== "https:")
    throwConfigError(`${where}: '${text}' must start with http://, https://, unix:// or unixs://`);
  if (url.pathname !== "/" || url.search !== "")
    throwConfigError(`${where}: '${text}' must not have a path`);
  if (!/:\d+\/?$/.test(text)) throwConfigError(`${where}: '${text}' must name a port`);
  return url;
}

/** Peers connect over TCP only, since members on the same machine would fail together. */
export function parsePeerUrl(where: string, text: string): HostUrl {
  const url = parseUrl(where, text);
  if (isUnix(url)) throwConfigError(`${where}: '${text}' must start with http:// or https://`);
  return url;
}

export function isUnix(url: HostUrl): boolean {
  return url.protocol === "unix:" || url.protocol === "unixs:";
}

export function isSecure(url: HostUrl): boolean {
  return url.protocol === "https:" || url.protocol === "unixs:";
}

/** `unix:///run/q.sock` is absolute, `unix://q.sock` relative to the working directory, as in etcd. */
export function socketPath(url: HostUrl): string {
  return `${url.host}${url.pathname}`;
}

/** `URL` drops the default port of a scheme. */
export function portOf(url: HostUrl): number {
  if (url.port !== "") return Number(url.port);
  return url.protocol === "https:" ? 443 : 80;
}

/** Without a slash at the end, as users and etcd write URLs. */
export function toPlainUrl(url: HostUrl): string {
  return isUnix(url) ? url.href : `${url.protocol}//${url.hostname}:${portOf(url)}`;
}
