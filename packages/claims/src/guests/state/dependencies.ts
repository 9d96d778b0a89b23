import type { Now } from "../../base/time.ts";
import type { GuestId } from "../../base/types.ts";
import type { BootStage } from "../../formats/run-id.ts";

interface StartWait {
  sinceMs: number;
  /** The dependencies that have begun to run. */
  begun: ReadonlySet<GuestId>;
  isOver: boolean;
}

interface Fields {
  /** Set while the start waits for dependencies (`running/start-order.ts`). */
  startWait: Readonly<StartWait> | undefined;
  /** The boot stage that is advertised to dependent guests until this guest is up. */
  stage: BootStage | undefined;
}

export type DependenciesState = Readonly<Fields>;

export const initialDependencies: DependenciesState = {
  startWait: undefined,
  stage: undefined,
};

/** Returns the wait in progress, or begins one. */
export function ensureStartWait(g: Fields, now: Now): Readonly<StartWait> {
  g.startWait ??= { sinceMs: now.bootMs, begun: new Set(), isOver: false };
  return g.startWait;
}

export function extendStartWait(wait: StartWait, now: Now): void {
  wait.sinceMs = now.bootMs;
}

export function noteDependencyBooting(wait: StartWait, dependency: GuestId, now: Now): void {
  wait.sinceMs = now.bootMs;
  wait.begun = new Set(wait.begun).add(dependency);
}

export function expireStartWait(wait: StartWait): void {
  wait.isOver = true;
}

export function endStartWait(g: Fields): void {
  g.startWait = undefined;
}

export function enterStage(g: Fields, stage: Fields["stage"]): void {
  g.stage = stage;
}
