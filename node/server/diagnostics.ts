/**
 * Starts tracing and profiling. Their modules are loaded only if a flag asks for them, and the member serves even if loading
 * fails.
 */
import type { Profiles } from "./http/profiles.ts";
import type { Member } from "./member/member.ts";
import type { CallSpans } from "../base/stats/call-spans.ts";

/** The tracing and the profiling of a member. Each field is null if its feature is off. */
export interface Diagnostics {
  readonly spans: CallSpans | null;
  readonly profiles: Profiles | null;
}

export async function openDiagnostics(member: Member): Promise<Diagnostics> {
  const warnAndDisable = (feature: string) => (error: unknown) => {
    member.logger.warn({ reason: String(error) }, `${feature} could not be enabled`);
    return null;
  };
  return {
    spans: await openSpans(member).catch(warnAndDisable("tracing")),
    profiles: await openProfiles(member).catch(warnAndDisable("profiles")),
  };
}

async function openSpans(member: Member): Promise<CallSpans | null> {
  const { config, logger } = member;
  if (config.tracing === null) return null;
  const { CallSpans } = await import("../base/stats/call-spans.ts");
  const spans = new CallSpans({
    config: config.tracing,
    logger,
    timeline: member.loop.timeline,
    // The collector is not an authenticated user, so it gets fewer details while authentication is on.
    isRestricted: () => member.machine.auth.enabled,
  });
  logger.info({ collector: config.tracing.target }, "tracing is on");
  return spans;
}

async function openProfiles(member: Member): Promise<Profiles | null> {
  if (!member.config.servesProfiles) return null;
  const { Profiles } = await import("./http/profiles.ts");
  return await Profiles.start(member);
}
