import type { GuestPhase, ReasonCode } from "../../base/host.ts";

interface Fields {
  phase: GuestPhase;
  reason: string;
  reasonCode: ReasonCode | undefined;
}

export type PhaseState = Readonly<Fields>;

export type Reason = readonly [text: string, code?: ReasonCode];

export const initialPhase: PhaseState = {
  phase: "idle",
  reason: "its state is not known yet",
  reasonCode: undefined,
};

export function setPhase(g: Fields, phase: GuestPhase, reason: string, code?: ReasonCode): void {
  g.phase = phase;
  g.reason = reason;
  g.reasonCode = code;
}
