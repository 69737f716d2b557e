/** etcd's routes for `go tool pprof`, with --enable-pprof. */
import { API_ERRORS } from "../../../src/api/api-errors.ts";
import type { HttpHandler, HttpRequest, HttpResponse } from "../../../src/grpc/service.ts";
import type { CallContext } from "../rpc/context.ts";
import { identify } from "../rpc/access/principal.ts";
import { type ProfileKind, Profiler } from "../../base/runtime/profiler.ts";
import { type Access, splitTarget } from "./gateway/access.ts";
import { PROFILE_ROUTES } from "./route-table.ts";

const SECONDS_DEFAULT = 30;
const SECONDS_MAX = 120;
const { cpu: CPU, heap: HEAP } = PROFILE_ROUTES;
/** The header `x-go-pprof` makes `go tool pprof` show the text of an error. */
const TEXT = { "content-type": "text/plain; charset=utf-8", "x-go-pprof": "1" };
const INDEX = `${CPU.path}?seconds=${SECONDS_DEFAULT}\n${HEAP.path}\n`;

export class Profiles {
  readonly #context: CallContext;
  readonly #profiler: Profiler;
  #isBusy = false;

  static async start(context: CallContext): Promise<Profiles> {
    return new Profiles(context, await Profiler.start());
  }

  private constructor(context: CallContext, profiler: Profiler) {
    this.#context = context;
    this.#profiler = profiler;
  }

  /** A handler that answers below /debug/pprof, and passes other requests on to `next`. */
  around(next: HttpHandler, access: Access): HttpHandler {
    return (request, respond) => {
      const isProfilePath = /^\/debug\/pprof($|[/?])/.test(request.target);
      // If `access` objects to the request, `next` makes the same check and sends the response.
      if (!isProfilePath || access.findEarlyResponse(request) !== null) next(request, respond);
      else {
        this.#answer(request).then(respond, (error: unknown) => {
          this.#context.replica.logger.error({ reason: String(error) }, "a profile failed");
          respond(text(500, "internal server error"));
        });
      }
    };
  }

  close(): void {
    this.#profiler.close();
  }

  async #answer(request: HttpRequest): Promise<HttpResponse> {
    const denial = this.#findDenial(request);
    if (denial !== null) return denial;
    if (request.method !== "GET")
      return { status: 405, headers: { ...TEXT, allow: "GET" }, body: "Method Not Allowed\n" };
    const [path, query] = splitTarget(request.target);
    const secondsParameter = new URLSearchParams(query).get("seconds");
    if (path === HEAP.path) {
      if (secondsParameter !== null)
        return text(400, "a heap profile has no duration: remove the seconds parameter");
      return await this.#take(request, "heap", () => this.#profiler.heap());
    }
    if (path === CPU.path) {
      const seconds = Number(secondsParameter ?? SECONDS_DEFAULT);
      if (!(seconds > 0 && seconds <= SECONDS_MAX))
        return text(400, `seconds must be more than 0 and at most ${SECONDS_MAX}`);
      return await this.#take(request, "cpu", () => this.#profiler.cpu(seconds * 1000));
    }
    if (/^\/debug\/pprof\/?$/.test(path)) return { status: 200, headers: TEXT, body: INDEX };
    return text(404, `a member has only the profiles ${CPU.path} and ${HEAP.path}`);
  }

  /**
   * Returns an error response if the caller may not take profiles, and otherwise null. The check uses the users and roles that
   * this member has applied, so that it needs no quorum.
   */
  #findDenial({ headers, certificate }: HttpRequest): HttpResponse | null {
    const { auth, authorizer } = this.#context.replica.machine;
    if (!auth.enabled) return null;
    const found = identify(this.#context, { header: (name) => headers.get(name), certificate });
    if (found.kind === "known")
      return authorizer.checkRoot(found.principal) === null
        ? null
        : text(403, "profiles need the role root");
    return text(
      401,
      found.error === API_ERRORS.userEmpty
        ? "profiles need the role root: send a token in the header Authorization, or a client certificate"
        : found.error.text,
    );
  }

  async #take(
    request: HttpRequest,
    kind: ProfileKind,
    profile: () => Promise<Uint8Array>,
  ): Promise<HttpResponse> {
    if (this.#isBusy) return text(429, "another profile is being taken: try again later");
    const { config, logger } = this.#context.replica;
    // Taking a profile pauses the event loop, and a long pause could cause an election.
    const pauseMs = this.#profiler.pauseMs(kind);
    if (pauseMs > config.electionMs / 2) {
      const effect = `a profile of this heap would pause the member for about ${pauseMs} ms`;
      return text(503, `${effect}, which is more than half of --election-timeout`);
    }
    logger.info({ target: request.target, remote: request.remoteAddress }, "taking a profile");
    this.#isBusy = true;
    try {
      const headers = { "content-type": "application/octet-stream" };
      return { status: 200, headers, body: await profile() };
    } finally {
      this.#isBusy = false;
    }
  }
}

function text(status: number, line: string): HttpResponse {
  return { status, headers: TEXT, body: `${line}\n` };
}
