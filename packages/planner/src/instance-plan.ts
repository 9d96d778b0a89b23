/**
 * The cloud-specific part of a guest's plan: its launch request, the changes that an instance supports, and its costs.
 *
 * An instance's type can change while it is stopped. Berth changes nothing else, so other differences are reported as
 * pending. An instance is never replaced automatically, because its disk would be left behind.
 */
import { formatCount, type ObservedDomain } from "@berth/model";
import { definitionUnavailable } from "./guest-comparison.ts";
import type { GuestIntent } from "./guest-intent.ts";
import { instanceDifferences } from "./instance-differences.ts";
import {
  canStop,
  type InstanceRequest,
  instanceRequest,
  type RequestedSize,
  sizeOf,
  sizeTag,
  tagOf,
  withTags,
} from "./instance-request.ts";
import type { FetchedXml, PendingChange, PlanFailure } from "./plan-types.ts";
import { startsGuest } from "./power-steps.ts";
import { parseRequest } from "./request-check.ts";
import type { DomainStep, Step } from "./step.ts";

export interface InstanceWork {
  readonly failure?: PlanFailure;
  readonly steps: readonly Step[];
  readonly pending: readonly PendingChange[];
  readonly warnings: readonly string[];
}

const noWork: InstanceWork = { steps: [], pending: [], warnings: [] };

export function instanceWork(
  { promise, mayRun, goal }: GuestIntent,
  domain: ObservedDomain | undefined,
  power: readonly Step[],
  { domains, requests }: FetchedXml,
): InstanceWork {
  const { name } = promise;
  const fail = (failure: PlanFailure): InstanceWork => ({ ...noWork, failure });
  const refused = domains.refused?.get(name);
  if (refused !== undefined) return fail(definitionUnavailable(name, refused));
  const problem = promise.resources.spec?.problem;
  if (problem !== undefined && mayRun && goal !== "deleted") return fail({ code: "SPEC_INVALID", message: problem });
  if (domain !== undefined) return mayRun && goal !== "deleted" ? changes(promise, domain, domains.inactive) : noWork;
  if (!startsGuest(power)) return noWork;
  const read = requests?.get(name);
  if (read === undefined) {
    const message = `${name} does not exist, and its promise does not define it. Set env_baseline to the id of an image, or set env_spec.`;
    return fail({ code: "NO_DEFINITION", message });
  }
  if ("refused" in read) return fail({ code: "SPEC_INVALID", message: read.refused });
  const reason = `it does not exist: ${instanceText(requestIn(read.xml))}`;
  return { ...noWork, steps: [{ kind: "define-domain", domain: name, xml: read.xml, tag: "live", reason }] };
}

function requestIn(text: string | undefined): InstanceRequest {
  const parsed = parseRequest(text ?? "{}");
  return "request" in parsed ? parsed.request : {};
}

function instanceText(request: InstanceRequest): string {
  const { InstanceType: type, ImageId: image, LaunchTemplate: template, SubnetId: subnet } = request;
  const size = sizeOf(request);
  return [
    type === undefined ? "an instance" : `an instance of type ${type}`,
    size === undefined ? "" : ` for ${sizeText(size)}`,
    image === undefined ? (template === undefined ? "" : " from a launch template") : ` from ${image}`,
    subnet === undefined ? "" : ` in ${subnet}`,
  ].join("");
}

function sizeText({ cpus, memoryKib }: RequestedSize): string {
  return `${formatCount(cpus, "CPU")} and ${Math.ceil(memoryKib / 1024)} MiB`;
}

function changes(
  promise: GuestIntent["promise"],
  { state }: ObservedDomain,
  inactive: ReadonlyMap<string, string>,
): InstanceWork {
  const wanted = instanceRequest(promise);
  const text = inactive.get(promise.name);
  if (wanted === undefined || text === undefined) return noWork;
  const now = requestIn(text);
  const pending = instanceDifferences(wanted, now);
  const resize = typeChange(wanted, now);
  if (resize === undefined) return { ...noWork, pending };
  if (state !== "shutoff") {
    const why = "the type of an instance changes only while it is stopped";
    return { ...noWork, pending: [...pending, { what: resize.what, why, tag: "next boot" }] };
  }
  const xml = JSON.stringify(resize.request);
  const step: Step = { kind: "define-domain", domain: promise.name, xml, tag: "next boot", reason: resize.what };
  return { ...noWork, pending, steps: [step] };
}

function typeChange(wanted: InstanceRequest, now: InstanceRequest) {
  const [type, had] = [wanted.InstanceType, now.InstanceType];
  if (type !== undefined && had !== undefined) {
    return type === had ? undefined : { what: `type: ${type} wanted, ${had} now`, request: { InstanceType: type } };
  }
  const [size, before] = [tagOf(wanted, sizeTag), tagOf(now, sizeTag)];
  if (size === undefined || size === before) return undefined;
  const [want, have] = [sizeOf(wanted), sizeOf(now)].map((each) =>
    each === undefined ? "not recorded" : sizeText(each),
  );
  return { what: `size: ${want} wanted, ${have} now`, request: withTags({}, [{ Key: sizeTag, Value: size }]) };
}

/** Adds the consequences for an instance to the steps' reasons: costs, and loss of memory. */
export function withCosts(steps: readonly DomainStep[], text: string | undefined): DomainStep[] {
  const options = requestIn(text).HibernationOptions as { readonly Configured?: boolean } | undefined;
  return steps.map((step) => {
    if (step.kind === "start-domain" || step.kind === "resume-domain") {
      return {
        ...step,
        reason: `${step.reason}; it costs money while it runs, and its volumes until they are deleted`,
      };
    }
    if (step.kind !== "suspend-domain") return step;
    const how = options?.Configured === true ? "it hibernates" : "stopped, not hibernated: its memory is lost";
    return { ...step, reason: `${step.reason}; ${how}`, tag: options?.Configured === true ? "live" : "restart" };
  });
}

export function stopsBeforeTermination(text: string | undefined): boolean {
  return canStop(requestIn(text));
}

/** Describes the resources that outlive an instance and cost money until an operator deletes them. */
export function describeRemainingCosts(text: string | undefined): string {
  const { BlockDeviceMappings: disks = [], ElasticIps: addresses = [] } = requestIn(text) as {
    readonly BlockDeviceMappings?: readonly { readonly Ebs?: { readonly VolumeId?: string } }[];
    readonly ElasticIps?: readonly string[];
  };
  const remaining = [...disks.flatMap(({ Ebs }) => Ebs?.VolumeId ?? []), ...addresses];
  return remaining.length === 0
    ? "its volumes stay and cost money"
    : `${remaining.join(", ")} stay, and cost money until you delete them`;
}
