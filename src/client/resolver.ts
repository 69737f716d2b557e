/**
 * Gives grpc-js a name resolver that uses the shared lookups of `lookups.ts`. The built-in resolver of grpc-js has three faults.
 * It starts a lookup for each channel, so one name that hangs can occupy all lookup threads and hold up other names. It asks for
 * TXT records, which etcd's client does not. And it rejects the zone of an IPv6 address.
 */
import type * as GrpcJs from "@grpc/grpc-js";
import { GRPC_STATUS } from "../api/api-errors.ts";
import { dialHost, withoutLastDot, withoutZone } from "../base/urls.ts";
import { addressesOf } from "./lookups.ts";

type Experimental = typeof GrpcJs.experimental;
type Listener = GrpcJs.experimental.ResolverListener;
type Target = GrpcJs.experimental.GrpcUri;

/** Returns a name's addresses. Each may come with a local address to connect from; otherwise the system chooses one. */
export type Locate = (
  host: string,
) => Promise<readonly { address: string; localAddress?: string }[]>;

/** The name of a channel option. Its value is a `Locate` function, which the resolver then calls instead of `addressesOf`. */
export const LOCATE = "quorate.locate";

/** Keeps grpc-js from choosing an HTTP proxy by its own rule. Every channel needs this, because proxy.ts makes that choice. */
export const DIRECT: GrpcJs.ChannelOptions = { "grpc.enable_http_proxy": 0 };

const SCHEME = "quorate";
/** Takes the place of a host name that is not valid in a URL: see `optionsFor`. */
const STAND_IN_HOST = "name.invalid";
/** Pause between two lookups. grpc-js asks again after each connection that fails, and at once if the lookup has failed. */
const BETWEEN_LOOKUPS_MS = 1_000;
/** A bundle can contain several copies of grpc-js, each with its own resolvers. */
const registered = new WeakSet<Experimental>();

/**
 * Returns the options of a channel to `host:port`. grpc-js passes its target to node:http2 as a URL, and a URL cannot have a name
 * that ends in a number, such as `etcd.1`. For such a name, grpc-js gets `STAND_IN_HOST`, and these options carry the real name.
 */
export function optionsFor(host: string, port: number): GrpcJs.ChannelOptions {
  if (isValidInUrl(withoutZone(host))) return DIRECT;
  const name = withoutLastDot(host);
  const authority = `${name}:${port}`;
  return { ...DIRECT, "grpc.default_authority": authority, "grpc.ssl_target_name_override": name };
}

function isValidInUrl(authority: string): boolean {
  return URL.canParse(`http://${authority}`);
}

/**
 * Returns the target with which a channel to `host:port` uses this resolver, and registers the resolver on first use. An IPv6
 * address is in brackets, and its zone follows `%25` as in URLs, or `%`.
 */
export function grpcTarget(grpc: Experimental, host: string, port: number): string {
  if (!registered.has(grpc)) register(grpc);
  registered.add(grpc);
  return `${SCHEME}:${host}:${port}`;
}

function register({ registerResolver, statusOrFromError, statusOrFromValue }: Experimental): void {
  class SharedResolver {
    readonly #host: string;
    readonly #port: number;
    readonly #listener: Listener;
    readonly #locate: Locate;
    /**
     * The current round, which is one lookup and the pause after it; null if the next lookup may begin. `isAskedAgain` means that
     * grpc-js has asked for another lookup meanwhile.
     */
    #round: { isAskedAgain: boolean } | null = null;

    constructor({ path }: Target, listener: Listener, options: GrpcJs.ChannelOptions) {
      const colon = path.lastIndexOf(":");
      this.#host = dialHost(path.slice(0, colon));
      this.#port = Number(path.slice(colon + 1));
      this.#listener = listener;
      this.#locate = (options[LOCATE] as Locate | undefined) ?? addressesOf;
    }

    static getDefaultAuthority({ path }: Target): string {
      const authority = withoutLastDot(withoutZone(path));
      return isValidInUrl(authority) ? authority : STAND_IN_HOST;
    }

    updateResolution(): void {
      if (this.#round === null) void this.#resolve();
      else this.#round.isAskedAgain = true;
    }

    /** Also called when a channel becomes idle. It may ask again later. */
    destroy(): void {
      this.#round = null;
    }

    async #resolve(): Promise<void> {
      const round = { isAskedAgain: false };
      this.#round = round;
      const port = this.#port;
      const endpoints = await this.#locate(this.#host).then(
        (found) =>
          statusOrFromValue(
            // grpc-js passes an address on to `connect` of node:net, with all its fields.
            found.map(({ address, localAddress }) => ({
              addresses: [{ host: address, port, localAddress }],
            })),
          ),
        // retry.ts takes the words "Name resolution failed" as proof that the request was not sent.
        ({ message }: Error) =>
          statusOrFromError<never>({
            code: GRPC_STATUS.unavailable,
            details: `Name resolution failed: ${message}`,
          }),
      );
      // `destroy` was called during the lookup.
      if (this.#round !== round) return;
      this.#listener(endpoints, {}, null, "");
      setTimeout(() => {
        if (this.#round !== round) return;
        this.#round = null;
        if (round.isAskedAgain || !endpoints.ok) this.updateResolution();
      }, BETWEEN_LOOKUPS_MS).unref();
    }
  }
  registerResolver(SCHEME, SharedResolver);
}
