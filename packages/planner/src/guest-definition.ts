/**
 * Plans the steps that make a guest's definition and disk match policy, and the changes that stay pending.
 *
 * The persistent definition is changed immediately in any guest state, since it applies only at the next start. Each
 * change is also attempted live on a running guest. Changes that fail live stay pending; no guest is restarted for
 * them.
 */

import type { ComparisonCache } from "@berth/domain-xml";
import type { ObservedDomain } from "@berth/model";
import { guestWord } from "@berth/model";
import type { AppliedDefinition } from "./applied-definition.ts";
import { describeDifference } from "./difference-text.ts";
import {
  compareGuest,
  definitionUnavailable,
  type GuestComparison,
  type GuestDefinitions,
  statedText,
} from "./guest-comparison.ts";
import { comparesDefinition, type GuestIntent, volumePath } from "./guest-intent.ts";
import { type RunningWork, runningWork } from "./guest-running.ts";
import type { FetchedXml, PendingChange, PlanFailure, PlannerSettings, PolicyDrift } from "./plan-types.ts";
import type { StartState } from "./start-state.ts";
import type { Step, VolumeStep } from "./step.ts";

export interface DefinitionWork {
  readonly failure?: PlanFailure;
  readonly steps: readonly Step[];
  readonly pending: readonly PendingChange[];
  readonly warnings?: readonly string[];
  readonly drift?: readonly PolicyDrift[];
  /** The policy's definition that is in effect once the steps are done. */
  readonly inForce?: string;
}

export interface DefinitionContext {
  readonly xml: FetchedXml;
  readonly settings: PlannerSettings;
  readonly cache: ComparisonCache | undefined;
  /** Whether the guest's current run continues. Only then are live changes planned. */
  readonly staysActive: boolean;
}

type Compared = Extract<GuestComparison, { ok: true }>;

const noWork: DefinitionWork = { steps: [], pending: [] };

export function definitionWork(
  intent: GuestIntent,
  domain: ObservedDomain,
  start: StartState,
  context: DefinitionContext,
): DefinitionWork {
  const name = intent.promise.name;
  const texts = definitionsOf(name, context.xml);
  const refused = context.xml.domains.refused?.get(name);
  const compares = comparesDefinition(intent);
  if (refused !== undefined && (compares || start.transient))
    return { ...noWork, failure: definitionUnavailable(name, refused) };
  if (!compares) return start.transient ? persistTransient(intent, texts) : noWork;
  const volume = volumePath(intent.promise, context.settings);
  const compared = compareGuest(intent.promise, domain, texts, volume, context.cache);
  if (!compared.ok) return { ...noWork, failure: compared.failure };
  const disk = compared.usesVolume ? missingVolume(intent, context) : [];
  if ("code" in disk) return { ...noWork, failure: disk };
  const definition = definitionSteps(intent, start, texts, compared);
  const inForce = statedText(intent.promise);
  const size = compared.usesVolume ? diskSize(intent, context) : { steps: [], warnings: [] };
  const before = [...disk, ...size.steps, ...definition];
  const warnings = [...size.warnings, ...(isNotNormalized(intent, texts, compared) ? [notNormalizedWarning] : [])];
  // Recording a definition whose revert was withheld would make its drift the new baseline.
  const isDrifting = texts.revertObstacle !== undefined && texts.applied?.stated === inForce;
  const common = {
    warnings,
    ...(!isDrifting && { inForce }),
    ...(compared.drift.length > 0 && { drift: compared.drift }),
  };
  if (!context.staysActive) return { steps: before, pending: savedPending(start, compared), ...common };
  const running = planLiveChanges(name, inForce, domain, texts, compared, context.cache);
  return { steps: [...before, ...running.steps], pending: running.pending, ...common };
}

const notNormalizedWarning =
  "the policy has not been applied here yet, and a dry run does not ask the hypervisor to normalize it: some of these differences may not be real";

/** Normalization omits defaults and unknown elements, so without it, as in a dry run, differences may be spurious. */
function isNotNormalized(
  { promise }: GuestIntent,
  { applied, reading }: GuestDefinitions,
  { mergedXml }: Compared,
): boolean {
  return promise.resources.spec !== undefined && applied === undefined && reading === undefined && mergedXml !== "";
}

/** Plans the growth of a disk. A disk is never shrunk, because data beyond the new size would be lost. */
function diskSize(intent: GuestIntent, { xml, settings, staysActive }: DefinitionContext) {
  const { name, resources } = intent.promise;
  const path = volumePath(intent.promise, settings);
  const now = path === undefined ? undefined : xml.volumeBytes?.get(path);
  const capacityBytes = (resources.diskMb ?? 0) * mebibyte;
  if (path === undefined || now === undefined || capacityBytes === 0 || capacityBytes === now) {
    return { steps: [], warnings: [] };
  }
  const what = `env_disk: ${resources.diskMb} MiB wanted, ${now / mebibyte} MiB now`;
  if (capacityBytes < now) {
    const warning = `${what}: ${path} is not shrunk, because data beyond the new size would be lost`;
    return { steps: [], warnings: [warning] };
  }
  const step: Step = {
    kind: "grow-volume",
    domain: name,
    path,
    capacityBytes,
    live: staysActive,
    tag: "live",
    reason: what,
  };
  return { steps: [step], warnings: [] };
}

