/** The changes that a job can make to a guest's promise. They are data, so that another host can apply them later. */

import { deviceKey, disksByTarget, driveDevice, withImageOf, withMedium } from "@berth/domain-xml";
import { creationTagName } from "@berth/host-policy/creation-tag";
import { tagForNewGuest } from "@berth/host-policy/current-creation-tag";
import { type GuestPromise, isManagedType } from "@berth/model";
import { isBuildTag, NotEditable, noteTag, type PromiseEditor, protectionTag } from "@berth/policy";
import { AgentError } from "@berth/runtime/agent-error";
import type { BerthConfig } from "@berth/runtime/config/berth-config";
import * as z from "zod";
import { promiseDetailsSchema } from "../../commands/backups/saved-guest.ts";
import { importedPolicy } from "../../converge/imported-policy.ts";
import { newGuestPolicy } from "../../converge/new-guest-policy.ts";
import { newGuestSchema } from "../../converge/new-guest-schema.ts";
import { UserDataError } from "../../converge/user-data.ts";
import { refusal } from "../../operations/host-checks.ts";
import { refuseConflicts, refusePromised, refuseProtected } from "./guest-conflicts.ts";
import { editDevice, editDevices, editSize, parsed, statedDevices } from "./hardware-edits.ts";
import { renameGuest, withId, withoutTag } from "./identity-edits.ts";
import type { EditedPolicy, PolicyDraft } from "./policy-draft.ts";
import { editSettings, settingsSchema } from "./settings-edit.ts";

const text = z.string();
const size = z.int().optional();

/** `key` is the target of a disk, or the MAC address of an interface. */
export const guestEditSchema = z.discriminatedUnion("kind", [
  z.object({ kind: z.literal("new"), guest: newGuestSchema, isDown: z.boolean().optional() }),
  z.object({
    kind: z.literal("clone"),
    name: text,
    xml: text,
    isDown: z.boolean(),
    hostClass: text.optional(),
    id: text.optional(),
  }),
  z.object({ kind: z.literal("resize"), cpus: size, memoryKib: size, diskMib: size }),
  z.object({ kind: z.literal("add-device"), key: text, xml: text }),
  /** With `isOptional`, a promise that no command can edit stays as it is. */
  z.object({
    kind: z.literal("move-disks"),
    disks: z.array(z.object({ key: text, xml: text })),
    /** The targets that the guest no longer has. */
    dropped: z.array(text).optional(),
    isOptional: z.boolean().optional(),
  }),
  /** Promises a restored guest as down. `isNew`: no host has run a guest of its UUID. */
  z.object({
    kind: z.literal("restore"),
    xml: text,
    hostClass: text,
    /** The bundle that has promised the guest on those hosts. */
    bundle: text.optional(),
    meta: z.array(text).readonly(),
    details: promiseDetailsSchema.optional(),
    isNew: z.boolean(),
    id: text.optional(),
  }),
  z.object({ kind: z.literal("settings"), settings: settingsSchema }),
  /** Promises the guest under another name, as down. */
  z.object({ kind: z.literal("rename"), name: text, id: text }),
  /** `name` is that of a renamed guest. */
  z.object({ kind: z.literal("bring-up"), name: text.optional(), state: text.optional() }),
  z.object({ kind: z.literal("insert"), key: text, file: text }),
  z.object({ kind: z.enum(["remove-device", "eject"]), key: text }),
  /** The disks of a guest that was deleted earlier have no promise. */
  z.object({ kind: z.enum(["retire", "forget"]), mayBeUnpromised: z.boolean() }),
]);

export type GuestEdit = z.infer<typeof guestEditSchema>;

