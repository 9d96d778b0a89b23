/**
 * Decides whether a guest may start here; libvirt asks before every start, including Berth's own. A protected guest may
 * be started manually only on its owner, while the lease is valid. Anywhere else it could be a second copy, so the
 * start is refused with the owner's name and a remedy.
 */

import type { GuestId, GuestView, HostId } from "@berth/claims";
import { startCommand } from "@berth/fleet/membership/stops";
import type { GuestPromise } from "@berth/model";
import { guestWord } from "@berth/model";
import type { HookVerdict } from "../running-agent.ts";

export interface HookInput {
  readonly guest: GuestId;
  readonly self: HostId;
  readonly promise: GuestPromise | undefined;
  /** Whether the policy in force promises the guest on other hosts only. */
  readonly isGuarded: boolean;
  readonly view: GuestView | undefined;
  /** Whether this agent itself is starting the guest, which it does in the paused state. */
  readonly isOwnStart: boolean;
  /** Also true for a guest in gossip mode, which needs no lease. */
  readonly leased: boolean;
  /** False until this agent run has loaded a valid policy. Until then, the promises of earlier runs apply. */
  readonly policyKnown: boolean;
  readonly promisedBefore: boolean;
}

const allowed: HookVerdict = { kind: "allowed" };

export function hookVerdict(input: HookInput): HookVerdict {
  const { promise, isGuarded, view, isOwnStart, leased, policyKnown, promisedBefore } = input;
  if (isOwnStart && leased) return allowed;
  const isPromised = promise !== undefined && promise.action.policy === "fix";
  const isProtected = isPromised || isGuarded || view?.owned === true || (!policyKnown && promisedBefore);
  return isProtected ? protectedVerdict(input) : allowed;
}

function protectedVerdict({ guest, self, promise, isGuarded, view, leased, policyKnown }: HookInput): HookVerdict {
  if (view?.stoppedBy !== undefined)
    return refused(`${guest} is stopped by ${view.stoppedBy}: start it with \`${startCommand(guest)}\``);
  const owner = view?.claim?.owner ?? undefined;
  if (owner !== undefined && owner !== self) {
    const move = `berth move ${guestWord(guest)} --to ${self}`;
    return refused(`${guest} is owned by ${owner}, not by ${self}: start it there, or move it here with \`${move}\``);
  }
  if (view?.owned !== true && isGuarded) {
    const remedy = `make its class guard or condition true on ${self}, or remove its promise from the policy`;
    return refused(`${guest} is promised on other hosts only, and none is known to own it: ${remedy}`);
  }
  if (view?.owned !== true) {
    const until = policyKnown ? "Berth starts it where policy wants it" : "no policy is in force here";
    return refused(`${guest} is promised and no host is known to own it: ${until}`);
  }
  if (!leased) return refused(`${self} owns ${guest} but has lost its lease: the guest may fail over at any time`);
  if (view.phase === "unknown") return refused(`${guest} may be running already, because ${view.reason}`);
  if (promise !== undefined && (promise.state === "down" || promise.state === "delete"))
    return refused(`policy wants ${guest} ${promise.state === "down" ? "down" : "deleted"}`);
  return allowed;
}

function refused(sentence: string): HookVerdict {
  return { kind: "refused", sentence };
}
