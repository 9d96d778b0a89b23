/** The changes of a promise that leave the guest's size and disks alone. */
import { deviceKey, devicesIn, newElement, withChild, writeInline, type XmlElement } from "@berth/domain-xml";
import type { GuestPromise } from "@berth/model";
import {
  backupPeriodMs,
  canonify,
  deviceTag,
  encodeNote,
  isLabel,
  NotEditable,
  noteTag,
  type PromiseEditor,
  parseClassExpression,
  protectionTag,
  tagValues,
} from "@berth/policy";
import * as z from "zod";
import { isLiteral } from "../../converge/new-guest-schema.ts";
import { refusal } from "../../operations/host-checks.ts";
import { name } from "../../operations/operation.ts";
import { editDevices, parsed, statedDevices } from "./hardware-edits.ts";
import { withoutTag } from "./identity-edits.ts";
import type { EditedPolicy, PolicyDraft } from "./policy-draft.ts";

const listOf = <Item extends z.ZodType>(item: Item) => z.array(item).max(64).readonly().optional();
const label = z.string().refine(isLabel, "must have up to 63 letters, digits and the characters _ . : / -");
const group = z.string().regex(/^[^\s,$@\p{Cc}]{1,255}$/u, "must be the name of a group or a guest");
const hostClass = z
  .string()
  .max(1_024)
  .refine((text) => isLiteral(text) && parseClassExpression(text).ok, "must be a class expression");

/** Both a part of the API and of stored jobs. */
export const settingsSchema = z.strictObject({
  note: z.string().max(1_000).optional().describe("Any text. An empty one removes the note."),
  labels: listOf(label).describe("Labels to add."),
  remove_labels: listOf(label),
  protect: z.boolean().optional().describe("Refuses a deletion, a restore in place and the revert to a snapshot."),
  priority: z.int().min(0).max(99).optional(),
  after: listOf(name).describe("All the guests after which it starts."),
  apart: listOf(group).describe("All its groups whose guests avoid each other. A guest of such a name joins too."),
  with: listOf(group).describe("All its groups whose guests share a host. A guest of such a name joins too."),
  prefer: listOf(hostClass).describe("All the classes of hosts that it prefers."),
  links: listOf(z.strictObject({ mac: z.string().max(17).optional(), up: z.boolean() })).describe(
    "Plugs or unplugs interfaces. An entry without `mac` means all.",
  ),
  backup_every: z
    .string()
    .refine((text) => backupPeriodMs(text) !== undefined, "must be a period from 15m to 24h")
    .optional()
    .describe("How often the guest is backed up."),
  shutdown_timeout: z
    .int("must be whole seconds")
    .min(0)
    .max(86_400, "must be at most 24h")
    .nullable()
    .optional()
    .describe("The seconds that it may take to shut down. With null, its host's setting applies."),
});

export type Settings = z.infer<typeof settingsSchema>;

const groupTags = ["apart", "with"] as const;

export async function editSettings(guest: string, settings: Settings, draft: PolicyDraft): Promise<EditedPolicy> {
  const handles = handlesOf(guest, settings.after ?? [], draft);
  const joining = draft.guests.filter(
    ({ name }) => name !== guest && groupTags.some((tag) => settings[tag]?.includes(name)),
  );
  const others = [...new Set([...handles.keys(), ...joining])];
  const edited = await draft.edit(guest, (editor, promise) => {
    const hasDefinition = promise.resources.spec !== undefined;
    const link = linkChange(promise, settings.links);
    if (link && hasDefinition) editDevices(editor, promise, (devices) => devices.map(link));
    const linked = (tag: string) => {
      const [xml] = tagValues([tag], deviceTag);
      return link && xml !== undefined && !hasDefinition
        ? `${deviceTag}=${writeInline(link(parsed(xml, promise)))}`
        : tag;
    };
    setList(
      editor,
      "meta",
      promise.meta,
      [...metaWith(promise.meta, settings), ...joined(promise, settings, draft)].map(linked),
    );
    if (settings.after) setList(editor, "depends_on", promise.dependsOn, [...handles.values()]);
    for (const other of others) {
      const [beside, handle] = [() => editor.beside(other), handles.get(other)];
      if (handle !== undefined && other.handle === undefined) beside().setAttribute("handle", handle);
      const groups = groupTags.flatMap((tag) => (settings[tag]?.includes(other.name) ? `${tag}=${other.name}` : []));
      if (groups.some((tag) => !other.meta.includes(tag)))
        setList(beside(), "meta", other.meta, [...other.meta, ...groups]);
    }
  });
  return { ...edited, names: [guest, ...others.map(({ name }) => name)] };
}