export async function applyEdit(
  guest: string,
  edit: GuestEdit,
  draft: PolicyDraft,
  config: BerthConfig,
): Promise<EditedPolicy> {
  const created = (name: string) => tagForNewGuest(name, config.stateDir);
  if (edit.kind === "new") {
    if (draft.load !== undefined) await refuseConflicts(edit.guest, draft.load, config);
    const tags = [...(edit.guest.tags ?? []), created(guest)];
    // User data can unpack to megabytes of YAML, so it is checked only here, outside the agent's main thread.
    return draft
      .append([guest], (appending) => newGuestPolicy({ ...edit.guest, tags }, appending, edit.isDown))
      .catch((error: unknown) => {
        if (!(error instanceof UserDataError)) throw error;
        throw new AgentError("FIELD_INVALID", `command.definition.userData: ${error.message}`, {
          remedy: error.remedy,
        });
      });
  }
  if (edit.kind === "clone") {
    const { name, xml, isDown } = edit;
    refusePromised(name, draft.guests);
    const { type, hostClass, meta: tags } = draft.promiseOf(guest);
    // The definition already has what the build tags describe.
    const meta = withId([...tagsOfCopy(tags.filter((tag) => !isBuildTag(tag))), created(name)], edit.id);
    const existing = [{ name, type, state: isDown ? "down" : "create", meta, xml } as const];
    const edited = await draft.append([name], (appending) =>
      importedPolicy({ existing, environmentHost: edit.hostClass ?? hostClass }, appending),
    );
    const local = edit.hostClass === undefined ? draft.localHostClass(draft.promiseOf(guest)) : undefined;
    const warning = `The class ${local} exists only in the bundle of ${guest}, so no host may match ${name}. Choose its hosts with --host.`;
    return local === undefined ? edited : { ...edited, warning };
  }
  if (edit.kind === "restore") {
    const { xml, hostClass: environmentHost, isNew } = edit;
    refusePromised(guest, draft.guests);
    const tags = edit.meta.filter((tag) => !isBuildTag(tag));
    const meta = withId(isNew ? [...tagsOfCopy(tags), created(guest)] : tags, edit.id);
    // A handle and the outcome's classes stand for one promise, so a copy has neither.
    const { handle, classes, ...details } = edit.details ?? {};
    const holder = handle === undefined ? undefined : draft.promises.find((each) => each.handle === handle);
    const own = isNew ? {} : { classes, handle: holder === undefined ? handle : undefined };
    const existing = [{ name: guest, type: "kvm", state: "down", meta, xml, ...details, ...own } as const];
    const local = edit.bundle && draft.localHostClass({ hostClass: environmentHost, bundle: edit.bundle });
    if (local)
      throw refusal(
        `the class ${local} exists only in the bundle ${edit.bundle}, so no host would match ${guest}`,
        "Choose its hosts with --host.",
      );
    const edited = await draft.append([guest], (appending) => importedPolicy({ existing, environmentHost }, appending));
    const warning = `${guest} does not get its handle ${handle}, because ${holder?.name} has that now.`;
    return holder === undefined || isNew ? edited : { ...edited, warning };
  }
  if (edit.kind === "rename") return renameGuest(guest, edit, draft);
  if (edit.kind === "settings") return editSettings(guest, edit.settings, draft);
  if (edit.kind === "bring-up")
    return draft.edit(edit.name ?? guest, (editor) => editor.setAttribute("environment_state", edit.state ?? "create"));
  if (edit.kind === "move-disks" && edit.isOptional)
    return applyEdit(guest, { ...edit, isOptional: false }, draft, config).catch((error: unknown) => {
      if (!(error instanceof AgentError && error.code === "REFUSED")) throw error;
      return {
        content: draft.content,
        names: [],
        warning: `The promise keeps naming the old disks: ${error.message}.`,
      };
    });
  if (edit.kind === "move-disks" && statedMoves(edit, draft.promiseOf(guest)).length === 0)
    return { content: draft.content, names: [] };
  const isVoid =
    edit.kind === "resize"
      ? (statedDiskMib(edit, draft.promiseOf(guest)) ?? edit.cpus ?? edit.memoryKib) === undefined
      : "mayBeUnpromised" in edit && edit.mayBeUnpromised && !draft.guests.some(({ name }) => name === guest);
  if (isVoid) return { content: draft.content, names: [] };
  const edited = await draft.edit(guest, (editor, promise) => editPromise(edit, editor, promise));
  return edit.kind === "retire" ? { ...edited, ...dependentsWarning(draft.promiseOf(guest), draft) } : edited;
}

