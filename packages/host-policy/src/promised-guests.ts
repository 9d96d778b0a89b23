/** Only guests are submitted to the protocol; networks belong to their host. A warn-only promise is left out. */

import type { Mode, PromisedGuest } from "@berth/claims";
import { type Diagnostic, type GuestPromise, isManagedType, shutdownTimeoutOf } from "@berth/model";
import { parseMetaTag } from "@berth/policy";
import type { GuestRule } from "@berth/runtime/config/agent-config";
import { diskFenceOf } from "@berth/runtime/config/disk-fence";
import { type FencingConfig, poweredHosts } from "@berth/runtime/config/fencing";
import { parseOnIsolated } from "@berth/runtime/config/on-isolated";
import { isolatedNetworks, withNetworkAffinity } from "./isolated-networks.ts";
import { placementKey } from "./placement-key.ts";
import type { PolicyInForce } from "./policy-in-force.ts";
import { promisedPlacements } from "./promised-placements.ts";

export interface StartResources {
  /**
   * Whether the guest runs on this host or its hypervisor responds. A running guest must not be given away because
   * libvirtd restarts, while a stopped guest should go to a host that can start it.
   */
  readonly reachable: boolean;
  /** Whether this host can get a definition: from policy, by building one, or from the hypervisor or a state record. */
  readonly definable: boolean;
  readonly uuid: string;
  /** 0 if unknown. */
  readonly memoryKib: number;
  /** Identities of the guest's exclusive disks, which are the same on all hosts. */
  readonly disks: readonly string[];
  readonly acquiresDisks?: boolean;
  readonly hasRecordedDisks?: boolean;
  readonly recordedXml?: string | undefined;
  /** Whether the promise has a valid creation tag. */
  readonly isCreated?: boolean;
}

export interface RuleSources {
  readonly shutdownTimeoutMs?: number | undefined;
  readonly diskFence: string;
  readonly fencing?: FencingConfig;
  readonly guestDefaults: GuestRule;
  readonly guestRules: Readonly<Record<string, Partial<GuestRule>>>;
}

export interface PromisedGuests {
  readonly guests: readonly PromisedGuest[];
  readonly diagnostics: readonly Diagnostic[];
}

/** @param guarded guests promised only on other hosts, which this host knows but never starts */
export function promisedGuests(
  { promises, guarded }: Pick<PolicyInForce, "promises" | "guarded">,
  rules: RuleSources,
  resourcesOf: (promise: GuestPromise) => StartResources,
): PromisedGuests {
  const guests = new Map<string, PromisedGuest>();
  const diagnostics: Diagnostic[] = [];
  const placements = promisedPlacements({ promises, guarded });
  const isolated = isolatedNetworks([...promises, ...guarded]);
  const fence = (rules.fencing?.devices.length ?? 0) > 0 ? "command" : diskFenceOf(rules.diskFence);
  const powerFenced = poweredHosts(rules.fencing);
  const timeoutOf = (promise: GuestPromise) => {
    const shutdownMs = shutdownTimeoutOf(promise, rules.shutdownTimeoutMs);
    return shutdownMs !== undefined && { shutdownMs };
  };
  for (const promise of promises) {
    if (promise.kind !== "guest" || promise.action.policy !== "fix") continue;
    const { rule, findings } = guestRule(promise, rules);
    diagnostics.push(...findings);
    const resources = resourcesOf(promise);
    const guest = promisedGuest(promise, rule, resources);
    const diskFence = rule.mode === "quorum" && !isManagedType(promise.type) ? fence : undefined;
    guests.set(promise.name, {
      ...withNetworkAffinity({ ...guest, ...placements.get(promise) }, promise, isolated, resources.recordedXml),
      ...timeoutOf(promise),
      ...(diskFence !== undefined && { diskFence }),
      ...(diskFence !== undefined && powerFenced.length > 0 && { powerFenced }),
      ...(rule.mode === "quorum" && resources.acquiresDisks === true && { acquiresDisks: true }),
    });
  }
  for (const promise of guarded) {
    if (guests.has(promise.name) || promise.action.policy !== "fix") continue;
    const guest = promisedGuest(promise, guestRule(promise, rules).rule, resourcesOf(promise));
    guests.set(promise.name, {
      ...withNetworkAffinity({ ...guest, ...placements.get(promise) }, promise, isolated, undefined),
      classMatch: false,
      eligible: false,
      guarded: true,
      ...timeoutOf(promise),
    });
  }
  return { guests: [...guests.values()], diagnostics };
}

