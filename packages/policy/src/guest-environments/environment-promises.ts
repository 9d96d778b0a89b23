import {
  type EnvironmentInterface,
  type EnvironmentPromise,
  type EnvironmentState,
  guestAttribute,
  isGuestType,
  isNetworkType,
  minutesMax,
  type PromiseAction,
} from "@berth/model";
import { agentControlText, isDryRun } from "../evaluate/agent-control.ts";
import { classHolds } from "../evaluate/class-holds.ts";
import type { PromiseRound } from "../evaluate/run-promise.ts";
import { hasReference } from "../evaluate/text-template.ts";
import { parseInteger } from "../functions/number-text.ts";
import { canonify } from "../hard-classes/canonify.ts";
import { hostNames } from "../hard-classes/hard-classes.ts";
import { hostByName } from "./attribute-problem.ts";
import { readLogin } from "./cloud-login.ts";
import { contradictionOf, environmentKey } from "./contradiction.ts";
import { AttributeReader, type PlacedText } from "./environment-attributes.ts";
import { suspendedNetwork } from "./guest-combinations.ts";
import { checkHostClass } from "./host-class-warnings.ts";
import { classOfHostName } from "./host-name.ts";
import { warnOfLacks } from "./lacking-attributes.ts";
import { readPlacement } from "./meta-tags.ts";
import { readResources } from "./read-resources.ts";
import { statedFields } from "./stated-fields.ts";

/** Turns rounds of `guest_environments` promises into what the agent keeps: one guest or network each, checked. */

/** Where evaluated guests and networks go. */
export interface EnvironmentSink {
  readonly environments: Map<string, EnvironmentPromise>;
  /** Handles of guests and networks. */
  readonly environmentHandles: Set<string>;
  /** Handles of promises of other types that were carried out. */
  readonly handles: Set<string>;
}

/** @param scope the qualified bundle, `default:main` */
export function runEnvironment(round: PromiseRound, scope: string, sink: EnvironmentSink): void {
  const reader = new AttributeReader(round);
  const promise = readPromise(round, scope, reader, sink);
  if (promise === undefined || reader.failed) return;
  if (promise.handle !== undefined) sink.environmentHandles.add(promise.handle);
  addPromise(promise, reader, sink);
}

function readPromise(
  round: PromiseRound,
  scope: string,
  reader: AttributeReader,
  sink: EnvironmentSink,
): EnvironmentPromise | undefined {
  checkName(round, reader);
  const host = readHost(round, reader);
  const state = (reader.text("promise", "environment_state")?.text ?? "create") as EnvironmentState;
  const type = reader.text("promise", "environment_type")?.text ?? "test";
  const resources = readResources(reader, round.context.state.world, type);
  const comment = optionalText(reader, "comment");
  const handle = optionalText(reader, "handle");
  if (host === undefined) return undefined;
  const shared = {
    name: round.promiser,
    state,
    hostClass: host.hostClass,
    hostHolds: host.hostHolds,
    resources,
    action: readAction(reader, round),
    classes: readClasses(reader),
    meta: reader.items("promise", "meta"),
    dependsOn: reader.items("promise", "depends_on").filter((each) => !sink.handles.has(each)),
    bundle: scope.replace(/^default:/, ""),
    position: round.promise.position,
    ...(comment !== undefined && { comment }),
    ...(handle !== undefined && { handle }),
  };
  if (isNetworkType(type)) {
    checkNetwork(round, type, state, reader);
    return { kind: "network", type, ...shared };
  }
  if (!isGuestType(type)) return undefined;
  const environmentInterface = readInterface(reader);
  warnOfLacks(type, state, reader);
  const tags = {
    ...readPlacement(round, shared.meta),
    ...readLogin(round, reader, { type, resources, meta: shared.meta }),
  };
  const guest = Object.assign(shared, { kind: "guest" as const, type }, tags);
  return environmentInterface === undefined ? guest : { ...guest, interface: environmentInterface };
}

/**
 * libvirt takes no name with a slash, and a control character or a blank at an end is never intended. "." and ".."
 * are no file names, and libvirt keeps files of each guest under its name.
 */
