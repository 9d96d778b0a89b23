/**
 * Tags that a host advertises about itself. The released advert format has no field for them, so they are sent among
 * the placement keys, with a `~` prefix that no class has. Older hosts relay them as keys that match no guest.
 */
import type { HostAdvert } from "./messages.ts";

export interface HostTags {
  readonly matches: ReadonlySet<string>;
  readonly prefers: ReadonlySet<string>;
  /** Undefined if the host does not advertise it. */
  readonly capacityKib: number | undefined;
  /** A fingerprint of the guests that the host's policy wants. Empty without a policy; undefined if not advertised. */
  readonly policy: string | undefined;
  /** The host's answers about duplicate guests (`guests/claiming/confirmations.ts`); undefined if its release gives none. */
  readonly answers: ReadonlySet<string> | undefined;
  /** The digest of the host's unclaimed domains. Releases up to 0.3.0 advertise none. */
  readonly unclaimed: string | undefined;
}

const cache = new WeakMap<HostAdvert, HostTags>();

export function encodeTags(capacityKib: number, policy: string, prefers: readonly string[]): readonly string[] {
  return [`~memory=${capacityKib}`, `~policy=${policy}`, ...prefers.map((key) => `~prefer=${key}`)];
}

/** The number is the format's version. */
const unclaimedPrefix = "~unclaimed-1=";

export function unclaimedTag(digest: string): string {
  return unclaimedPrefix + digest;
}

const answersTag = "~answers";

export function answerTags(answers: readonly string[]): readonly string[] {
  return [answersTag, ...answers.map((answer) => `~answer=${answer}`)];
}

const [cordonTag, drainTag] = ["~cordoned", "~draining"];

/**
 * A cordoned host advertises `draining`, so that hosts of every release send it no guests. These tags let newer
 * releases tell a cordon from a drain.
 */
export function cordonTags(isAlsoDraining: boolean): readonly string[] {
  return isAlsoDraining ? [cordonTag, drainTag] : [cordonTag];
}

export function isCordoned({ draining, matches }: HostAdvert): boolean {
  return draining && matches.includes(cordonTag);
}

/** Whether the host gives up its guests, and is not merely cordoned. */
export function isDraining(advert: HostAdvert): boolean {
  return isCordoned(advert) ? advert.matches.includes(drainTag) : advert.draining;
}

/** `done`: the host's guests are off, or it has given up waiting for them. */
export type ShutdownStage = "stopping" | "done";

export function shutdownTag(stage: ShutdownStage): string {
  return `~shutdown=${stage}`;
}

/** Returns undefined unless the host is shutting down, alone or with the fleet. */
export function shutdownStage(advert: HostAdvert | undefined): ShutdownStage | undefined {
  return (["stopping", "done"] as const).find((stage) => advert?.matches.includes(shutdownTag(stage)));
}

export const awaitsSlotTag = "~awaits-maintenance";

export function hostTags(advert: HostAdvert): HostTags {
  const known = cache.get(advert);
  if (known !== undefined) return known;
  const values = (start: string) =>
    advert.matches.filter((key) => key.startsWith(start)).map((key) => key.slice(start.length));
  const capacityKib = Number(values("~memory=")[0]);
  const tags = {
    matches: new Set(advert.matches.filter((key) => !key.startsWith("~"))),
    prefers: new Set(values("~prefer=")),
    capacityKib: capacityKib >= 0 ? capacityKib : undefined,
    policy: values("~policy=")[0],
    unclaimed: values(unclaimedPrefix)[0],
    answers: advert.matches.includes(answersTag) ? new Set(values("~answer=")) : undefined,
  };
  cache.set(advert, tags);
  return tags;
}