const mebibyte = 1024 ** 2;

function definitionsOf(name: string, { domains, definitions, revertObstacles }: FetchedXml): GuestDefinitions {
  return {
    inactive: domains.inactive.get(name),
    active: domains.active.get(name),
    redacted: domains.redacted?.has(name) === true,
    applied: definitions?.domains.applied.get(name),
    reading: definitions?.domains.readings.get(name),
    revertObstacle: revertObstacles?.get(name),
  };
}

/**
 * Returns the last definition for which live changes have been attempted. That is the previously applied one if a
 * convergence run was interrupted between defining the guest and its live changes.
 */
export function lastSettled(stated: string, inactive: string, merged: string, applied?: AppliedDefinition): string {
  const wasInterrupted = applied !== undefined && applied.stated !== stated && merged === "";
  return wasInterrupted ? applied.applied : inactive;
}

function planLiveChanges(
  name: string,
  stated: string,
  { run = -1 }: ObservedDomain,
  { applied, inactive = "", active }: GuestDefinitions,
  { mergedXml }: Compared,
  cache: ComparisonCache | undefined,
): RunningWork {
  const earlier: AppliedDefinition["running"] = applied?.running?.run === run ? applied.running : undefined;
  const last = lastSettled(stated, inactive, mergedXml, applied);
  const from = earlier?.definition ?? last;
  const to = mergedXml === "" ? inactive : mergedXml;
  if (active === undefined || (from === to && last === to)) return { steps: [], pending: [] };
  const tried = earlier?.tried ?? {};
  const compute = () => runningWork({ domain: name, from, last, to, active, tried });
  return cache?.memoize(`running ${name}`, [from, last, to, active, JSON.stringify(tried)], compute) ?? compute();
}

/** Makes a transient guest persistent, because its only definition would disappear when it stops. */
function persistTransient(intent: GuestIntent, texts: GuestDefinitions): DefinitionWork {
  const { name } = intent.promise;
  if (intent.goal === "deleted") return noWork;
  if (texts.inactive === undefined) {
    const message = `The definition of ${name} could not be fetched: it changed during the read.`;
    return { ...noWork, failure: { code: "XML_NOT_FETCHED", message } };
  }
  return { steps: [defineTransient(name, texts.inactive)], pending: [] };
}

function defineTransient(domain: string, xml: string): Step {
  return { kind: "define-domain", domain, xml, tag: "live", reason: "it is transient and would vanish when it stops" };
}

function definitionSteps(intent: GuestIntent, start: StartState, texts: GuestDefinitions, compared: Compared): Step[] {
  const { name } = intent.promise;
  if (compared.mergedXml === "") return start.transient ? [defineTransient(name, texts.inactive ?? "")] : [];
  const reason = compared.differences.map(describeDifference).join("; ");
  const { mergedXml: xml, otherwiseXml: otherwise } = compared;
  const wanted = { xml, ...(otherwise === undefined ? {} : { otherwise }) };
  const reverts = compared.reverts && { reverts: compared.reverts.map(describeDifference) };
  return [{ kind: "define-domain", domain: name, ...wanted, ...reverts, tag: "next boot", reason }];
}

/**
 * Plans the creation of the missing disk of a guest that is built from resources. Fails if the guest may have run
 * before: its disk is then on unmounted storage or on another host, and a new disk would hide that the data is missing.
 */
export function missingVolume(
  intent: GuestIntent,
  context: Pick<DefinitionContext, "xml" | "settings">,
): readonly VolumeStep[] | PlanFailure {
  const path = volumePath(intent.promise, context.settings);
  if (path === undefined || context.xml.existingVolumes.has(path)) return [];
  const { diskMb, baseline } = intent.promise.resources;
  if (intent.mayHaveRun) {
    const { name } = intent.promise;
    const message = `${path} is missing, and ${name} may have used it before, so no empty disk is created. Mount the shared storage, or give the guest a new disk with \`berth accept-data ${guestWord(name)}\` or meta data=disposable.`;
    return { code: "DISK_MISSING", message };
  }
  const format = baseline === undefined ? undefined : baselineFormat(baseline);
  return [
    {
      kind: "create-volume",
      domain: intent.promise.name,
      path,
      ...(diskMb === undefined ? {} : { capacityBytes: diskMb * 1024 * 1024 }),
      ...(baseline === undefined ? {} : { backing: { path: baseline, ...(format === undefined ? {} : { format }) } }),
      tag: "live",
      reason: "its disk does not exist",
    },
  ];
}

export function baselineFormat(baseline: string): string | undefined {
  return imageFormats[baseline.slice(baseline.lastIndexOf("."))];
}

/** Image formats by file extension. `.img` is omitted because it may be any format. */
const imageFormats: Readonly<Record<string, string>> = {
  ".qcow2": "qcow2",
  ".raw": "raw",
  ".vmdk": "vmdk",
  ".vdi": "vdi",
};

/** A guest that resumes from a managed save image keeps the hardware that it was saved with. */
function savedPending(start: StartState, compared: Compared): PendingChange[] {
  if (!start.managedSave) return [];
  return compared.differences.map((difference) => ({
    what: describeDifference(difference),
    why: "its memory was saved with its previous hardware",
    tag: "next boot",
  }));
}
