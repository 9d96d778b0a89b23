import type { GuestId, HostId } from "../base/types.ts";
import type { BrokenRule } from "./broken-rules.ts";
import type { PlacementGuest, PlacementSnapshot } from "./snapshot.ts";

export interface Destination {
  readonly guest: GuestId;
  readonly to: HostId;
}

/** Sent in the plans of commands, so its field names are fixed. `host` is the guest's destination. */
export interface RuleBrokenByMove extends BrokenRule {
  readonly reason: string;
}

const namesMax = 4;

/**
 * Lists the `apart`, `with` and `prefer` rules that these moves break, once all of them have ended.
 * @param alongside other moves that happen at the same time, and whose own rules are not listed
 */
export function rulesBrokenByMoves(
  { hosts, guests }: PlacementSnapshot,
  moves: readonly Destination[],
  alongside: readonly Destination[] = [],
): RuleBrokenByMove[] {
  const destinations = new Map([...alongside, ...moves].map(({ guest, to }) => [guest, to]));
  const hostOf = ({ guest, host }: PlacementGuest) => destinations.get(guest) ?? host;
  return moves.flatMap(({ guest, to }) => {
    const moved = guests.find((each) => each.guest === guest);
    if (moved === undefined) return [];
    const broken = (rule: string, why: string) => [
      { guest, host: to, rule, reason: `${guest} on ${to} breaks ${rule}, because ${why}` },
    ];
    const group = (kind: "apart" | "with", name: string) =>
      guests.filter((each) => each !== moved && hostOf(each) !== null && each.wishes[kind]?.includes(name));
    const apart = (name: string) => {
      const there = group("apart", name).filter((each) => hostOf(each) === to);
      return there.length === 0 ? [] : broken(`apart=${name}`, `it shares that host with ${names(there)}`);
    };
    const together = (name: string) => {
      const members = group("with", name);
      const elsewhere = members.filter((each) => hostOf(each) !== to);
      // A guest that joins a part of its scattered group, and leaves no member behind, makes nothing worse.
      const joins = elsewhere.length < members.length && elsewhere.every((each) => hostOf(each) !== moved.host);
      return elsewhere.length === 0 || joins ? [] : broken(`with=${name}`, `it is separated from ${names(elsewhere)}`);
    };
    const prefer = (key: string) =>
      hosts.find(({ host }) => host === to)?.prefers.has(key) === false
        ? broken(`prefer=${key}`, "that host is not in the class")
        : [];
    const { wishes } = moved;
    return [wishes.apart?.flatMap(apart), wishes.with?.flatMap(together), wishes.prefer?.flatMap(prefer)].flatMap(
      (rules) => rules ?? [],
    );
  });
}

function names(guests: readonly PlacementGuest[]): string {
  const sorted = guests.map(({ guest }) => guest).sort();
  const shown = sorted.slice(0, namesMax).join(", ");
  return sorted.length > namesMax ? `${shown} and ${sorted.length - namesMax} more` : shown;
}
