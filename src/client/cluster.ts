/** Lists and changes the members of the cluster. If the response to a change is lost, the error has `outcomeUnknown` set. */
import type { Member } from "../api/gen/cluster.ts";
import { Cluster as ClusterService } from "../api/gen/methods.ts";
import { BOOLEAN, ID, STRING, arrayOf, check, exactly, nullable } from "./check.ts";
import { ClientError } from "./error.ts";
import {
  type Calls,
  READ_OPTIONS,
  SHARED_FIELDS,
  type SharedOptions,
  WRITE_OPTIONS,
} from "./calls.ts";
import type { CallOptions } from "./time.ts";

export type { Member };

type AddOptions = CallOptions & { readonly learner?: boolean | undefined };

const ADD_OPTIONS = exactly<AddOptions & SharedOptions>({
  learner: nullable(BOOLEAN),
  ...SHARED_FIELDS,
});
const URLS = arrayOf(STRING);

export class Cluster {
  readonly #calls: Calls;

  constructor(calls: Calls) {
    this.#calls = calls;
  }

  /** Lists the members. With `serializable`, one member answers by itself, without a quorum, so the list may be outdated. */
  async list(options: SharedOptions = {}): Promise<readonly Member[]> {
    check("options", options, READ_OPTIONS);
    const linearizable = !options.serializable;
    const callKind = linearizable ? "read" : "local";
    const request = { linearizable };
    return (await this.#calls.unary(ClusterService.memberList, request, callKind, options)).members;
  }

  /** Adds a member, which can then be started. Returns it with its id. */
  async add(peerUrls: readonly string[], options: AddOptions = {}): Promise<Member> {
    check("peerUrls", peerUrls, URLS);
    check("options", options, ADD_OPTIONS);
    const request = { peerUrls, isLearner: options.learner ?? false };
    const response = await this.#calls.unary(ClusterService.memberAdd, request, "write", options);
    if (response.member === null)
      throw new ClientError("internal", "the response to adding a member contains no member");
    return response.member;
  }

  /** Removes a member, and returns the remaining members. */
  async remove(id: bigint, options: CallOptions = {}): Promise<readonly Member[]> {
    check("id", id, ID);
    check("options", options, WRITE_OPTIONS);
    const response = await this.#calls.unary(ClusterService.memberRemove, { id }, "write", options);
    return response.members;
  }

  /** Replaces the peer URLs of a member, and returns all members. */
  async update(
    id: bigint,
    peerUrls: readonly string[],
    options: CallOptions = {},
  ): Promise<readonly Member[]> {
    check("id", id, ID);
    check("peerUrls", peerUrls, URLS);
    check("options", options, WRITE_OPTIONS);
    const request = { id, peerUrls };
    const response = await this.#calls.unary(
      ClusterService.memberUpdate,
      request,
      "write",
      options,
    );
    return response.members;
  }

  /** Makes a learner a voter, and returns all members. Fails with "learnerNotReady" until it has caught up with the leader. */
  async promote(id: bigint, options: CallOptions = {}): Promise<readonly Member[]> {
    check("id", id, ID);
    check("options", options, WRITE_OPTIONS);
    const response = await this.#calls.unary(
      ClusterService.memberPromote,
      { id },
      "write",
      options,
    );
    return response.members;
  }
}
