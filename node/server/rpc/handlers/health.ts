/** grpc.health.v1. It knows one service, with the empty name, which is SERVING once the member is ready, unless outvoted. */
import {
  decodeHealthCheckRequest,
  encodeHealthCheckResponse,
  encodeHealthListResponse,
  ServingStatus,
} from "../../../../src/api/gen/health.ts";
import {
  Status,
  type StreamCall,
  type UnaryCall,
  type StreamReceiver,
} from "../../../../src/grpc/service.ts";
import { failWith } from "../../../replica/consensus/fail.ts";

export class HealthService {
  #hasStarted = false;
  #isOutvoted = false;
  readonly #watching = new Set<StreamCall>();

  /** Called after the first linearizable read has succeeded. */
  setServing(): void {
    this.#hasStarted = true;
    for (const call of this.#watching) this.#send(call);
  }

  setOutvoted(isOutvoted: boolean): void {
    this.#isOutvoted = isOutvoted;
    for (const call of this.#watching) this.#send(call);
  }

  get #status(): number {
    return this.#hasStarted && !this.#isOutvoted ? ServingStatus.serving : ServingStatus.notServing;
  }

  check(call: UnaryCall, message: Uint8Array): void {
    try {
      const { service } = decodeHealthCheckRequest(message);
      if (service !== "") call.end(Status.notFound, "unknown service");
      else call.reply(encodeHealthCheckResponse({ status: this.#status }));
    } catch (error) {
      failWith(call, error);
    }
  }

  list(call: UnaryCall): void {
    const value = { status: this.#status };
    call.reply(encodeHealthListResponse({ statuses: [{ key: "", value }] }));
  }

  /** Sends the status now, and again when it changes. */
  openWatch(call: StreamCall): StreamReceiver {
    return {
      onMessage: (message) => {
        try {
          if (decodeHealthCheckRequest(message).service === "") {
            this.#watching.add(call);
            this.#send(call);
          } else {
            call.send(encodeHealthCheckResponse({ status: ServingStatus.serviceUnknown }));
          }
        } catch (error) {
          failWith(call, error);
        }
      },
      onHalfClose() {},
      onClose: () => this.#watching.delete(call),
    };
  }

  #send(call: StreamCall): void {
    call.send(encodeHealthCheckResponse({ status: this.#status }));
  }
}