function checkName(round: PromiseRound, reader: AttributeReader): void {
  const { promiser, promise } = round;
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

function readHost(round: PromiseRound, reader: AttributeReader) {
  const { context } = round;
  if (!round.attributes.has("environment_host")) {
    const message = `${JSON.stringify(round.promiser)} does not say where it is to run: environment_host is missing`;
    reader.fail("GUEST_HOST_MISSING", round.promise.position, message);
    return undefined;
  }
  const read = reader.text("promise", "environment_host");
  if (read === undefined) return undefined;
  const named = classOfHostName(read.text, hostNames(context.state.facts).domain);
  if (named !== undefined && classOfHostName(read.text) === undefined) tellHostByName(reader, read, named);
  const hostClass = named ?? read.text;
  const parsed = context.state.expression(hostClass);
  if (!parsed.ok) return undefined;
  checkHostClass(parsed.expression, read.position, context.state);
  const hostHolds = classHolds(hostClass, context, read.position);
  return { hostClass, hostHolds };
}

/** Told here only where it takes the host's own domain to see it. */
function tellHostByName(reader: AttributeReader, { text, position }: PlacedText, named: string): void {
  const row = guestAttribute("promise", "environment_host");
  const problem = row === undefined ? undefined : hostByName(row, text, named);
  if (problem !== undefined) reader.fail(problem.code, position, problem.message, problem);
}

function optionalText(reader: AttributeReader, name: string): string | undefined {
  return reader.text("promise", name)?.text;
}

function readAction(reader: AttributeReader, round: PromiseRound): PromiseAction {
  const policy = reader.text("action", "action_policy")?.text;
  const otherwise = isDryRun(round.context.state) ? "warn" : "fix";
  return {
    policy: policy === "warn" || policy === "nop" ? policy : otherwise,
    ifElapsedMinutes: minutes(reader, round, "ifelapsed", 0),
    expireAfterMinutes: minutes(reader, round, "expireafter", 1),
  };
}

/** The promise's own action first, then `body agent control`, then ours. */
function minutes(reader: AttributeReader, round: PromiseRound, name: string, otherwise: number): number {
  const text = reader.text("action", name)?.text ?? agentControlText(name, round.context.state);
  const number = text === undefined ? undefined : parseInteger(text)?.value;
  // `inf` is as long as any number.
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

/** A network runs or not: there is nothing to suspend, and it has no processors. */
function checkNetwork(round: PromiseRound, type: string, state: EnvironmentState, reader: AttributeReader): void {
  const suspended = suspendedNetwork(type, state);
  if (suspended !== undefined) {
    const position = round.attributes.get("environment_state")?.value.position ?? round.promise.position;
    reader.fail(suspended.code, position, suspended.message, suspended.extras);
  }
  for (const name of ["env_cpus", "env_memory", "env_disk", "env_baseline"]) {
    const found = reader.raw("environment_resources", name);
    if (found === undefined) continue;
    const message = `${name} does not apply to a network and is ignored`;
    reader.fail("GUEST_IGNORED_ATTRIBUTE", found.attribute.position, message, { severity: "warning" });
  }
}

/** One promise for each guest. The same promise twice is one; two that differ would undo each other for ever. */
function addPromise(promise: EnvironmentPromise, reader: AttributeReader, sink: EnvironmentSink): void {
  const key = environmentKey(promise);
  const earlier = sink.environments.get(key);
  if (earlier === undefined) {
    warnOfTwin(promise, reader, sink);
    sink.environments.set(key, promise);
    return;
  }
  const finding = contradictionOf(earlier, promise);
  if (finding !== undefined) reader.fail(finding.code, finding.position, finding.message, finding);
}

/** Names that are not of plain letters only, by what they look like. */
const looks = new WeakMap<EnvironmentSink["environments"], Map<string, EnvironmentPromise>>();

/** `ä` is one character or two, and a name may be typed either way: libvirt takes them for two guests, a person for one. */
function warnOfTwin(promise: EnvironmentPromise, reader: AttributeReader, { environments }: EnvironmentSink): void {
  if (!/[^ -~]/.test(promise.name)) return;
  const known = looks.get(environments) ?? new Map<string, EnvironmentPromise>();
  looks.set(environments, known);
  const look = promise.name.normalize("NFKC");
  const other = known.get(look);
  known.set(look, promise);
  if (other === undefined || other.name === promise.name) return;
  const message = `${promise.name} looks like another guest's name and is not the same: they differ in Unicode normalization`;
  const related = [{ position: other.position, message: "the similar name" }];
  reader.fail("GUEST_NAMES_ALIKE", promise.position, message, { severity: "warning", related });
}
