/**
 * Plans the steps from one guest's current state to its goal on this host.
 *
 * The definition and disk come first, so that nothing starts from an old definition and no transient guest loses its
 * only definition. Next autostart is turned off, since libvirt would otherwise start the guest regardless of its owner.
 * Power steps follow, and undefine comes last. A guest that is to stop is stopped before its definition is changed, so
 * that a rejected definition cannot keep it running.
 */

import {
  buildDomain,
  type ComparisonCache,
  childNamed,
  filesOf,
  type HostCapabilities,
  networksOf,
  normalUuid,
  parseXml,
  portGroupDefault,
  textOf,
  uuidOfId,
  withGuestIdentity,
  withStopOnError,
  writeXml,
  type XmlElement,
} from "@berth/domain-xml";
import {
  isCloudType,
  type NetworkPromise,
  type ObservedDomain,
  type ObservedNetwork,
  operands,
  shutdownTimeoutOf,
  whyUnknown,
} from "@berth/model";
import { specRoot, statedText, uuidFailure } from "./guest-comparison.ts";
import { type DefinitionWork, definitionWork, missingVolume } from "./guest-definition.ts";
import { canBeBuilt, type GuestIntent, seedPath, volumePath, withDefaultVolumeDirectory } from "./guest-intent.ts";
import { describeRemainingCosts, instanceWork, stopsBeforeTermination, withCosts } from "./instance-plan.ts";
import type { FetchedXml, PlanFailure, PlannerSettings, PromisePlan } from "./plan-types.ts";
import { powerSteps, startsGuest } from "./power-steps.ts";
import { describeStart, type StartState, startState } from "./start-state.ts";
import type { Step } from "./step.ts";
import { taggedDevices } from "./tagged-devices.ts";

export interface GuestContext {
  readonly domains: ReadonlyMap<string, ObservedDomain>;
  readonly namesByUuid: ReadonlyMap<string, string>;
  readonly networks: ReadonlyMap<string, ObservedNetwork>;
  readonly networkPromises: ReadonlyMap<string, NetworkPromise>;
  readonly xml: FetchedXml;
  /** Returns the host's capabilities, or `undefined` if they were not fetched or cannot be parsed. */
  readonly capabilities: () => HostCapabilities | undefined;
  readonly settings: PlannerSettings;
  readonly cache: ComparisonCache | undefined;
}

function describeRemainingFiles(inactive: string | undefined, { managedSave }: StartState): string {
  const parse = inactive === undefined ? undefined : parseXml(inactive);
  const files = parse?.ok === true ? filesOf(parse.root) : [];
  const stays = files.length === 0 ? "its disks stay" : `${files.join(", ")} stay`;
  return managedSave ? `${stays}, its saved memory is deleted` : stays;
}

interface Preparation extends DefinitionWork {
  readonly warnings: readonly string[];
}

/** Plans one guest. Never throws: a guest that cannot be planned gets a failure and no steps. */
export function planGuest(intent: GuestIntent, context: GuestContext): PromisePlan {
  const { promise } = intent;
  const domain = context.domains.get(promise.name);
  const start = startState(domain);
  const isCloud = isCloudType(promise.type);
  const inactive = context.xml.domains.inactive.get(promise.name);
  const onlyTerminates = isCloud && intent.goal === "deleted" && !stopsBeforeTermination(inactive);
  const steps = onlyTerminates
    ? []
    : powerSteps(intent, start, shutdownTimeoutOf(promise, context.settings.shutdownTimeoutMs));
  const power = isCloud ? withCosts(steps, inactive) : steps;
  const prepared = prepare(intent, domain, start, power, withVolumeDirectory(intent, context));
  const base = {
    promise,
    stage: power.length > 0 && !startsOrResumes(power) ? 1 : 2,
    goal: intent.goal,
    here: intent.here,
    from: describeStart(start),
    ...(promise.action.policy === "fix" ? {} : { withheld: promise.action.policy }),
    pending: prepared.pending,
    ...(prepared.drift === undefined ? {} : { drift: prepared.drift }),
    ...(prepared.inForce === undefined ? {} : { inForce: prepared.inForce }),
  } as const;
  if (prepared.failure !== undefined) {
    const { failure } = prepared;
    return { ...base, stage: 2, steps: [], pending: [], failure, outcomeWithoutSteps: "failed", warnings: [] };
  }
  const kept =
    intent.goal !== "deleted"
      ? ""
      : isCloud
        ? describeRemainingCosts(inactive)
        : describeRemainingFiles(inactive, start);
  const ordered = orderedSteps(intent, start, prepared.steps, power, kept);
  const stage = intent.goal === "deleted" ? 1 : base.stage;
  return { ...base, stage, steps: ordered, outcomeWithoutSteps: "kept", warnings: prepared.warnings };
}

