import {
  type EnvironmentInterface,
  type EnvironmentPromise,
  type EnvironmentState,
  type GuestType,
  guestAttribute,
  isGuestType,
  isNetworkType,
  minutesMax,
  type PromiseAction,
} from "@berth/model";
import { agentControlText, isDryRun } from "../evaluate/agent-control.ts";
import { classHolds } from "../evaluate/class-holds.ts";
import type { PromiseIteration } from "../evaluate/run-promise.ts";
import { hasReference } from "../evaluate/text-template.ts";
import { parseInteger } from "../functions/number-text.ts";
import { canonify } from "../hard-classes/canonify.ts";
import { hostNames } from "../hard-classes/hard-classes.ts";
import { hostByName } from "./attribute-problem.ts";
import { readBuildTags } from "./build-tags.ts";
import { contradictionOf, environmentKey } from "./contradiction.ts";
import { AttributeReader, type PositionedText } from "./environment-attributes.ts";
import { suspendedNetwork } from "./guest-combinations.ts";
import { checkHostClass } from "./host-class-warnings.ts";
import { classOfHostName } from "./host-name.ts";
import { readPlacement } from "./meta-tags.ts";
import { readResources } from "./read-resources.ts";
import { statedFields } from "./stated-fields.ts";

export interface EnvironmentSink {
  readonly environments: Map<string, EnvironmentPromise>;
  readonly environmentHandles: Set<string>;
  /** Handles of the executed promises of other types. */
  readonly handles: Set<string>;
}

/** @param scope the qualified bundle, such as `default:main` */
export function runEnvironment(iteration: PromiseIteration, scope: string, sink: EnvironmentSink): void {
  const reader = new AttributeReader(iteration);
  const promise = readPromise(iteration, scope, reader, sink);
  if (promise === undefined || reader.failed) return;
  if (promise.handle !== undefined) sink.environmentHandles.add(promise.handle);
  addPromise(promise, reader, sink);
}

function readPromise(
  iteration: PromiseIteration,
  scope: string,
  reader: AttributeReader,
  sink: EnvironmentSink,
): EnvironmentPromise | undefined {
  checkName(iteration, reader);
  const host = readHost(iteration, reader);
  const state = (reader.text("promise", "environment_state")?.text ?? "create") as EnvironmentState;
  const type = reader.text("promise", "environment_type")?.text ?? "test";
  const resources = readResources(reader, iteration.context.state.world, type);
  const comment = optionalText(reader, "comment");
  const handle = optionalText(reader, "handle");
  if (host === undefined) return undefined;
  const shared = {
    name: iteration.promiser,
    state,
    hostClass: host.hostClass,
    hostHolds: host.hostHolds,
    resources,
    action: readAction(reader, iteration),
    classes: readClasses(reader),
    meta: reader.items("promise", "meta"),
    dependsOn: reader.items("promise", "depends_on").filter((each) => !sink.handles.has(each)),
    bundle: scope.replace(/^default:/, ""),
    position: iteration.promise.position,
    ...(comment !== undefined && { comment }),
    ...(handle !== undefined && { handle }),
  };
  if (isNetworkType(type)) {
    checkNetwork(iteration, type, state, reader);
    return { kind: "network", type, ...shared };
  }
  if (!isGuestType(type)) return undefined;
  const environmentInterface = readInterface(reader);
  warnOfUnsupportedAttributes(type, state, reader);
  const tags = {
    ...readPlacement(iteration, shared.meta),
    ...readBuildTags(iteration, reader, { type, resources, meta: shared.meta }),
  };
  const guest = Object.assign(shared, { kind: "guest" as const, type }, tags);
  return environmentInterface === undefined ? guest : { ...guest, interface: environmentInterface };
}

/** libvirt rejects slashes and uses the name as a file name. Control characters and outer spaces are never intended. */
function checkName(iteration: PromiseIteration, reader: AttributeReader): void {
  const { promiser, promise } = iteration;
  if (hasReference(promiser)) {
    reader.fail(
      "POLICY_UNRESOLVED_VARIABLE",
      promise.position,
      `the guest's name contains an unknown variable: ${promiser}`,
    );
  } else if (promiser.trim() === "") {
    reader.fail("POLICY_EMPTY_PROMISER", promise.position, "a guest needs a name");
  } else if (/[/\p{Cc}]|^\.\.?$/u.test(promiser)) {
    reader.fail(
      "GUEST_INVALID_NAME",
      promise.position,
      `${JSON.stringify(promiser)} cannot be a guest's name: no slash, no line break, not "." or ".."`,
    );
  } else if (promiser !== promiser.trim()) {
    reader.fail(
      "GUEST_INVALID_NAME",
      promise.position,
      `${JSON.stringify(promiser)} cannot be a guest's name: it begins or ends with whitespace`,
    );
  }
}

function readHost(iteration: PromiseIteration, reader: AttributeReader) {
  const { context } = iteration;
  if (!iteration.attributes.has("environment_host")) {
    const message = `${JSON.stringify(iteration.promiser)} does not say where it is to run: environment_host is missing`;
    reader.fail("GUEST_HOST_MISSING", iteration.promise.position, message);
    return undefined;
  }
  const read = reader.text("promise", "environment_host");
  if (read === undefined) return undefined;
  const named = classOfHostName(read.text, hostNames(context.state.facts).domain);
  if (named !== undefined && classOfHostName(read.text) === undefined) warnOfHostName(reader, read, named);
  const hostClass = named ?? read.text;
  const parsed = context.state.expression(hostClass);
  if (!parsed.ok) return undefined;
  checkHostClass(parsed.expression, read.position, context.state);
  const hostHolds = classHolds(hostClass, context, read.position);
  return { hostClass, hostHolds };
}

