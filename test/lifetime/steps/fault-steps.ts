/** Failures that last until a later step ends them. At most one host is away, so the fleet keeps its quorum. */
import type { HostFault, Model } from "../oracle/model.ts";
import { awaitRecordedFirmware } from "../site/records.ts";
import { promisedSurvivors } from "../status-rules.ts";
import { allArePromised } from "./maintenance-steps.ts";
import { type Context, isPromised, onShare, type Situation, type StepKind } from "./step.ts";

export const isAway =
  (kind: HostFault["kind"]) =>
  ({ model, host }: Situation) =>
    model.fault?.kind === kind && model.fault.host === host;

function hostFault(name: string, kind: HostFault["kind"], strike: (at: Context) => Promise<unknown>): StepKind {
  return {
    line: `${name} {host}`,
    weight: kind === "dead" ? 2.5 : 1.5,
    applies(at) {
      const { fault, hasOneVoter, isShutDown, guests, replicaFault, hypervisors } = at.model;
      // A guest that runs on a deficient replica would lose its only good one, and its disk would then hang.
      const isNeeded = hypervisors.includes(at.host) && at.host !== replicaFault?.host;
      if (isNeeded && at.model.guestsOn(replicaFault?.host ?? "").length > 0) return false;
      return !fault && !hasOneVoter && !isShutDown && guests.size > 0 && at.host !== at.terminal && allArePromised(at);
    },
    isSensible: ({ model, host }) => [...model.guests.values()].some((guest) => (guest.host ?? host) === host),
    async procedure(at) {
      await awaitRecordedFirmware(at.site, at.model);
      await strike(at);
      at.model.fault = { kind, host: at.host, wasHeld: at.model.isHostHeld };
      const isNoticed = async (observer: string) =>
        (await at.site.status(observer)).hosts.some(({ name, state }) => name === at.host && state !== "up");
      for (const host of at.model.availableHypervisors) at.expect(`${host} misses ${at.host}`, () => isNoticed(host));
    },
  };
}

function recovery(name: string, kind: HostFault["kind"], repair: (at: Context) => Promise<unknown>): StepKind {
  return {
    line: `${name} {host}`,
    weight: kind === "dead" ? 7 : 12,
    isRecovery: true,
    applies: (at) => isAway(kind)(at) && !(kind === "dead" && at.model.fault?.wasHeld),
    async procedure(at) {
      await repair(at);
      at.model.fault = undefined;
    },
  };
}

async function cutPower({ site, terminal, host, model, expect }: Context): Promise<void> {
  const survivors = await promisedSurvivors(site, terminal);
  await site.host(host).powerCut();
  for (const { name } of model.guestsOn(host))
    if (survivors.includes(name) && !model.busy.has(name))
      expect(`${name} survives its host, as the status page said`, () => site.runningCopy(name) !== undefined);
}

function shareState(state: Model["share"]): StepKind {
  return {
    line: `share ${state ?? "normal"}`,
    weight: state ? 1.2 : 12,
    ...(!state && { isRecovery: true }),
    isOffered: onShare,
    applies: ({ model }) => !model.share !== !state,
    isSensible: ({ model }) => !state || model.guests.size > 0,
    async procedure({ site, model }) {
      site.equipment.setShare(state);
      model.share = state;
    },
  };
}

function confirmDeath({ model, host }: Context): void {
  model.fault = { kind: "dead", host };
  for (const guest of model.guests.values()) if (guest.host === host) guest.isPinned = false;
}

export const faultSteps: readonly StepKind[] = [
  hostFault("power-cut", "dead", cutPower),
  recovery("power-on", "dead", ({ site, host }) => site.boot(host)),
  hostFault("cut-off", "cut off", ({ site, host }) => site.equipment.cutOff(host)),
  recovery("reconnect", "cut off", ({ site }) => site.equipment.cutOff(undefined)),
  hostFault("kill-agent", "without agent", ({ site, host }) => site.host(host).stopAgent("SIGKILL")),
  recovery("start-agent", "without agent", ({ site, host }) => site.host(host).start("agent")),
  shareState("slow"),
  shareState("full"),
  shareState(undefined),
  {
    line: "confirm-dead {host} --i-have-fenced {host}",
    weight: 3,
    isRecovery: true,
    applies: isAway("dead"),
    operation: ({ host }) => ({ kind: "confirm-dead", host }),
    effect: confirmDeath,
  },
  {
    line: "takeover {guest} --from {host} --i-have-fenced {host}",
    topic: "power-cut",
    weight: 4,
    applies: (at) => isAway("dead")(at) && isPromised(at),
    isSensible: ({ model, guest, host }) => model.guest(guest).host === host,
    operation: ({ guest, host }) => ({ kind: "takeover", guest, from: host }),
    effect: ({ model, guest, terminal }) =>
      Object.assign(model.guest(guest), { isPinned: false, takenOverBy: terminal }),
  },
];
