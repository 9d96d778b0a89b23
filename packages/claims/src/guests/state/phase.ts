import type { GuestPhase } from "../../base/host.ts";

interface Fields {
  phase: GuestPhase;
  reason: string;
}

export type PhaseState = Readonly<Fields>;

export const initialPhase: PhaseState = {
  phase: "idle",
  reason: "its state is not known yet",
};

export function setPhase(g: Fields, phase: GuestPhase, reason: string): void {
  g.phase = phase;
  g.reason = reason;
}
