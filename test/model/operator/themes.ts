/** Themes of randomized runs. Each adds its own events, and its own condition for the end, to the members that come and go. */
import type { Prng } from "../../../src/base/prng.ts";
import type { QuorateClusterSpec } from "../../../operator/api/gen/types.ts";
import type { Chaos } from "./chaos.ts";
import type { Judges } from "./judges.ts";
import type { Sandbox } from "./sandbox.ts";
import { backups } from "./theme-backups.ts";
import { builds } from "./theme-builds.ts";
import { corruption } from "./theme-corruption.ts";
import { differences } from "./theme-differences.ts";
import { drains } from "./theme-drains.ts";
import { ENVIRONMENT_THEMES, PAIR_THEMES } from "./theme-environments.ts";
import { logins, namedLogins, passwords } from "./theme-logins.ts";
import { certificates, fencing, pause, sleep, tasks } from "./themes-of-care.ts";
import { history } from "./theme-history.ts";
import { issuers } from "./theme-issuers.ts";
import { machines } from "./theme-machines.ts";
import { moves } from "./theme-moves.ts";
import { people } from "./theme-people.ts";
import { rollouts } from "./theme-rollouts.ts";
import { hindrances, volumes } from "./theme-space.ts";
import { standby } from "./theme-standby.ts";
import { trust } from "./theme-trust.ts";
import { users } from "./theme-users.ts";
import { versions } from "./theme-versions.ts";
import { transport } from "./theme-transport.ts";
import { deletion, quorum, restore } from "./themes-of-loss.ts";

export interface Scene {
  readonly sandbox: Sandbox;
  readonly judges: Judges;
  readonly chaos: Chaos;
  readonly random: Prng;
}

export interface Theme {
  readonly name: string;
  readonly spec?: Partial<QuorateClusterSpec>;
  /** Called before the operators start. */
  readonly prepare?: (scene: Scene) => void;
  /** The next event waits for one that takes time. */
  readonly strokes: readonly ((scene: Scene) => void | Promise<void>)[];
  /** The share of a run's events that are these strokes; half unless given. */
  readonly share?: number;
  /** Events at the moment when the operator is about to stop or remove a member. */
  readonly surprises?: readonly ((scene: Scene) => void)[];
  /** Called after the last random event, while operators are still killed. */
  readonly finale?: (scene: Scene) => Promise<void>;
  /** Called after the faults have ended, to repair what only a user can. */
  readonly tidy?: (scene: Scene) => void;
  /** Time that the operator is known to spend waiting after the last fault, which is added to the time to converge. */
  readonly waitingMs?: (scene: Scene) => number;
  /** What has not converged although all members are healthy; null if everything has. */
  readonly missing?: (scene: Scene) => string | null;
}

const members: Theme = { name: "members", strokes: [] };

const THEMES: readonly Theme[] = [
  members,
  sleep,
  volumes,
  tasks,
  members,
  certificates,
  passwords,
  pause,
  builds,
  restore,
  quorum,
  backups,
  deletion,
  corruption,
  issuers,
  transport,
  logins,
  namedLogins,
  versions,
  machines,
  fencing,
  people,
  drains,
  moves,
  hindrances,
];

/** Every second round combines two themes. */
export function themeOf(seed: number): Theme {
  const count = THEMES.length;
  const one = THEMES[seed % count] ?? members;
  const round = Math.floor(seed / count);
  const other = THEMES[(seed + 1 + (Math.floor(round / 2) % (count - 1))) % count] ?? members;
  return round % 2 === 0 || one.finale !== undefined || other.finale !== undefined || one === other
    ? one
    : both(one, other);
}

/** Combines the events and conditions of two themes. */
function both(one: Theme, other: Theme): Theme {
  return {
    name: `${one.name} and ${other.name}`,
    spec: bothSpecs(one.spec ?? {}, other.spec ?? {}),
    prepare: (scene) => {
      one.prepare?.(scene);
      other.prepare?.(scene);
    },
    strokes: [...one.strokes, ...other.strokes],
    surprises: [...(one.surprises ?? []), ...(other.surprises ?? [])],
    tidy: (scene) => {
      one.tidy?.(scene);
      other.tidy?.(scene);
    },
    waitingMs: (scene) => (one.waitingMs?.(scene) ?? 0) + (other.waitingMs?.(scene) ?? 0),
    missing: (scene) => one.missing?.(scene) ?? other.missing?.(scene) ?? null,
  };
}

function bothSpecs(one: NonNullable<Theme["spec"]>, other: NonNullable<Theme["spec"]>): object {
  const tls = { ...one.tls, ...other.tls };
  return { ...one, ...other, ...(Object.keys(tls).length === 0 ? {} : { tls }) };
}

/** Throws if there is no theme with this name. */
export function themeNamed(name: string): Theme {
  const found = [
    ...THEMES,
    ...ENVIRONMENT_THEMES,
    ...PAIR_THEMES,
    trust,
    users,
    standby,
    differences,
    history,
    rollouts,
  ].find((theme) => theme.name === name);
  if (found === undefined) throw new Error(`there is no theme ${name}`);
  return found;
}
