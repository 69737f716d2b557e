/** Calls of the JSON API over HTTP/1.1, with a connection for each open call. A call has one request. */
import { Agent, type ClientRequest, type IncomingMessage, request as post } from "node:http";
import { status } from "@grpc/grpc-js";
import { MESSAGES } from "../../../src/api/gen/registry.ts";
import type { AnyMessage, AnyMethod } from "../../../src/api/method.ts";
import { assertDefined } from "../../../src/base/assert.ts";
import {
  type Ending,
  type Exchange,
  FAST,
  type Halt,
  LEFT,
  type Line,
  OK,
  type Route,
} from "./line.ts";
import { Throttle } from "./throttle.ts";

type Fields = Record<string, unknown>;

interface Call {
  readonly request: ClientRequest;
  readonly onEnd: (ending: Ending) => void;
  readonly up: Throttle;
  readonly down: Throttle;
  /** The end of the body that waits for a slow link. */
  unsent: string;
  response: IncomingMessage | null;
  /** The end of the body that a halt holds back. */
  withheld: string | null;
}

export class JsonLine implements Line {
  isLost = false;
  #route: Route;
  readonly #agent = new Agent({ keepAlive: true });
  readonly #calls = new Set<Call>();
  #halt: Halt | null = null;

  constructor(route: Route) {
    this.#route = route;
  }

  open(method: AnyMethod, onResponse: (response: object) => void): Exchange {
    const { promise: ended, resolve: onEnd } = Promise.withResolvers<Ending>();
    const { host: localAddress, port, speeds } = this.#route;
    const target = { host: "127.0.0.1", port, localAddress, path: method.rest[0] };
    const request = post({ ...target, method: "POST", agent: this.#agent });
    const call: Call = {
      request,
      onEnd,
      up: new Throttle(speeds.sending, () => this.#pump(call)),
      down: new Throttle(speeds.reading, () => call.response?.resume()),
      unsent: "",
      response: null,
      withheld: null,
    };
    this.#calls.add(call);
    // Otherwise the agent would connect again, and a frozen client would never read the response.
    if (this.isLost) this.#cancel(call);
    request.on("error", ({ message }) => this.#end(call, lost(message)));
    request.on("response", (response) => {
      call.response = response;
      this.#read(call, response, (json) => onResponse(fromJson(typeOf(method.responseType), json)));
    });
    return {
      ended,
      send: (message) => {
        const body = JSON.stringify(toJson(typeOf(method.requestType), message as Fields));
        request.setHeader("content-length", body.length);
        if (this.#halt !== "sending") {
          call.unsent = body;
          return this.#pump(call);
        }
        request.write(body.slice(0, body.length >> 1));
        call.withheld = body.slice(body.length >> 1);
      },
      cancel: () => this.#cancel(call),
      describe: () => (call.response === null ? "no header has come" : "the header has come"),
    };
  }

  halt(halt: Halt | null): void {
    this.#halt = halt;
    for (const call of this.#calls) {
      if (halt === "process" || halt === "reading") call.response?.pause();
      if (halt !== null) continue;
      call.response?.resume();
      if (call.withheld !== null) call.request.end(call.withheld);
      call.withheld = null;
    }
  }

  speedUp(): void {
    this.#route = { ...this.#route, speeds: FAST };
    for (const { up, down } of this.#calls) {
      up.lift();
      down.lift();
    }
  }

  cancelAll(): void {
    for (const call of this.#calls) this.#cancel(call);
  }

  close(): void {
    this.isLost = true;
    this.cancelAll();
    this.#agent.destroy();
  }

  #pump(call: Call): void {
    while (call.unsent !== "" && call.up.isOpen && this.#calls.has(call)) {
      const step = call.unsent.slice(0, call.up.stepBytes);
      call.unsent = call.unsent.slice(step.length);
      call.up.pass(step.length);
      if (call.unsent === "") call.request.end(step);
      else call.request.write(step);
    }
  }

  #end(call: Call, ending: Ending): void {
    this.#calls.delete(call);
    call.onEnd(ending);
  }

  #cancel(call: Call): void {
    if (!this.#calls.has(call)) return;
    this.#end(call, LEFT);
    // Node writes the request only after this iteration of the event loop.
    setImmediate(() => call.request.destroy());
  }

  /** A stream has a line for each response. A unary call has one, which may lack its line feed. */
  #read(call: Call, response: IncomingMessage, onJson: (json: Fields) => void): void {
    let unfinished = "";
    const onLine = (line: string): void => {
      if (line === "" || !this.#calls.has(call)) return;
      const json = JSON.parse(line) as Fields;
      if (response.statusCode === 200 && json["error"] === undefined)
        return onJson((json["result"] ?? json) as Fields);
      const error = (typeof json["error"] === "object" ? json["error"] : json) as Fields;
      const code = Number(error["code"] ?? error["grpc_code"]);
      this.#end(call, { code, text: String(error["message"]) });
    };
    response.setEncoding("latin1").on("data", (text: string) => {
      call.down.pass(text.length);
      if (!call.down.isOpen) response.pause();
      const [first = "", ...others] = text.split("\n");
      unfinished += first;
      for (const next of others) {
        onLine(unfinished);
        unfinished = next;
      }
    });
    response.on("error", ({ message }) => this.#end(call, lost(message)));
    response.on("end", () => {
      onLine(unfinished);
      this.#end(call, OK);
    });
    if (this.#halt === "process" || this.#halt === "reading") response.pause();
  }
}

function lost(reason: string): Ending {
  return { code: status.UNAVAILABLE, text: `the connection is closed: ${reason}` };
}

function typeOf(name: string | null): AnyMessage {
  return assertDefined(MESSAGES[name ?? ""], `the message ${name}`);
}

function toJson(type: AnyMessage, message: Fields): Fields {
  const json: Fields = {};
  for (const field of type.fields) {
    const convert = (value: unknown): unknown => {
      if (field.type === "message") return toJson(typeOf(field.typeName), value as Fields);
      if (value instanceof Uint8Array) return Buffer.from(value).toString("base64");
      return typeof value === "bigint" ? String(value) : value;
    };
    // The messages here that have a oneof have nothing else.
    const [choice] = Object.values(message) as Fields[];
    const chosen = choice?.["kind"] === field.property ? choice["value"] : null;
    const value = field.oneof === null ? message[field.property] : chosen;
    if (value !== null)
      json[field.name] = Array.isArray(value) ? value.map(convert) : convert(value);
  }
  return json;
}

/** Leaves out values and the responses within a transaction, which the search does not look at. */
function fromJson(type: AnyMessage, json: Fields): object {
  const message: Fields = {};
  for (const field of type.fields) {
    const value = json[field.name];
    if (value === undefined || field.name === "value" || field.oneof !== null) continue;
    const convert = (one: unknown): unknown => {
      if (field.type === "message") return fromJson(typeOf(field.typeName), one as Fields);
      if (field.type === "bytes") return Buffer.from(one as string, "base64");
      if (field.id) return BigInt(one as string);
      return field.type.includes("int") ? Number(one) : one;
    };
    message[field.property] = Array.isArray(value) ? value.map(convert) : convert(value);
  }
  return type.create(message);
}
