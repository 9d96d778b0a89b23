/**
 * The `runId` of registers, guest adverts and stored claims (docs/internals/formats.md). Released agents reject unknown
 * fields, so everything that was added to these values since travels inside this string.
 */

import type { Guard } from "../base/guard.ts";
import type { StateVersion } from "../base/state-version.ts";
import type { GuestId, HostId } from "../base/types.ts";
import { hashText } from "../placement/rendezvous.ts";
import type { StopOrder } from "./hold-messages.ts";

/** A former owner that may still reach the disks. Its newer incarnations have no I/O of the old one in flight. */
export interface Unfenced {
  readonly host: HostId;
  readonly inc: number;
  /** The host was unguarded, so it may still execute the guest. */
  readonly needsPowerOff?: true;
}

/** What a guest's owner writes about its run, or in a release about the next one. */
export interface Run {
  /** `host/life/count` of the claimant. In a release it is the ticket of a completed migration, or empty. */
  readonly name: string;
  /** Why the owner released the guest. A note takes the place of the name. */
  readonly note?: { readonly kind: "crashing" } | { readonly kind: "lost-store"; readonly host: HostId } | undefined;
  readonly unfenced: readonly Unfenced[];
  /** The state record that a start requires. */
  readonly version?: StateVersion | undefined;
  /** The machine to which the claim is pinned. A pin of another version equals that of no machine, and so holds. */
  readonly pin?: string | undefined;
  readonly guard?: Guard | undefined;
}

export const noRun: Run = { name: "", unfenced: [] };

export type BootStage = "waits" | "booting";

export interface RunId {
  readonly run: Run;
  /** In the register of a UUID or disk: the guest whose run holds it. */
  readonly heldBy?: GuestId | undefined;
  /** The guest's latest stop order, in force or lifted. */
  readonly stop?: StopOrder | undefined;
  /** A stop order in a format that this release cannot read. It must not be taken for the absence of a stop. */
  readonly unreadableStop?: string | undefined;
  /** In an advert: how far the guest is from being up for its dependents. */
  readonly stage?: BootStage | undefined;
  /** In an advert: the owner is about to leave the guest running without a claim. */
  readonly isLeaving?: true | undefined;
  /** The parts that this release does not know. */
  readonly unknown?: readonly string[] | undefined;
}

/** Released agents reject a longer `runId`. */
const lengthMax = 512;
const crashing = "crashing";
const lostStore = "lost store on ";

interface Part {
  readonly pattern: RegExp;
  /** Returns the fields that a matching part adds to those before it. */
  readonly decode: (match: RegExpExecArray, before: RunId, guest: GuestId) => Partial<RunId>;
  /** @param space the number of characters that the part may use */
  readonly encode: (id: RunId, space: number, operatorMax: number) => readonly string[];
}

/**
 * The parts that follow the name, in the order in which they are written and matched. A new part of a register must end
 * with `@0`: older releases take it for an unfenced host of incarnation 0, for which they fence nothing.
 */