/** A guest is in the group of its own name because the rule of another guest names it, so a new list keeps that. */
function joined({ name, meta }: GuestPromise, settings: Settings, { guests }: PolicyDraft): readonly string[] {
  return groupTags
    .flatMap((tag) => (settings[tag]?.length ? `${tag}=${name}` : []))
    .filter((tag) => meta.includes(tag) && guests.some((other) => other.name !== name && other.meta.includes(tag)));
}

function setList(editor: PromiseEditor, attribute: string, before: readonly string[], wanted: readonly string[]): void {
  if (new Set(before).symmetricDifference(new Set(wanted)).size > 0)
    editor.setAttribute(attribute, [...new Set(wanted)]);
}

function metaWith(meta: readonly string[], settings: Settings): readonly string[] {
  const { note, protect, priority, backup_every: period, labels = [], remove_labels: removed = [] } = settings;
  const { shutdown_timeout: timeout } = settings;
  const values = {
    [noteTag]: note === undefined ? undefined : note === "" ? [] : [encodeNote(note)],
    [protectionTag]: protect === undefined ? undefined : protect ? ["yes"] : [],
    priority: priority === undefined ? undefined : [String(priority)],
    apart: settings.apart,
    with: settings.with,
    prefer: settings.prefer,
    berth_backup_every: period && (backupPeriodMs(period) === backupPeriodMs("24h") ? [] : [period]),
    berth_shutdown_timeout: timeout === undefined ? undefined : timeout === null ? [] : [String(timeout)],
    berth_backup: period && tagValues(meta, "berth_backup").filter((value) => value !== "off"),
  };
  const changed = Object.entries(values).flatMap(([tag, each]) => (Array.isArray(each) ? { tag, each } : []));
  return [
    ...changed.reduce((rest, { tag }) => withoutTag(rest, tag), meta).filter((tag) => !removed.includes(tag)),
    ...changed.flatMap(({ tag, each }) => each.map((value) => `${tag}=${value}`)),
    ...labels,
  ];
}

/** Returns the promises of the guests that are to start first, each with the handle that it has or gets. */
function handlesOf(guest: string, earlier: readonly string[], draft: PolicyDraft): ReadonlyMap<GuestPromise, string> {
  const taken = new Set(draft.promises.flatMap(({ handle, dependsOn }) => [handle, ...dependsOn]));
  const handles = new Map<GuestPromise, string>();
  for (const promise of new Set(earlier.map((each) => draft.promiseOf(each)))) {
    if (startsAfter(promise, draft).has(draft.promiseOf(guest)))
      throw refusal(`${guest} cannot start after ${promise.name}, which would then wait for itself`);
    let handle = promise.handle ?? canonify(promise.name);
    for (let count = 2; promise.handle === undefined && taken.has(handle); count += 1)
      handle = `${canonify(promise.name)}_${count}`;
    taken.add(handle);
    handles.set(promise, handle);
  }
  return handles;
}

/** Returns the guest, and all that it waits for. */
function startsAfter(promise: GuestPromise, { guests }: PolicyDraft): ReadonlySet<GuestPromise> {
  const found = new Set([promise]);
  for (const { dependsOn } of found)
    for (const other of guests) if (other.handle !== undefined && dependsOn.includes(other.handle)) found.add(other);
  return found;
}

function linkChange(promise: GuestPromise, links: Settings["links"]) {
  if (links === undefined) return undefined;
  const macs = devicesIn(statedDevices(promise)).flatMap((each) => (each.name === "interface" ? deviceKey(each) : []));
  const unknown = links.find(({ mac }) => mac !== undefined && !macs.includes(mac.toLowerCase()));
  if (macs.length === 0 || unknown !== undefined)
    throw new NotEditable(
      `the promise does not state ${unknown ? `the interface ${unknown.mac}` : "an interface"}`,
      promise,
    );
  if (promise.interface !== undefined && links.some(({ mac }) => mac === undefined))
    throw new NotEditable("the interface of environment_interface has no link state", promise);
  return (device: XmlElement) => {
    const link = links.findLast(({ mac }) => mac === undefined || mac.toLowerCase() === deviceKey(device));
    return link && device.name === "interface"
      ? withChild(device, newElement("link", { state: link.up ? "up" : "down" }))
      : device;
  };
}
