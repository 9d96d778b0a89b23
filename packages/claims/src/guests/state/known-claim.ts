import type { Guard } from "../../base/guard.ts";
import type { StateVersion } from "../../base/state-version.ts";
import type { Now } from "../../base/time.ts";
import { bareClaim, type RegisterValue } from "../../formats/registers.ts";

/**
 * How long the named owner may go without advertising its claim, and the interval between two verifications. @default
 * 30 s: gossip arrives within 1 s unless there is a partition
 */
export const verifyIntervalMs = 30_000;

interface Fields {
  /** The newest known claim, from gossip or from the register. */
  known: RegisterValue | undefined;
  /** The state record that `known` names, if it was read from the register. Adverts do not carry it. */
  knownVersion: StateVersion | undefined;
  knownSinceMs: number;
  /** When (boot time) the register was last read because the named owner does not advertise its claim. */
  lastVerifiedMs: number;
  /** When (boot time) a claim was last proposed because the owner had gone silent. */
  silenceAskedMs: number;
}

export type KnownClaimState = Readonly<Fields>;

export const initialKnownClaim: KnownClaimState = {
  known: undefined,
  knownVersion: undefined,
  knownSinceMs: 0,
  lastVerifiedMs: 0,
  silenceAskedMs: 0,
};

export function learnClaim(g: Fields, claim: RegisterValue, now: Now): void {
  g.known = bareClaim(claim);
  g.knownVersion = undefined;
  g.knownSinceMs = now.bootMs;
}

/** Reading the same claim again does not make it newer. */
export function learnFromRegister(g: Fields, value: RegisterValue, now: Now): void {
  if (g.known?.epoch !== value.epoch || g.known.owner !== value.owner) g.knownSinceMs = now.bootMs;
  g.known = bareClaim(value);
  learnVersion(g, value);
}

/** A pin comes and goes within one epoch. */
export function learnPin(g: Fields, pin: string | undefined): void {
  if (g.known !== undefined && g.known.run.pin !== pin) g.known = { ...g.known, run: { ...g.known.run, pin } };
}

/** So does a guard. */
export function learnGuard(g: Fields, guard: Guard | undefined): void {
  if (g.known !== undefined && g.known.run.guard !== guard) g.known = { ...g.known, run: { ...g.known.run, guard } };
}

export function learnVersion(g: Fields, value: RegisterValue | undefined): void {
  g.knownVersion = value?.run.version;
}

export function restoreKnownClaim(g: Fields, claim: RegisterValue): void {
  g.known = bareClaim(claim);
}

export function forgetKnownClaim(g: Fields): void {
  g.known = undefined;
  g.knownVersion = undefined;
}

/** In gossip mode, the wait before a claim counts from when this host last had a reason not to claim. */
export function restartClaimWait(g: Fields, now: Now): void {
  g.knownSinceMs = now.bootMs;
}

export function noteVerification(g: Fields, now: Now): void {
  g.lastVerifiedMs = now.bootMs;
}

/** Schedules the retry of a failed verification for `retryAtMs` (boot time) instead of after the full interval. */
export function retryVerificationAt(g: Fields, retryAtMs: number): void {
  if (g.lastVerifiedMs > 0) g.lastVerifiedMs = retryAtMs - verifyIntervalMs;
}

export function noteSilenceCheck(g: Fields, now: Now): void {
  g.silenceAskedMs = now.bootMs;
}

export function retrySilenceCheck(g: Fields): void {
  g.silenceAskedMs = 0;
}
