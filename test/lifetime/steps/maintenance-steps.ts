/** The commands that move guests, or keep them where they are. */
import { type Context, isHeld, isPromised, runs, type Situation, type StepKind } from "./step.ts";

/** Reads the moves of a dry run, and expects each of them. */
function followPlan({ plan, model, site, expect }: Context, isExact: boolean): void {
  const rows = [...plan.matchAll(/^(\w+) +(h\d) +(h\d) +(live|boot)/gm)].map(([, guest, from, to, how]) => ({
    guest,
    from,
    to,
    how,
  }));
  const moves: typeof rows = plan.startsWith("{") ? (JSON.parse(plan).moves ?? []) : rows;
  for (const { guest = "", from, to, how } of moves.filter(({ how }) => how !== "stay")) {
    model.guest(guest).mayMove = true;
    model.guest(guest).mayRestart ||= how === "boot";
    if (model.share === "full" || model.busy.has(guest)) continue;
    expect(`${guest} moves from ${from} to ${to}, as the dry run said`, () => {
      const host = site.runningCopy(guest)?.host ?? from;
      return isExact ? host === to : host !== from;
    });
  }
}

function destinations({ model }: Situation, name: string): string[] {
  const guest = model.guest(name);
  const isDestination = (host: string) => host !== guest.host && model.hasData(guest, host);
  return model.held.has(name) ? [] : model.candidates(guest).filter(isDestination);
}

export const allArePromised = ({ model }: Situation) =>
  ![...model.guests.values()].some(({ isUnpromised }) => isUnpromised);
/** A host keeps the claim of a held guest, even if that is off. */
export const canEmpty = (at: Situation, host: string) =>
  [...at.model.held].every((name) => at.model.guests.get(name)?.host !== host) &&
  at.model.guestsOn(host).every(({ name }) => destinations(at, name).length > 0);
const isHypervisor = (at: Situation) => at.model.hypervisors.includes(at.host) && allArePromised(at);

function hold(subject: string, weight: number, nameOf: (at: Situation) => string): StepKind[] {
  return [
    {
      line: `hold ${subject}--for 2h`,
      weight,
      applies: (at) => !at.model.held.has(nameOf(at)) && (!at.guest || isPromised(at)),
      isSensible: ({ model, host }) => !host || model.hypervisors.includes(host),
      effect: (at) => at.model.held.add(nameOf(at)),
    },
    {
      line: `hold ${subject}--end`,
      weight: 10,
      isRecovery: true,
      // The command would wait for the host that is away.
      applies: (at) => at.model.held.has(nameOf(at)) && (at.model.fault?.kind ?? "removed") === "removed",
      effect: (at) => at.model.held.delete(nameOf(at)),
    },
  ];
}

export const maintenanceSteps: readonly StepKind[] = [
  {
    line: "move {guest} --to {host} --no-wait",
    weight: 5,
    hasDryRun: true,
    applies: isPromised,
    isSensible: (at) => runs(at) && destinations(at, at.guest).includes(at.host),
    effect: (at) => followPlan(at, true),
  },
  {
    line: "cancel-move {guest}",
    topic: "move",
    uses: ["move"],
    weight: 0.7,
    applies: (at) => runs(at) && destinations(at, at.guest).length > 0,
    async procedure({ site, terminal, guest }) {
      const exit = await site.berth(terminal, `move ${guest} --no-wait --bandwidth 1`);
      await site.berth(terminal, `move ${guest} --cancel`);
      return exit;
    },
    effect: ({ model, guest }) => Object.assign(model.guest(guest), { mayMove: true }),
  },
  {
    line: "release {guest}",
    weight: 2,
    applies: (at) => runs(at) && at.model.share !== "full",
    isSensible: (at) => !isHeld(at) && destinations(at, at.guest).length > 0,
    operation: ({ guest }) => ({ kind: "release", guest }),
    effect({ model, guest, site, expect }) {
      const { host } = Object.assign(model.guest(guest), { mayRestart: true });
      expect(`${guest} leaves ${host}`, () => (site.runningCopy(guest)?.host ?? host) !== host);
    },
  },
  {
    line: "drain {host} --yes",
    weight: 2,
    hasDryRun: true,
    applies: (at) => isHypervisor(at) && at.model.drained.size === 0 && at.host !== at.model.fault?.host,
    isSensible: (at) => canEmpty(at, at.host),
    effect(at) {
      at.model.drained.add(at.host);
      followPlan(at, false);
    },
  },
  {
    line: "undrain {host}",
    weight: 9,
    hasDryRun: true,
    isRecovery: true,
    applies: ({ model, host }) => model.drained.has(host) && host !== model.fault?.host,
    effect: ({ model, host }) => model.drained.delete(host),
  },
  {
    line: "cordon {host} --anyway",
    weight: 0.7,
    applies: isHypervisor,
    effect({ model, host }) {
      model.cordoned.add(host);
      if (model.fault?.host === host) model.fault = { ...model.fault, hasStoredCordon: true };
    },
  },
  {
    line: "uncordon {host}",
    weight: 9,
    isRecovery: true,
    applies: ({ model, host }) => model.cordoned.has(host),
    effect: ({ model, host }) => model.cordoned.delete(host),
  },
  {
    line: "balance --no-wait --yes",
    weight: 1,
    hasDryRun: true,
    applies: ({ model }) => model.guests.size > 0,
    operation: () => ({ kind: "balance" }),
    effect: (at) => followPlan(at, true),
  },
  {
    line: "maintain --timeout 20s --step-timeout 3m -- true",
    weight: 1,
    hasDryRun: true,
    applies: (at) =>
      allArePromised(at) && at.model.guests.size > 0 && at.model.share !== "full" && at.model.busy.size === 0,
    isSensible: (at) => canEmpty(at, at.terminal) && !at.model.hasOneVoter,
    effect: (at) => followPlan(at, false),
  },
  ...hold("guest/{guest} ", 2, ({ guest }) => guest),
  ...hold("{host} ", 0.3, ({ host }) => host),
  ...hold("", 0.3, () => "fleet"),
  {
    line: "fleet shutdown --yes",
    weight: 0.4,
    hasDryRun: true,
    applies: (at) => at.model.isCalm && at.model.held.size === 0 && allArePromised(at),
    operation: () => ({ kind: "shutdown" }),
    effect: ({ model }) => Object.assign(model, { isShutDown: true }),
  },
  {
    line: "fleet shutdown --cancel",
    weight: 25,
    isRecovery: true,
    applies: ({ model }) => model.isShutDown,
    operation: () => ({ kind: "cancel-shutdown" }),
    effect: ({ model }) => Object.assign(model, { isShutDown: false }),
  },
];
