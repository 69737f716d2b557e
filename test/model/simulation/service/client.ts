/** Clients on a simulated machine. */
import { API_ERRORS } from "../../../../src/api/api-errors.ts";
import type { MethodSpec } from "../../../../src/api/method.ts";
import type { Answer, Client, Endpoint, StreamEvents } from "../../../support/history/client.ts";
import { check } from "../../../support/history/violation.ts";
import { openCall } from "../machines/calls.ts";
import type { Machine } from "../machines/machine.ts";
import { Member } from "./member.ts";
import { needsNewToken, type User } from "./user.ts";

const DENIED = API_ERRORS.permissionDenied.text;

/** The user behind a request; null if it is sent without a token. */
export type UserOf = (path: string) => User | null;

export class SimulatedClient implements Client {
  readonly #machine: Machine;
  readonly #userOf: UserOf;
  readonly #readMs: number;

  constructor(machine: Machine, userOf: UserOf = () => null, readMs = 0) {
    this.#readMs = readMs;
    this.#machine = machine;
    this.#userOf = userOf;
  }

  /** Returns a client that takes this long for each message of a stream. */
  slowReader(readMs: number): SimulatedClient {
    return new SimulatedClient(this.#machine, this.#userOf, readMs);
  }

  now(): number {
    return this.#machine.world.schedule.now();
  }

  sleep(ms: number): Promise<void> {
    return new Promise((resolve) => this.#machine.after(ms, resolve));
  }

  call<Request, Response>(
    to: Endpoint,
    method: MethodSpec<Request, Response>,
    request: Request,
    timeoutMs: number,
  ): Promise<Answer<Response>> {
    const user = this.#userOf(method.path);
    return user === null
      ? this.callOnce(to, method, request, { timeoutMs, token: null })
      : this.#callAs(user, to, method, request, timeoutMs);
  }

  async #callAs<Request, Response>(
    user: User,
    to: Endpoint,
    method: MethodSpec<Request, Response>,
    request: Request,
    timeoutMs: number,
  ): Promise<Answer<Response>> {
    const until = this.now() + timeoutMs;
    for (;;) {
      const { token } = user;
      const options = { timeoutMs: until - this.now(), token };
      const answer = await this.callOnce(to, method, request, options);
      if (answer.kind === "ok") return answer;
      check(!user.hasAll || answer.text !== DENIED, "nobody is refused with permission", () => {
        return `${user.name}: ${method.path} at ${to.name}`;
      });
      if (!needsNewToken(answer.text)) return answer;
      await user.renew(to, token);
      if (this.now() >= until) return answer;
    }
  }

  /** Does not ask for a new token if a member rejects this one. */
  callOnce<Request, Response>(
    to: Endpoint,
    method: MethodSpec<Request, Response>,
    request: Request,
    { timeoutMs, token }: { readonly timeoutMs: number; readonly token: string | null },
  ): Promise<Answer<Response>> {
    const { promise, resolve } = Promise.withResolvers<Answer<Response>>();
    let response: Response | null = null;
    const message = Uint8Array.from(method.encodeRequest(request));
    const opening = { path: method.path, headers: headersOf(token), message };
    const decode = checkingDecoder(to, method, request);
    const call = openCall(this.#machine, to, opening, {
      onMessage: (reply) => (response = decode(reply)),
      onEnd: (code, text) => {
        late.isCanceled = true;
        if (code === "ok" && response !== null) resolve({ kind: "ok", response });
        else resolve({ kind: "error", code, text });
      },
    });
    const late = this.#machine.after(timeoutMs, () => {
      call.cancel();
      resolve({ kind: "error", code: "late", text: "no answer" });
    });
    return promise;
  }

  stream<Request, Response>(
    to: Endpoint,
    method: MethodSpec<Request, Response>,
    first: Request,
    events: StreamEvents<Response>,
  ): { cancel(): void } {
    const user = this.#userOf(method.path);
    if (user === null) return this.#open(to, method, first, events, null);
    // A stream may end without a reason that its client can read, so each begins with a new token.
    const { token } = user;
    let call: { cancel(): void } | null = null;
    let isCanceled = false;
    void user.renew(to, token).then(() => {
      if (!isCanceled) call = this.#open(to, method, first, events, user.token);
    });
    return {
      cancel: () => {
        isCanceled = true;
        call?.cancel();
      },
    };
  }

  #open<Request, Response>(
    to: Endpoint,
    method: MethodSpec<Request, Response>,
    first: Request,
    events: StreamEvents<Response>,
    token: string | null,
  ): { cancel(): void } {
    const opening = {
      path: method.path,
      headers: headersOf(token),
      message: null,
      hasWindow: this.#readMs > 0,
    };
    const decode = checkingDecoder(to, method, first);
    const call = openCall(this.#machine, to, opening, {
      onMessage: (message) => {
        events.onMessage(decode(message));
        if (this.#readMs === 0) return;
        call.pause();
        this.#machine.after(this.#readMs, () => call.resume());
      },
      onEnd: () => events.onEnd(),
    });
    call.write(method.encodeRequest(first));
    return call;
  }
}

/** Decodes the responses to a request that is sent now, and compares them with the member's earlier ones. */
function checkingDecoder<Request, Response>(
  to: Endpoint,
  method: MethodSpec<Request, Response>,
  request: Request,
): (message: Uint8Array) => Response {
  const checks =
    to instanceof Member
      ? [to.past.onRequest(to.name, method.path), to.endpoint.onRequest(method.path, request)]
      : [];
  return (message) => {
    const response = method.decodeResponse(message);
    for (const onResponse of checks) onResponse(response, message.length);
    return response;
  };
}

function headersOf(token: string | null): Readonly<Record<string, string>> {
  return token === null ? {} : { token };
}
