/**
 * What a host tells for the plan beside its placement keys. It travels among them, behind a `~` with which no class begins: the released format of an advert has
 * no room for another field, and its hosts pass these on as keys that no guest has.
 */
import type { HostAdvert } from "../messages.ts";

/** An advert's keys, sorted out. */
export interface HostMarks {
  readonly matches: ReadonlySet<string>;
  readonly prefers: ReadonlySet<string>;
  /** Undefined where the host does not say. */
  readonly capacityKib: number | undefined;
  /** Stands for the guests that its policy wants: empty before it has one, undefined where the host does not say. */
  readonly policy: string | undefined;
}

const read = new WeakMap<HostAdvert, HostMarks>();

/** As they travel. */
export function markTexts(capacityKib: number, policy: string, prefers: readonly string[]): readonly string[] {
  return [`~memory=${capacityKib}`, `~policy=${policy}`, ...prefers.map((key) => `~prefer=${key}`)];
}

const [cordonMark, drainMark] = ["~cordoned", "~draining"];

/** A cordoned host advertises `draining`, so that hosts of every release send it no guests. These tell newer ones the difference. */
export function cordonMarks(isAlsoDraining: boolean): readonly string[] {
  return isAlsoDraining ? [cordonMark, drainMark] : [cordonMark];
}

export function isCordoned({ draining, matches }: HostAdvert): boolean {
  return draining && matches.includes(cordonMark);
}

/** Whether the host gives up its guests, and is not merely cordoned. */
export function isDraining(advert: HostAdvert): boolean {
  return isCordoned(advert) ? advert.matches.includes(drainMark) : advert.draining;
}

/** Reads them, once for each advert. */
export function hostMarks(advert: HostAdvert): HostMarks {
  const known = read.get(advert);
  if (known !== undefined) return known;
  const values = (start: string) =>
    advert.matches.filter((key) => key.startsWith(start)).map((key) => key.slice(start.length));
  const capacityKib = Number(values("~memory=")[0]);
  const marks = {
    matches: new Set(advert.matches.filter((key) => !key.startsWith("~"))),
    prefers: new Set(values("~prefer=")),
    capacityKib: capacityKib >= 0 ? capacityKib : undefined,
    policy: values("~policy=")[0],
  };
  read.set(advert, marks);
  return marks;
}
