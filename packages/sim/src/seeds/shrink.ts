import type { FleetSpec } from "../world/fleet-spec.ts";

/**
 * Shrinks a failing fleet to the smallest one that still fails in the same way.
 *
 * Faults are removed one at a time, latest first, which quickly drops those after the violation. Rounds repeat until
 * nothing more can be removed. Every part of the world has its own random stream, so the rest of the run changes as
 * little as possible. Guests that no fault refers to are removed likewise.
 */
export function shrink(spec: FleetSpec, stillFails: (candidate: FleetSpec) => boolean, budget = 300): FleetSpec {
  let best = spec;
  let left = budget;
  const attempt = (candidate: FleetSpec): boolean => {
    left -= 1;
    if (left < 0 || !stillFails(candidate)) return false;
    best = candidate;
    return true;
  };
  let smaller = true;
  while (smaller && left > 0) {
    smaller = false;
    for (let at = best.faults.length - 1; at >= 0; at--) {
      if (attempt({ ...best, faults: best.faults.filter((_, index) => index !== at) })) smaller = true;
    }
    for (let at = best.guests.length - 1; at >= 0 && best.guests.length > 1; at--) {
      if (mentions(best, at)) continue;
      if (attempt(withoutLastGuest(best, at))) smaller = true;
    }
  }
  return best;
}

/** Guests are referred to by index, so only the last one can be removed without renumbering. */
function withoutLastGuest(spec: FleetSpec, at: number): FleetSpec {
  return { ...spec, guests: spec.guests.slice(0, at) };
}

function mentions(spec: FleetSpec, guest: number): boolean {
  if (guest !== spec.guests.length - 1 || spec.guests[guest]?.isIdle === true) return true;
  if (spec.succession?.names.includes(guest) === true) return true;
  return spec.faults.some((fault) => "guest" in fault && fault.guest === guest);
}