/** A disk that was created before `volume_dir` was set stays in the default directory. */
function withVolumeDirectory({ promise }: GuestIntent, context: GuestContext): GuestContext {
  const settings = withDefaultVolumeDirectory(context.settings);
  const exists = (where: PlannerSettings) => context.xml.existingVolumes.has(volumePath(promise, where) ?? "");
  return exists(settings) && !exists(context.settings) ? { ...context, settings } : context;
}

function startsOrResumes(steps: readonly Step[]): boolean {
  const last = steps.at(-1)?.kind;
  return last === "start-domain" || last === "resume-domain" || last === "wake-domain";
}

function orderedSteps(
  intent: GuestIntent,
  start: StartState,
  prepared: readonly Step[],
  power: readonly Step[],
  kept: string,
): Step[] {
  const domain = intent.promise.name;
  const deletes = intent.goal === "deleted";
  // Without peers, autostart of a guest that is promised to run is left to the operator.
  const mustNotStart = intent.hasPeers || intent.goal !== "running";
  const autostart: Step[] =
    start.autostart && !deletes && mustNotStart
      ? [
          {
            kind: "set-domain-autostart",
            domain,
            autostart: false,
            tag: "live",
            reason: "libvirt must not autostart it",
          },
        ]
      : [];
  const undefine: Step[] =
    deletes && start.power !== "absent" && !start.transient
      ? [{ kind: "undefine-domain", domain, tag: "live", reason: `it is promised to be deleted; ${kept}` }]
      : [];
  const stopsFirst = intent.goal === "down" && !start.transient;
  return stopsFirst ? [...autostart, ...power, ...prepared] : [...prepared, ...autostart, ...power, ...undefine];
}

function prepare(
  intent: GuestIntent,
  domain: ObservedDomain | undefined,
  start: StartState,
  power: readonly Step[],
  context: GuestContext,
): Preparation {
  const wrongName = nameFailure(intent.promise.name);
  if (wrongName !== undefined) return { steps: [], pending: [], warnings: [], failure: wrongName };
  if (domain?.state === "unknown") return { steps: [], pending: [], warnings: [], failure: unknownFailure(domain) };
  if (isCloudType(intent.promise.type)) return instanceWork(intent, domain, power, context.xml);
  if (domain === undefined)
    return startsGuest(power) ? newGuest(intent, context) : { steps: [], pending: [], warnings: [] };
  const foreign = identityFailure(intent, domain, context);
  if (foreign !== undefined) return { steps: [], pending: [], warnings: [], failure: foreign };
  const isActive = start.power === "running" || start.power === "paused" || start.power === "asleep";
  const staysActive = isActive && (intent.goal === "running" || intent.goal === "suspended");
  const { xml, settings, cache } = context;
  return { warnings: [], ...definitionWork(intent, domain, start, { xml, settings, cache, staysActive }) };
}

function unknownFailure(domain: ObservedDomain): PlanFailure {
  const message = `The state of ${domain.name} is unknown: ${whyUnknown(domain)}. It is left untouched until the hypervisor reports its state.`;
  return { code: "STATE_UNKNOWN", message };
}

/** Rejects names that libvirt refuses, and with which a derived path could escape its directory. */
function nameFailure(name: string): PlanFailure | undefined {
  if (name.trim() === name && name !== "" && name !== "." && name !== ".." && !/[/\n]/.test(name)) return undefined;
  return { code: "NAME_UNUSABLE", message: `${JSON.stringify(name)} is not a valid guest name.` };
}

/** A guest with the promised name but a different UUID is another guest, and is never touched. */
function identityFailure(intent: GuestIntent, domain: ObservedDomain, context: GuestContext): PlanFailure | undefined {
  const { promise } = intent;
  const spec = promise.resources.spec;
  if (spec === undefined || !spec.xml.includes("<uuid")) {
    if (promise.id === undefined || uuidOfId(promise.id) === domain.uuid) return undefined;
    const message = `The tag berth_id of ${promise.name} is not that of the hypervisor's guest of this name, whose UUID is ${domain.uuid}. Remove the tag, or undefine the existing guest.`;
    return { code: "UUID_MISMATCH", message };
  }
  const check = (): PlanFailure | undefined => {
    const wanted = specRoot(promise);
    return "code" in wanted ? wanted : uuidFailure(wanted, promise.name, domain.uuid);
  };
  if (context.cache === undefined) return check();
  return context.cache.memoize(`identity ${promise.name}`, [spec.xml, domain.uuid], check);
}

function newGuest(intent: GuestIntent, context: GuestContext): Preparation {
  const { promise } = intent;
  if (promise.resources.spec !== undefined) return specifiedGuest(intent, context);
  if (canBeBuilt(promise)) return builtGuest(intent, context);
  const message =
    promise.state === "create"
      ? `${promise.name} does not exist, and its promise does not define it. Set env_spec, or resources.`
      : `${promise.name} does not exist, and its promise has no definition. Set env_spec, or env_memory with the other resources, or environment_state "create".`;
  return { steps: [], pending: [], warnings: [], failure: { code: "NO_DEFINITION", message } };
}

