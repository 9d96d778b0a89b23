/** What `set`, `attach` and `detach` have in common. */
import type { GuestTask, Hardware, TaskPlan } from "@berth/agent/guests/guest-calls";
import {
  deviceKey,
  devicesIn,
  newElement,
  parseXml,
  sizeConflict,
  type WantedSize,
  withChild,
  withSize,
  writeInline,
  writeXml,
  type XmlElement,
} from "@berth/domain-xml";
import { type GuestPromise, guestWord } from "@berth/model";
import { deviceTag, NotEditable, type PromiseEditor, tagValues } from "@berth/policy";
import { parsePeriod } from "../core/period.ts";
import type { Session } from "../core/session.ts";
import { type Progress, waitUntil } from "../core/wait-until.ts";
import { changePolicy } from "../policy/change-policy.ts";
import type { SignOptions } from "../policy/sign.ts";
import type { RemoteGuest } from "./remote-guest.ts";

export interface Effect {
  /** A sentence without its period. */
  readonly text: string;
  /** Why a running guest cannot take the change. */
  readonly later?: string | undefined;
  isIn(hardware: Hardware): boolean;
}

export interface HardwareChange {
  readonly command: string;
  readonly effects: readonly Effect[];
  readonly work?: { readonly task: GuestTask; readonly plan: TaskPlan } | undefined;
  /** Whether the promise states anything that changes. @default it does */
  concerns?(promise: GuestPromise): boolean;
  edit(editor: PromiseEditor, promise: GuestPromise): void;
}

/** How long a running guest gets to take a change that needs its cooperation, such as the removal of a disk. */
const cooperationMs = 20_000;

export async function changeHardware(
  guest: RemoteGuest,
  isActive: boolean,
  change: HardwareChange,
  options: SignOptions,
  session: Session,
): Promise<void> {
  const { command, effects, work, concerns = () => true } = change;
  await changePolicy(
    {
      command: `${command} ${guest.name}`,
      edit: async (draft) =>
        concerns(draft.promiseOf(guest.name))
          ? draft.edit(guest.name, change.edit)
          : { content: draft.content, names: [] },
      announce() {
        for (const sentence of work?.plan.sentences ?? []) session.note(sentence);
        for (const { text, later } of effects) {
          const why = isActive ? later : `${guest.name} is off`;
          session.note(`${text}. This applies ${why === undefined ? "now" : `at the next start, because ${why}`}.`);
        }
        if (effects.length + (work?.plan.sentences.length ?? 0) === 0) session.note(`${guest.name} already has that.`);
      },
      prepare: async () => work && guest.run(work.task, work.plan),
    },
    { ...options, yes: true },
    session,
  );
  if (options.dryRun !== true && isActive) await awaitEffects(guest, effects, options, session);
}

/** The prediction can be wrong, because libvirt or the guest's operating system may refuse a live change. */
async function awaitEffects(
  guest: RemoteGuest,
  effects: readonly Effect[],
  options: SignOptions,
  session: Session,
): Promise<void> {
  let definedMs: number | undefined;
  const poll = async (): Promise<Progress> => {
    const details = await guest.details();
    if (!details.active) return { done: true };
    if (!effects.every(({ isIn }) => isIn(details.next_start ?? details)))
      return {
        done: false,
        left: `${guest.host} has not applied the change; see \`berth describe ${guestWord(guest.name)}\` there`,
      };
    definedMs ??= performance.now();
    const missing = effects.filter(({ isIn, later }) => later === undefined && !isIn(details));
    if (missing.length > 0 && performance.now() - definedMs < cooperationMs)
      return { done: false, left: "the running guest has not taken the change" };
    for (const { text } of missing)
      session.note(
        `warning: ${text}, but the running guest has not taken that change. It applies at the next start at the latest. \`berth plan\` on ${guest.host} has the details.`,
        "yellow",
      );
    return { done: true };
  };
  await waitUntil(
    { poll, timeoutSeconds: parsePeriod("--timeout", options.timeout), what: "the change", quiet: true },
    session,
  );
}

export function editSize(editor: PromiseEditor, promise: GuestPromise, size: WantedSize): void {
  const definition = statedDefinition(promise);
  if (definition === undefined) {
    if (size.cpus !== undefined) editor.setResource("env_cpus", String(size.cpus));
    if (size.memoryKib !== undefined) editor.setResource("env_memory", String(size.memoryKib));
    return;
  }
  const conflict = sizeConflict(definition, size);
  if (conflict !== undefined)
    throw new NotEditable(`its definition has ${conflict}, which must change too`, promise.resources.spec ?? promise);
  editor.setResource("env_spec", writeXml(withSize(definition, size)).trimEnd());
}

/**
 * Adds, replaces or removes the disk or interface that has this target or MAC address.
 * @param change receives the device as policy states it, and returns undefined to remove it
 */
export function editDevice(
  editor: PromiseEditor,
  promise: GuestPromise,
  key: string,
  change: (stated: XmlElement | undefined) => XmlElement | undefined,
): void {
  const definition = statedDefinition(promise);
  if (promise.type !== "kvm") throw new NotEditable("devices can be attached to KVM guests only", promise);
  const devices = definition ? [...devicesIn(definition)] : (promise.devices ?? []).map((xml) => parsed(xml, promise));
  const index = devices.findIndex((device) => deviceKey(device) === key);
  const device = change(devices[index]);
  devices.splice(index < 0 ? devices.length : index, 1, ...(device === undefined ? [] : [device]));
  if (definition === undefined) {
    const others = promise.meta.filter((tag) => tagValues([tag], deviceTag).length === 0);
    editor.setAttribute("meta", [...others, ...devices.map((each) => `${deviceTag}=${writeInline(each)}`)]);
  } else editor.setResource("env_spec", writeXml(withChild(definition, newElement("devices", {}, devices))).trimEnd());
}

/** The devices that the promise states. A guest that is off gets new ones only at its next start. */
export function statedDevices(promise: GuestPromise | undefined): XmlElement {
  const parse = parseXml(
    promise?.resources.spec?.xml ?? `<domain><devices>${promise?.devices?.join("") ?? ""}</devices></domain>`,
  );
  return parse.ok ? parse.root : newElement("domain");
}

/** Undefined for a guest that is built from resources. */
function statedDefinition(promise: GuestPromise): XmlElement | undefined {
  const { spec } = promise.resources;
  if (Object.keys(promise.resources).length === 0)
    throw new NotEditable(
      "the promise states only its placement, and leaves its definition to virsh and virt-manager",
      promise,
    );
  if (spec?.path !== undefined) throw new NotEditable("its definition is in a separate file", spec);
  if (spec?.xml.includes("<!--")) throw new NotEditable("its definition has comments that would be lost", spec);
  return spec && parsed(spec.xml, promise);
}

function parsed(xml: string, promise: GuestPromise): XmlElement {
  const parse = parseXml(xml);
  if (parse.ok) return parse.root;
  throw new NotEditable(`its XML cannot be read: ${parse.problem.message}`, promise.resources.spec ?? promise);
}