const parts: readonly Part[] = [
  {
    pattern: /^([^!=].*)@([1-9]\d*)$/s,
    decode: ([, host = "", inc], { run }) => ({
      run: { ...run, unfenced: [...run.unfenced, { host, inc: Number(inc) }] },
    }),
    encode: ({ run }) => run.unfenced.map(({ host, inc }) => `${host}@${inc}`),
  },
  {
    pattern: /^#(\d+)\.(\d+)\.(.*)@0$/s,
    decode: ([, epoch, serial, host = ""], { run }) => ({
      run: { ...run, version: { epoch: Number(epoch), serial: Number(serial), host } },
    }),
    encode: ({ run: { version } }) => (version ? [`#${version.epoch}.${version.serial}.${version.host}@0`] : []),
  },
  {
    pattern: /^=(.*?)(@0)?$/s,
    decode: ([, pin], { run }) => ({ run: { ...run, pin } }),
    encode: ({ run: { pin } }) => (pin === undefined ? [] : [`=${pin}@0`]),
  },
  {
    // A guard of another version counts as none, because this release cannot tell how long to wait for it.
    pattern: /^~guard-(?:1\.(\d+)|.*)@0$/s,
    decode: ([, ms], { run }) => ({ run: { ...run, guard: ms === undefined ? "unguarded" : Number(ms) } }),
    encode: ({ run: { guard } }) => (guard === undefined ? [] : [`~guard-1.${guard}@0`]),
  },
  {
    pattern: /^~power-1\.(.*)@0$/s,
    decode: ([, host], { run }) => ({
      run: {
        ...run,
        unfenced: run.unfenced.map((each) => (each.host === host ? { ...each, needsPowerOff: true } : each)),
      },
    }),
    encode: ({ run }) => run.unfenced.flatMap(({ host, needsPowerOff }) => (needsPowerOff ? `~power-1.${host}@0` : [])),
  },
  {
    pattern: /^~leaving-1@0$/,
    decode: () => ({ isLeaving: true }),
    encode: ({ isLeaving }) => (isLeaving ? ["~leaving-1@0"] : []),
  },
  {
    pattern: /^(?!!|waits$|booting$).*$/s,
    decode: ([text], { unknown = [] }) => ({ unknown: [...unknown, text] }),
    encode: ({ unknown = [] }) => unknown,
  },
  {
    pattern: /^!1\.(\d+)\.(\d*)\.(.*)@0$/s,
    decode: ([, serial, remaining, by = ""], _, guest) => ({
      stop: { guest, serial: Number(serial), by, ...(remaining !== "" && { remainingMs: Number(remaining) }) },
    }),
    encode: ({ stop }, space, operatorMax) => (stop ? encodeStop(stop, space, operatorMax) : []),
  },
  {
    pattern: /^!.*$/s,
    decode: ([unreadableStop]) => ({ unreadableStop }),
    encode: ({ unreadableStop }) => (unreadableStop ? [unreadableStop] : []),
  },
  {
    pattern: /^(waits|booting)$/,
    decode: ([stage]) => ({ stage: stage as BootStage }),
    encode: ({ stage }) => (stage ? [stage] : []),
  },
];

export function decodeRunId(guest: GuestId, text: string): RunId {
  const [, name, heldBy] = /^([^\t\n]*)\n(.*)$/s.exec(text) ?? [];
  if (name !== undefined) return { run: namedRun(name), heldBy };
  const [head = "", ...rest] = text.split("\t");
  let id: RunId = { run: decodeHead(head) };
  for (const part of rest)
    for (const { pattern, decode } of parts) {
      const match = pattern.exec(part);
      if (match === null) continue;
      id = { ...id, ...decode(match, id, guest) };
      break;
    }
  return id;
}

/** @param operatorMax the length to which the operator's name in a stop order is truncated */
export function encodeRunId(id: RunId, operatorMax = lengthMax): string {
  let text = encodeHead(id.run);
  if (id.heldBy !== undefined) return `${text}\n${id.heldBy}`;
  for (const { encode } of parts)
    for (const part of encode(id, lengthMax - text.length - 1, operatorMax)) text += `\t${part}`;
  return text;
}

/** The number is the format's version. */
export function pinOf(machine: string): string {
  return `1.${hashText(machine).toString(36)}`;
}

export function namedRun(name: string): Run {
  return { ...noRun, name };
}

export function areRunsEqual(a: Run, b: Run): boolean {
  return a === b || encodeRunId({ run: a }) === encodeRunId({ run: b });
}

function decodeHead(head: string): Run {
  if (head === crashing) return { ...noRun, note: { kind: "crashing" } };
  if (head.startsWith(lostStore)) return { ...noRun, note: { kind: "lost-store", host: head.slice(lostStore.length) } };
  return namedRun(head);
}

function encodeHead({ name, note }: Run): string {
  if (note === undefined) return name;
  return note.kind === "crashing" ? crashing : lostStore + note.host;
}

function encodeStop({ serial, remainingMs, by }: StopOrder, space: number, operatorMax: number): readonly string[] {
  const head = `!1.${serial}.${remainingMs === undefined ? "" : Math.ceil(remainingMs)}.`;
  const length = Math.min(operatorMax, space - head.length - "@0".length);
  // Tabs and line breaks separate the parts, and half a surrogate pair cannot be encoded.
  return length < 0 ? [] : [`${head}${by.slice(0, length).replace(/[\t\n]|\p{Surrogate}/gu, " ")}@0`];
}
