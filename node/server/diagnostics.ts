/**
 * Starts tracing and profiling. Their modules are loaded only if a flag asks for them, and the member serves even if loading
 * fails.
 */
import type { Replica } from "../replica/consensus/replica.ts";
import type { Profiles } from "./http/profiles.ts";
import type { CallSpans } from "../base/stats/call-spans.ts";
import type { CallContext } from "./rpc/context.ts";

/** The tracing and the profiling of a member. Each field is null if its feature is off. */
export interface Diagnostics {
  readonly spans: CallSpans | null;
  readonly profiles: Profiles | null;
}

export async function openDiagnostics(context: CallContext): Promise<Diagnostics> {
  const warnAndDisable = (feature: string) => (error: unknown) => {
    context.replica.logger.warn({ reason: String(error) }, `${feature} could not be enabled`);
    return null;
  };
  return {
    spans: await openSpans(context.replica).catch(warnAndDisable("tracing")),
    profiles: await openProfiles(context).catch(warnAndDisable("profiles")),
  };
}

async function openSpans(replica: Replica): Promise<CallSpans | null> {
  const { config, logger } = replica;
  if (config.tracing === null) return null;
  const { CallSpans } = await import("../base/stats/call-spans.ts");
  const spans = new CallSpans({
    config: config.tracing,
    logger,
    timeline: replica.loop.timeline,
    // The collector is not an authenticated user, so it gets fewer details while authentication is on.
    isRestricted: () => replica.machine.auth.enabled,
  });
  logger.info({ collector: config.tracing.target }, "tracing is on");
  return spans;
}

async function openProfiles(context: CallContext): Promise<Profiles | null> {
  if (!context.replica.config.servesProfiles) return null;
  const { Profiles } = await import("./http/profiles.ts");
  return await Profiles.start(context);
}
