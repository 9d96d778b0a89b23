/**
 * Converts a host's advert between its sent form and its typed fields (docs/internals/formats.md). The released format
 * has no room for new fields, so they are sent as tags among the placement keys, with a `~` prefix that no class has.
 * Older hosts relay them as keys that match no guest.
 */

import { type HostAdvert, matchesMax } from "./messages.ts";

/** `done`: the host's guests are off, or it has given up waiting for them. */
export type ShutdownStage = "stopping" | "done";

/** A field is undefined if the host's release does not advertise it. */
interface Tagged {
  readonly isCordoned: boolean;
  /** The host gives up its guests, and is not merely cordoned. */
  readonly isDraining: boolean;
  /** Present while the host is shutting down, alone or with the fleet. */
  readonly shutdown: ShutdownStage | undefined;
  /** A maintenance run on the host waits for the fleet's slot. */
  readonly awaitsSlot: boolean;
  /** The digest of the host's unclaimed domains. */
  readonly unclaimed: string | undefined;
  /** The machine that uses the host's name, as a pin names it. */
  readonly machine: string | undefined;
  /** The agent run that its requests name. The advert's own number may be higher. */
  readonly agentRun: number | undefined;
  /** The host's answers about duplicate guests (`guests/claiming/confirmations.ts`). */
  readonly answers: ReadonlySet<string> | undefined;
  /** The number of claims for which the host advertises a pin. */
  readonly pins: number | undefined;
  /** The host has a guest with `on_isolated=run_if_pinned`. */
  readonly wantsPins: boolean;
  /** Tells release 0.5.0 that the host responds to a standby's queries (`failover-queries.ts`). @until 0.7.0 */
  readonly judgesFailovers: boolean;
  readonly capacityKib: number | undefined;
  /** A fingerprint of the guests that the host's policy wants; empty without a policy. */
  readonly policy: string | undefined;
  readonly prefers: ReadonlySet<string>;
  /** The placement keys that the host matches. */
  readonly matches: ReadonlySet<string>;
}

export interface HostReport extends Omit<HostAdvert, "draining" | "matches">, Tagged {}

interface Tag<T> {
  decode(advert: HostAdvert): T;
  encode(value: T, report: HostReport): readonly string[];
}

const flag = (tag: string): Tag<boolean> => ({
  decode: ({ matches }) => matches.includes(tag),
  encode: (isSet) => (isSet ? [tag] : []),
});

const set = (prefix: string): Tag<ReadonlySet<string>> => ({
  decode: ({ matches }) =>
    new Set(matches.filter((key) => key.startsWith(prefix)).map((key) => key.slice(prefix.length))),
  encode: (values) => [...values].map((value) => prefix + value),
});

const single = <T>(prefix: string, parse: (text: string) => T | undefined): Tag<T | undefined> => ({
  decode: (advert) => [...set(prefix).decode(advert)].map(parse)[0],
  encode: (value) => (value === undefined ? [] : [`${prefix}${value}`]),
});

const [cordoned, draining, answers] = [flag("~cordoned"), flag("~draining"), set("~answer=")];

/** The tags in the order in which they are written. The placement keys come last, because the list may be cut. */
const tags: { readonly [Field in keyof Tagged]: Tag<Tagged[Field]> } = {
  // A cordoned host also advertises `draining`, so that hosts of every release send it no guests.
  isCordoned: { ...cordoned, decode: (advert) => advert.draining && cordoned.decode(advert) },
  isDraining: {
    decode: (advert) => advert.draining && (!cordoned.decode(advert) || draining.decode(advert)),
    encode: (isDraining, report) => draining.encode(isDraining && report.isCordoned, report),
  },
  shutdown: single("~shutdown=", (stage) => (stage === "done" ? stage : "stopping")),
  awaitsSlot: flag("~awaits-maintenance"),
  unclaimed: single("~unclaimed-1=", String),
  machine: single("~machine=", String),
  agentRun: single("~run-1=", Number),
  answers: {
    decode: (advert) => (advert.matches.includes("~answers") ? answers.decode(advert) : undefined),
    encode: (values, report) => (values === undefined ? [] : ["~answers", ...answers.encode(values, report)]),
  },
  pins: single("~pins-1=", Number),
  wantsPins: flag("~wants-pins"),
  judgesFailovers: flag("~failover-queries-1"),
  capacityKib: single("~memory=", (text) => (Number(text) >= 0 ? Number(text) : undefined)),
  policy: single("~policy=", String),
  prefers: set("~prefer="),
  matches: {
    decode: ({ matches }) => new Set(matches.filter((key) => !key.startsWith("~"))),
    encode: (keys) => [...keys],
  },
};

const rows = Object.entries(tags) as [keyof Tagged, Tag<unknown>][];
const decoded = new WeakMap<HostAdvert, HostReport>();

export function decodeHostAdvert(advert: HostAdvert): HostReport {
  const known = decoded.get(advert);
  if (known !== undefined) return known;
  const { draining: _, ...plain } = advert;
  const tagged: unknown = Object.fromEntries(rows.map(([field, tag]) => [field, tag.decode(advert)]));
  const report = { ...plain, ...(tagged as Tagged) };
  decoded.set(advert, report);
  return report;
}

export function encodeHostAdvert(report: HostReport): HostAdvert {
  const { kind, inc, weight, memoryFreeKib, load, isDraining, isCordoned, hypervisor, leased } = report;
  const matches = rows.flatMap(([field, tag]) => tag.encode(report[field], report)).slice(0, matchesMax);
  return { kind, inc, weight, memoryFreeKib, load, draining: isDraining || isCordoned, hypervisor, matches, leased };
}