function specifiedGuest(intent: GuestIntent, context: GuestContext): Preparation {
  const { promise } = intent;
  const spec = specRoot(promise);
  if ("code" in spec) return { steps: [], pending: [], warnings: [], failure: spec };
  const wanted = withStopOnError(
    withGuestIdentity(spec, promise, context.settings.identitySeed),
    context.settings.scsiReservations,
  );
  const taken = context.namesByUuid.get(normalUuid(textOf(childNamed(wanted, "uuid") ?? wanted)) ?? "");
  if (taken !== undefined) {
    const message = `The UUID of ${promise.name} is already used by ${taken}. Two guests cannot share one: if ${taken} is its old name, stop it and run \`virsh domrename ${operands(taken, promise.name)}\`.`;
    return { steps: [], pending: [], warnings: [], failure: { code: "UUID_MISMATCH", message } };
  }
  const inForce = statedText(promise);
  return {
    steps: [defineStep(promise.name, wanted)],
    pending: [],
    inForce,
    warnings: networkWarnings(wanted, context),
  };
}

function builtGuest(intent: GuestIntent, context: GuestContext): Preparation {
  const {
    promise,
    promise: { resources },
  } = intent;
  if (promise.buildProblem !== undefined) {
    const message = `${promise.name} is not built, because its tag ${promise.buildProblem}. Correct or rename that tag.`;
    return { steps: [], pending: [], warnings: [], failure: { code: "SPEC_INVALID", message } };
  }
  const capabilities = context.capabilities();
  if (capabilities === undefined) {
    const message = "The host's capabilities are not known, so no guest can be built.";
    return { steps: [], pending: [], warnings: [], failure: { code: "CAPABILITIES_UNUSABLE", message } };
  }
  const diskPath = volumePath(promise, context.settings);
  const devices = taggedDevices(promise);
  if ("code" in devices) return { steps: [], pending: [], warnings: [], failure: devices };
  const hasOwnNic = promise.interface === undefined && devices.some(({ name }) => name === "interface");
  const network = hasOwnNic ? undefined : builtNetwork(intent, context);
  const built = buildDomain({
    name: promise.name,
    id: promise.id,
    type: promise.type,
    ...(resources.cpus === undefined ? {} : { cpus: resources.cpus }),
    ...(resources.memoryKib === undefined ? {} : { memoryKib: resources.memoryKib }),
    ...(diskPath === undefined ? {} : { diskPath, diskCache: promise.diskCache }),
    ...(context.xml.existingVolumes.has(seedPath(promise, context.settings))
      ? { seedPath: seedPath(promise, context.settings) }
      : {}),
    ...(context.xml.efiImages?.has(resources.baseline ?? diskPath ?? "") === true ? { firmware: "efi" } : {}),
    ...(promise.firmware === undefined ? {} : { firmware: promise.firmware }),
    ...(network === undefined ? {} : { network }),
    ...(promise.interface === undefined ? {} : { interface: promise.interface }),
    ...(promise.login === undefined ? {} : { login: promise.login }),
    devices,
    capabilities,
    identitySeed: context.settings.identitySeed,
  });
  if (!built.ok) return { steps: [], pending: [], warnings: [], failure: { code: built.code, message: built.message } };
  const disk = missingVolume(intent, context);
  if ("code" in disk) return { steps: [], pending: [], warnings: [], failure: disk };
  const steps = [...disk, defineStep(promise.name, built.domain)];
  return {
    steps,
    pending: [],
    inForce: statedText(promise),
    warnings: [...built.warnings, ...networkWarnings(built.domain, context)],
  };
}

/** An inactive network fails the start, so `default` is implied only if it is active or promised to be. */
function builtNetwork(intent: GuestIntent, context: GuestContext): string | undefined {
  const stated = intent.promise.interface;
  if (intent.promise.type === "esx") return stated?.network ?? portGroupDefault;
  if (stated !== undefined) return stated.network ?? "default";
  return runsNetwork("default", context) ? "default" : undefined;
}

function runsNetwork(name: string, context: GuestContext): boolean {
  const promise = context.networkPromises.get(name);
  if (promise === undefined) return context.networks.get(name)?.active ?? false;
  return promise.hostHolds && (promise.state === "create" || promise.state === "running");
}

function networkWarnings(domain: XmlElement, context: GuestContext): string[] {
  const inactiveNetworks = networksOf(domain).filter((name) => !runsNetwork(name, context));
  return inactiveNetworks.map((name) => `network ${name} is not active: the guest will not start without it`);
}

function defineStep(domain: string, wanted: XmlElement): Step {
  return { kind: "define-domain", domain, xml: writeXml(wanted), tag: "live", reason: "it does not exist" };
}
