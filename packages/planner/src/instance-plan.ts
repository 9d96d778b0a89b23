/**
 * The part of a guest's plan that is about its instance in a cloud: what it is made of, what of a changed promise it can take, and what it costs.
 *
 * An instance takes another type while it is stopped. Everything else it has for life, so a promise that says something else is told and waits:
 * no instance is ever replaced by itself, for its disk would be left behind.
 */
import type { ObservedDomain } from "@berth/model";
import { notTold } from "./guest-comparison.ts";
import type { GuestIntent } from "./guest-intent.ts";
import { instanceDifferences } from "./instance-differences.ts";
import {
  type AskedSize,
  canStop,
  type InstanceRequest,
  instanceRequest,
  sizeOf,
  sizeTag,
  tagOf,
  withTags,
} from "./instance-request.ts";
import type { FetchedXml, PendingChange, PlanFailure } from "./plan-types.ts";
import { startsGuest } from "./power-steps.ts";
import { parseRequest } from "./request-check.ts";
import type { DomainStep, Step } from "./step.ts";

/** What a plan needs beside the power steps. */
export interface InstanceWork {
  readonly failure?: PlanFailure;
  readonly steps: readonly Step[];
  readonly pending: readonly PendingChange[];
  readonly warnings: readonly string[];
}

const nothing: InstanceWork = { steps: [], pending: [], warnings: [] };

/** Steps towards what policy says of an instance, whether it is there or not. */
export function instanceWork(
  { promise, mayRun, goal }: GuestIntent,
  domain: ObservedDomain | undefined,
  power: readonly Step[],
  { domains, requests }: FetchedXml,
): InstanceWork {
  const { name } = promise;
  const fail = (failure: PlanFailure): InstanceWork => ({ ...nothing, failure });
  const refused = domains.refused?.get(name);
  if (refused !== undefined) return fail(notTold(name, refused));
  const problem = promise.resources.spec?.problem;
  if (problem !== undefined && mayRun && goal !== "deleted") return fail({ code: "SPEC_INVALID", message: problem });
  if (domain !== undefined) return mayRun && goal !== "deleted" ? changes(promise, domain, domains.inactive) : nothing;
  if (!startsGuest(power)) return nothing;
  const read = requests?.get(name);
  if (read === undefined) {
    const message = `${name} does not exist, and its promise does not define it. Set env_baseline to the id of an image, or set env_spec.`;
    return fail({ code: "NO_DEFINITION", message });
  }
  if ("refused" in read) return fail({ code: "SPEC_INVALID", message: read.refused });
  const reason = `it does not exist: ${instanceText(requestIn(read.xml))}`;
  return { ...nothing, steps: [{ kind: "define-domain", domain: name, xml: read.xml, tag: "live", reason }] };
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

/** `2 processors and 2048 MiB`. */
function sizeText({ cpus, memoryKib }: AskedSize): string {
  return `${cpus} ${cpus === 1 ? "CPU" : "CPUs"} and ${Math.ceil(memoryKib / 1024)} MiB`;
}

function changes(
  promise: GuestIntent["promise"],
  { state }: ObservedDomain,
  inactive: ReadonlyMap<string, string>,
): InstanceWork {
  const wanted = instanceRequest(promise);
  const text = inactive.get(promise.name);
  if (wanted === undefined || text === undefined) return nothing;
  const now = requestIn(text);
  const pending = instanceDifferences(wanted, now);
  const resize = typeChange(wanted, now);
  if (resize === undefined) return { ...nothing, pending };
  if (state !== "shutoff") {
    const why = "the type of an instance changes only while it is stopped";
    return { ...nothing, pending: [...pending, { what: resize.what, why, tag: "next boot" }] };
  }
  const xml = JSON.stringify(resize.request);
  const step: Step = { kind: "define-domain", domain: promise.name, xml, tag: "next boot", reason: resize.what };
  return { ...nothing, pending, steps: [step] };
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

/** The steps with what they mean for an instance: money, and memory that is lost. */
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

/** Whether a deletion stops the instance before it terminates it. */
export function stopsBeforeTermination(text: string | undefined): boolean {
  return canStop(requestIn(text));
}

/** What outlives an instance, and is paid for until a person deletes it. */
export function whatCosts(text: string | undefined): string {
  const { BlockDeviceMappings: disks = [], ElasticIps: addresses = [] } = requestIn(text) as {
    readonly BlockDeviceMappings?: readonly { readonly Ebs?: { readonly VolumeId?: string } }[];
    readonly ElasticIps?: readonly string[];
  };
  const left = [...disks.flatMap(({ Ebs }) => Ebs?.VolumeId ?? []), ...addresses];
  return left.length === 0
    ? "its volumes stay and cost money"
    : `${left.join(", ")} stay, and cost money until you delete them`;
}
