/** A guest that is off gets policy's changes only at its next start, and has no domain before its first. */
import type { GuestId } from "@berth/claims";
import {
  childNamed,
  deviceKey,
  elementsOf,
  newElement,
  parseXml,
  withChild,
  withGuestIdentity,
  withStopOnError,
  writeXml,
  writtenDisks,
  type XmlElement,
} from "@berth/domain-xml";
import { compareGuest, statedText } from "@berth/planner";
import type { StartCheck } from "@berth/records/start/start-check";
import { uuidIn } from "@berth/records/written-disks";
import { AgentError } from "@berth/runtime/agent-error";
import type { HostContext } from "../../core/host-context.ts";
import type { HostHypervisors } from "../host-hypervisors.ts";
import { AppliedDefinitions } from "./applied-definitions.ts";
import { definitionIn } from "./definition-in.ts";
import { readingOf } from "./definition-knowledge.ts";

export interface DefinitionDependencies extends Pick<HostContext, "config" | "policy"> {
  readonly hypervisors: Pick<HostHypervisors, "of">;
  readonly startCheck: Pick<StartCheck, "recordOf" | "identified">;
}

export async function definedXml({ hypervisors }: DefinitionDependencies, guest: GuestId): Promise<string | undefined> {
  const hypervisor = await hypervisors.of(guest);
  return definitionIn(await hypervisor.domainXml([guest], "inactive", { fresh: new Set([guest]) }), guest);
}

/** Returns what policy states for a guest that is promised as down and has never run. */
export function firstDefinition({ policy, config, startCheck }: DefinitionDependencies, guest: GuestId) {
  const promise = policy.promises.get(guest);
  if (promise?.state !== "down" || startCheck.recordOf(guest) !== undefined) return undefined;
  const root = rootOf(promise.resources.spec?.xml);
  return (
    root &&
    withStopOnError(
      withGuestIdentity(root, startCheck.identified(promise), config.identitySeed),
      config.scsiReservations,
    )
  );
}

/** Defines a guest that has never run as its first start would, unless this host has a domain for it. */
export async function defineFirst(deps: DefinitionDependencies, guest: GuestId, reason: string): Promise<void> {
  if ((await definedXml(deps, guest)) !== undefined) return;
  const [root, promise] = [firstDefinition(deps, guest), deps.policy.promises.get(guest)];
  if (root === undefined || promise === undefined) return;
  const hypervisor = await deps.hypervisors.of(guest);
  await hypervisor.perform({ kind: "define-domain", domain: guest, xml: writeXml(root), tag: "next boot", reason });
  const applied = await definedXml(deps, guest);
  if (applied !== undefined)
    new AppliedDefinitions(deps.config).put(uuidIn(applied), { stated: statedText(promise), applied });
}

/**
 * Removes the disks that policy has taken from a guest that is off, because libvirt's snapshots would change them.
 * @returns the targets of the disks that the guest gets only at its next start
 */
export async function dropDetachedDisks(deps: DefinitionDependencies, guest: GuestId): Promise<readonly string[]> {
  const [defined, next] = [rootOf(await definedXml(deps, guest)), await nextDefinition(deps, guest)];
  const devices = defined && childNamed(defined, "devices");
  if (defined === undefined || devices === undefined || next === undefined) return [];
  const [now, later] = [targetsIn(defined), targetsIn(next)];
  const detached = now.filter((target) => !later.includes(target));
  if (detached.length > 0) {
    const kept = elementsOf(devices).filter(
      (each) => each.name !== "disk" || !detached.includes(deviceKey(each) ?? ""),
    );
    const xml = writeXml(withChild(defined, newElement("devices", {}, kept)));
    const reason = `policy has detached ${detached.join(", ")}`;
    const hypervisor = await deps.hypervisors.of(guest);
    await hypervisor.perform({ kind: "define-domain", domain: guest, xml, tag: "next boot", reason });
  }
  return later.filter((target) => !now.includes(target));
}

const targetsIn = (root: XmlElement | undefined) => (root ? writtenDisks(root).map(({ target }) => target) : []);

/** Returns the definition with which the guest would start here. Undefined if this host knows none. */
export async function nextDefinition(deps: DefinitionDependencies, guest: GuestId): Promise<XmlElement | undefined> {
  const { config, policy, hypervisors } = deps;
  const [inactive, promise] = [await definedXml(deps, guest), policy.promises.get(guest)];
  if (inactive === undefined) return firstDefinition(deps, guest);
  if (promise?.action.policy !== "fix") return rootOf(inactive);
  const uuid = uuidIn(inactive);
  const applied = new AppliedDefinitions(config).get(uuid);
  const root = rootOf(inactive);
  // A revert to a snapshot can remove a disk that the next start brings back.
  const hasAllDisks = targetsIn(rootOf(applied?.applied)).every((target) => targetsIn(root).includes(target));
  if (applied?.stated === statedText(promise) && hasAllDisks) return root;
  const reading = await readingOf({ ...config, hypervisor: await hypervisors.of(guest) }, promise, inactive, applied);
  const texts = { inactive, active: undefined, redacted: false, applied, reading };
  const compared = compareGuest(promise, { uuid }, texts, undefined);
  if (!compared.ok) throw new AgentError("OPERATION_INVALID", compared.failure.message);
  return rootOf(compared.mergedXml || inactive);
}

function rootOf(xml = ""): XmlElement | undefined {
  const parse = parseXml(xml);
  return parse.ok ? parse.root : undefined;
}
