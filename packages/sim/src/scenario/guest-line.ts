import type { DiskKind, DiskSpec } from "../storage/guest-disk.ts";
import type { GuestSpec, OnIsolated } from "../world/fleet-spec.ts";
import type { Tokens } from "./text.ts";

type Promised = NonNullable<GuestSpec["promise"]>;

const promised = ({ promise }: GuestSpec, more: Promised) => ({ promise: { ...promise, ...more } });
const withAffinity = (guest: GuestSpec, more: Promised["wishes"]) =>
  promised(guest, { wishes: { ...guest.promise?.wishes, ...more } });

const options: Readonly<Record<string, (tokens: Tokens, guest: GuestSpec) => Partial<GuestSpec>>> = {
  on: (w) => ({ eligible: w.nodes() }),
  "runs-on": (w) => ({ runsAlreadyOn: w.nodes() }),
  gossip: () => ({ mode: "gossip" }),
  "newest-epoch": () => ({ keep: "newest_epoch" }),
  isolated: (w) => ({ onIsolated: readIsolated(w) }),
  disk: (w) => ({ disk: readDisk(w) }),
  data: (w) => ({ data: { storage: w.storage(), firmware: w.take("firmware") } }),
  later: () => ({ comesLater: true }),
  gib: (w) => ({ memoryMib: w.number() * 1024 }),
  live: (_, guest) => promised(guest, { movable: true }),
  after: (w, guest) => promised(guest, { after: [w.word("a guest")] }),
  up: (w, guest) => promised(guest, { up: w.timeMs() }),
  "stops-in": (w, guest) => {
    const stopsInMs = w.timeMs();
    return { stopsInMs, ...promised(guest, { shutdownMs: stopsInMs + 30_000 }) };
  },
  priority: (w, guest) => withAffinity(guest, { priority: w.number() }),
  apart: (w, guest) => withAffinity(guest, { apart: [w.word("a group")] }),
  with: (w, guest) => withAffinity(guest, { with: [w.word("a group")] }),
  prefer: (w, guest) => withAffinity(guest, { prefer: [w.word("a host")] }),
};

/** @param eligible the hosts that may run the guest, unless the option `on` is given */
export function readGuest(tokens: Tokens, eligible: readonly number[]): GuestSpec {
  let guest: GuestSpec = {
    name: tokens.word("a name"),
    mode: "quorum",
    onIsolated: { kind: "pause" },
    eligible,
    keep: "longest_running",
    memoryMib: 1024,
    runsAlreadyOn: [],
  };
  while (!tokens.done) {
    const option = tokens.word();
    const read = options[option] ?? tokens.fail(`"${option}" is not an option of a guest`);
    guest = { ...guest, ...read(tokens, guest) };
  }
  return guest;
}

function readIsolated(tokens: Tokens): OnIsolated {
  const kind = tokens.word("pause, down, pause-then-down or run");
  if (kind === "pause" || kind === "down" || kind === "run") return { kind };
  if (kind === "run-if-pinned") return { kind: "pause", runsIfPinned: true };
  if (kind === "pause-then-down") return { kind, afterMs: tokens.timeMs() };
  return tokens.fail(`"${kind}" is not pause, down, pause-then-down or run`);
}

function readDisk(tokens: Tokens): DiskSpec {
  const kinds: Readonly<Record<string, DiskKind>> = {
    locks: "locks",
    "no-locks": "no locks",
    fences: "fences the old client",
  };
  const word = tokens.word("locks, no-locks or fences");
  const kind = kinds[word] ?? tokens.fail(`"${word}" is not locks, no-locks or fences`);
  if (tokens.take("fibre-channel")) return { kind, client: "kernel", isUnblockable: true };
  return { kind, client: tokens.take("in-kernel") ? "kernel" : "process" };
}