/** The protocol assigns only a cloud guest's manager. One is always wanted: stopping or deleting needs one too. */
function managedGuest(promise: GuestPromise, resources: StartResources): PromisedGuest {
  return {
    guest: promise.name,
    uuid: resources.uuid,
    mode: "quorum",
    onIsolated: { kind: "pause" },
    wanted: "running",
    keep: "longest_running",
    placementKey: placementKey(promise.hostClass),
    memoryKib: 0,
    classMatch: promise.hostHolds,
    eligible: promise.hostHolds,
    hasNoEarlierCopy: true,
    isRemote: true,
  };
}

function promisedGuest(promise: GuestPromise, rule: GuestRule, resources: StartResources): PromisedGuest {
  if (isManagedType(promise.type)) return managedGuest(promise, resources);
  return {
    guest: promise.name,
    uuid: resources.uuid,
    mode: rule.mode,
    onIsolated: rule.onIsolated,
    wanted: wantedOf(promise),
    ...(promise.state === "delete" && { isDeleted: true }),
    ...(resources.hasRecordedDisks === true && { hasRecordedDisks: true }),
    ...(promise.type !== "kvm" && { startsRunning: true }),
    keep: rule.keep,
    ...(rule.onShutdown === "stop" && { staysOff: true as const }),
    placementKey: placementKey(promise.hostClass),
    classMatch: promise.hostHolds,
    eligible: promise.hostHolds && resources.definable && resources.reachable,
    memoryKib: resources.memoryKib,
    ...(resources.isCreated === true && { hasNoEarlierCopy: true }),
    ...(resources.disks.length === 0 ? {} : { disks: resources.disks }),
  };
}

function wantedOf({ state }: GuestPromise): PromisedGuest["wanted"] {
  switch (state) {
    case "create":
    case "running":
      return "running";
    case "suspended":
      return "suspended";
    case "down":
    case "delete":
      return "down";
  }
}

const modes: readonly string[] = ["quorum", "gossip"] satisfies Mode[];
const keeps: readonly string[] = ["longest_running", "newest_epoch"] satisfies GuestRule["keep"][];

/** The fleet's defaults are overridden by per-guest settings, and those by the promise's `meta`. */
export function guestRule(
  promise: GuestPromise,
  { guestDefaults, guestRules }: Pick<RuleSources, "guestDefaults" | "guestRules">,
): { readonly rule: GuestRule; readonly findings: readonly Diagnostic[] } {
  const base: GuestRule = { ...guestDefaults, ...guestRules[promise.name] };
  let rule = base;
  const findings: Diagnostic[] = [];
  const fault = (message: string) => findings.push(metaFinding(promise, message));
  for (const entry of promise.meta) {
    const { tag, value } = parseMetaTag(entry);
    switch (tag) {
      case "mode":
        if (modes.includes(value)) rule = { ...rule, mode: value as Mode };
        else fault(`mode must be quorum or gossip, not "${value}".`);
        break;
      case "keep":
        if (keeps.includes(value)) rule = { ...rule, keep: value as GuestRule["keep"] };
        else fault(`keep must be longest_running or newest_epoch, not "${value}".`);
        break;
      case "data":
        if (value === "persistent" || value === "disposable") rule = { ...rule, data: value };
        else fault(`data must be persistent or disposable, not "${value}".`);
        break;
      case "on_shutdown":
        if (value === "restart" || value === "stop") rule = { ...rule, onShutdown: value };
        else fault(`on_shutdown must be restart or stop, not "${value}".`);
        break;
      case "on_isolated": {
        const onIsolated = parseOnIsolated(value);
        if (onIsolated === undefined)
          fault(
            `on_isolated must be pause, run_if_pinned, hold, down, pause_then_down:SECONDS or run, not "${value}".`,
          );
        else rule = { ...rule, onIsolated };
        break;
      }
      default:
        // Other `meta` entries concern placement or are the author's notes.
        break;
    }
  }
  if (rule.onIsolated.kind === "run" && rule.mode === "quorum") {
    fault("on_isolated=run needs mode=gossip: in quorum mode a guest never runs without a quorum. It pauses instead.");
    rule = { ...rule, onIsolated: { kind: "pause" } };
  }
  if (rule.onShutdown === "stop" && (rule.mode === "gossip" || isManagedType(promise.type)))
    fault("on_shutdown=stop needs mode=quorum and a guest on a host of the fleet. The guest is restarted instead.");
  return { rule, findings };
}

/** An invalid `meta` entry is only a warning. The entry is ignored and the rest of the promise applies. */
function metaFinding(promise: GuestPromise, message: string): Diagnostic {
  return {
    severity: "warning",
    code: "META_RULE_INVALID",
    message: `meta of ${promise.name}: ${message}`,
    position: promise.position,
  };
}
