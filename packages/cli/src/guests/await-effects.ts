import { type Effect, hasEffect } from "@berth/agent/commands/hardware/hardware-effects";
import type { RemoteGuest } from "@berth/agent/commands/shared/remote-guest";
import { guestWord } from "@berth/model";
import type { Session } from "../core/session.ts";
import { type Progress, waitUntil } from "../waiting/wait.ts";

/** How long a running guest gets to take a change that needs its cooperation, such as the removal of a disk. */
const cooperationMs = 20_000;

/** The prediction can be wrong, because libvirt or the guest's operating system may refuse a live change. */
export async function awaitEffects(
  guest: RemoteGuest,
  effects: readonly Effect[],
  timeoutSeconds: number,
  session: Session,
): Promise<void> {
  let definedMs: number | undefined;
  const poll = async (): Promise<Progress> => {
    const details = await guest.details();
    if (!details.active) return { done: true };
    if (!effects.every((effect) => hasEffect(details.next_start ?? details, effect)))
      return {
        done: false,
        left: `${guest.host} has not applied the change; see \`berth describe ${guestWord(guest.name)}\` there`,
      };
    definedMs ??= performance.now();
    const missing = effects.filter((effect) => effect.later === undefined && !hasEffect(details, effect));
    if (missing.length > 0 && performance.now() - definedMs < cooperationMs)
      return { done: false, left: "the running guest has not taken the change" };
    for (const { text } of missing)
      session.note(
        `warning: ${text}, but the running guest has not taken that change. It applies at the next start at the latest. \`berth plan\` on ${guest.host} has the details.`,
        "yellow",
      );
    return { done: true };
  };
  await waitUntil({ poll, timeoutSeconds, what: "the change", isBrief: true, quiet: true }, session);
}