function warnOfHostName(reader: AttributeReader, { text, position }: PositionedText, named: string): void {
  const row = guestAttribute("promise", "environment_host");
  const problem = row === undefined ? undefined : hostByName(row, text, named);
  if (problem !== undefined) reader.fail(problem.code, position, problem.message, problem);
}

function optionalText(reader: AttributeReader, name: string): string | undefined {
  return reader.text("promise", name)?.text;
}

function readAction(reader: AttributeReader, iteration: PromiseIteration): PromiseAction {
  const policy = reader.text("action", "action_policy")?.text;
  const otherwise = isDryRun(iteration.context.state) ? "warn" : "fix";
  return {
    policy: policy === "warn" || policy === "nop" ? policy : otherwise,
    ifElapsedMinutes: minutes(reader, iteration, "ifelapsed", 0),
    expireAfterMinutes: minutes(reader, iteration, "expireafter", 1),
  };
}

function minutes(reader: AttributeReader, iteration: PromiseIteration, name: string, otherwise: number): number {
  const text = reader.text("action", name)?.text ?? agentControlText(name, iteration.context.state);
  const number = text === undefined ? undefined : parseInteger(text)?.value;
  return number === undefined ? otherwise : Math.min(number, minutesMax);
}

const outcomeLists = [
  "promise_kept",
  "promise_repaired",
  "repair_failed",
  "repair_denied",
  "repair_timeout",
  "cancel_kept",
  "cancel_repaired",
  "cancel_notkept",
] as const;

const noClasses = {};

function readClasses(reader: AttributeReader): Readonly<Record<string, readonly string[]>> {
  if (reader.body("classes") === undefined) return noClasses;
  const lists = outcomeLists.map((name) => [name, reader.items("classes", name).map(canonify)] as const);
  return Object.fromEntries(lists.filter(([, names]) => names.length > 0));
}

function readInterface(reader: AttributeReader): EnvironmentInterface | undefined {
  if (reader.body("environment_interface") === undefined) return undefined;
  return statedFields<EnvironmentInterface>({
    addresses: reader.items("environment_interface", "env_addresses"),
    name: reader.text("environment_interface", "env_name")?.text,
    network: reader.text("environment_interface", "env_network")?.text,
  });
}

function checkNetwork(
  iteration: PromiseIteration,
  type: string,
  state: EnvironmentState,
  reader: AttributeReader,
): void {
  const suspended = suspendedNetwork(type, state);
  if (suspended !== undefined) {
    const position = iteration.attributes.get("environment_state")?.value.position ?? iteration.promise.position;
    reader.fail(suspended.code, position, suspended.message, suspended.extras);
  }
  for (const name of ["env_cpus", "env_memory", "env_disk", "env_baseline"]) {
    const found = reader.raw("environment_resources", name);
    if (found === undefined) continue;
    const message = `${name} does not apply to a network and is ignored`;
    reader.fail("GUEST_IGNORED_ATTRIBUTE", found.attribute.position, message, { severity: "warning" });
  }
}

function addPromise(promise: EnvironmentPromise, reader: AttributeReader, sink: EnvironmentSink): void {
  const key = environmentKey(promise);
  const earlier = sink.environments.get(key);
  if (earlier === undefined) {
    warnOfLookalike(promise, reader, sink);
    sink.environments.set(key, promise);
    return;
  }
  const finding = contradictionOf(earlier, promise);
  if (finding !== undefined) reader.fail(finding.code, finding.position, finding.message, finding);
}

/** Promises with non-ASCII names, keyed by their NFKC form. */
const byNormalizedName = new WeakMap<EnvironmentSink["environments"], Map<string, EnvironmentPromise>>();

/** Names with `ä` as one or as two code points look the same, but libvirt treats them as two guests. */
function warnOfLookalike(
  promise: EnvironmentPromise,
  reader: AttributeReader,
  { environments }: EnvironmentSink,
): void {
  if (!/[^ -~]/.test(promise.name)) return;
  const known = byNormalizedName.get(environments) ?? new Map<string, EnvironmentPromise>();
  byNormalizedName.set(environments, known);
  const normalizedName = promise.name.normalize("NFKC");
  const other = known.get(normalizedName);
  known.set(normalizedName, promise);
  if (other === undefined || other.name === promise.name) return;
  const message = `${promise.name} looks like another guest's name and is not the same: they differ in Unicode normalization`;
  const related = [{ position: other.position, message: "the similar name" }];
  reader.fail("GUEST_NAMES_ALIKE", promise.position, message, { severity: "warning", related });
}

/** These are only warnings: the rest of the promise still applies. docs/policy.md has the table for all types. */
function warnOfUnsupportedAttributes(type: GuestType, state: EnvironmentState, reader: AttributeReader): void {
  const warn = (place: "environment_resources" | "environment_interface", name: string, why: string) => {
    const position = reader.raw(place, name)?.attribute.value.position;
    if (position !== undefined) reader.fail("GUEST_ATTRIBUTE_LACKING", position, why, { severity: "warning" });
  };
  if (type === "esx") {
    for (const name of ["env_addresses", "env_name"])
      warn("environment_interface", name, `${name} has no effect for type esx: configure it inside the guest`);
  }
  if ((type !== "zone" && type !== "vbox") || state !== "create") return;
  const isSpecified = ["env_spec", "env_spec_file"].some((name) => reader.raw("environment_resources", name));
  if (isSpecified) return;
  const why = `cannot create a ${type === "zone" ? "container" : "VirtualBox guest"}: a new one needs env_spec`;
  for (const name of ["env_network", "env_addresses"]) warn("environment_interface", name, `${name} ${why}`);
  for (const name of ["env_cpus", "env_memory", "env_disk", "env_baseline"])
    warn("environment_resources", name, `${name} ${why}`);
}