/** Their promises keep the dependency, so that it applies again after a restore of the guest. */
function dependentsWarning({ name, handle }: GuestPromise, { guests }: PolicyDraft) {
  const names = guests.flatMap((each) => (handle !== undefined && each.dependsOn.includes(handle) ? each.name : []));
  const warning = `The start order of ${names.join(", ")} names ${name}, which status reports until \`berth set GUEST --after\` or \`--no-after\` changes it.`;
  return names.length > 0 && { warning };
}

/** These tags speak of one particular guest. */
const tagsOfCopy = (tags: readonly string[]) => [creationTagName, noteTag, protectionTag].reduce(withoutTag, tags);

/** libvirt's XML has no place for the size of a disk, so only `env_disk` states one. */
function statedDiskMib({ diskMib }: GuestEdit & { kind: "resize" }, { resources }: GuestPromise): number | undefined {
  return resources.diskMb === undefined ? undefined : diskMib;
}

/** The guest stays on its moved disks whatever policy states, so a definition in a separate file may stay as it is. */
function statedMoves({ disks, dropped = [] }: GuestEdit & { kind: "move-disks" }, promise: GuestPromise) {
  const stated = disksByTarget(statedDevices(promise));
  return promise.resources.spec?.path === undefined
    ? [...disks.map(({ key }) => key), ...dropped].filter((key) => stated.has(key))
    : [];
}

function editPromise(
  edit: Exclude<GuestEdit, { kind: "new" | "clone" | "restore" | "rename" | "bring-up" | "settings" }>,
  editor: PromiseEditor,
  promise: GuestPromise,
): void {
  switch (edit.kind) {
    case "resize":
      if ((edit.cpus ?? edit.memoryKib) !== undefined) editSize(editor, promise, edit);
      if (statedDiskMib(edit, promise) !== undefined) editor.setResource("env_disk", String(edit.diskMib));
      break;
    case "add-device":
      editDevice(editor, promise, edit.key, (stated) => {
        if (stated === undefined) return parsed(edit.xml, promise);
        throw refusal(`somebody else has just given ${promise.name} a device ${edit.key}`, "Repeat the command.");
      });
      break;
    case "move-disks":
      editDevices(editor, promise, (devices) =>
        devices.flatMap((device) => {
          if (edit.dropped?.includes(deviceKey(device))) return [];
          const moved = edit.disks.find(({ key }) => key === deviceKey(device));
          return moved === undefined ? device : withImageOf(device, parsed(moved.xml, promise));
        }),
      );
      break;
    case "insert":
      editDevice(editor, promise, edit.key, (stated) => withMedium(stated ?? driveDevice(edit.key), edit.file));
      break;
    case "remove-device":
    case "eject":
      editDevice(editor, promise, edit.key, (stated) => {
        if (stated !== undefined) return edit.kind === "eject" ? withMedium(stated, undefined) : undefined;
        throw new NotEditable(
          `the promise does not name ${edit.key}; it is implied, already detached, or was attached with virsh`,
          promise,
        );
      });
      break;
    case "retire":
      refuseProtected(promise);
      if (isManagedType(promise.type))
        throw new NotEditable("it runs outside the fleet, where a deletion may include its disks", promise);
      editor.setAttribute("environment_state", "delete");
      break;
    case "forget":
      if (promise.state !== "delete") throw new NotEditable("somebody has promised it again meanwhile", promise);
      editor.remove();
  }
}
