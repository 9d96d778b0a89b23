/** The procedures of `docs/membership.md` and `docs/failures.md`. */
import { until } from "../../support/until.ts";
import { hostNames } from "../oracle/model.ts";
import { awaitRecordedFirmware } from "../site/records.ts";
import { isAway } from "./fault-steps.ts";
import { allArePromised, canEmpty } from "./maintenance-steps.ts";
import { drbdOf } from "./replica-steps.ts";
import type { Context, Situation, StepKind } from "./step.ts";

const isQuiet = (at: Situation) =>
  at.model.isCalm && at.model.held.size === 0 && !at.model.hasOneVoter && allArePromised(at);
const isLost = (at: Situation) =>
  isAway("dead")(at) &&
  at.model.held.size === 0 &&
  !at.model.fault?.wasHeld &&
  !at.model.replicaFault &&
  !at.model.fullGroups;
const addressOf = ({ site }: Context, host: string) => `/ip4/${site.host(host).address}/tcp/7946`;
const others = ({ terminal }: Situation) => hostNames.filter((host) => host !== terminal);

async function createToken({ site, terminal }: Context, options = ""): Promise<string> {
  return /"token": *"([^"]+)"/.exec(await site.must(terminal, `token create -o json${options}`))?.[1] ?? "none";
}

/** A drain and DRBD's resource files are stored on the system disk. The disks of the pools stay. */
function wipe({ site, model }: Context, host: string): void {
  site.host(host).wipe();
  if (!model.hasShare && model.hypervisors.includes(host))
    model.replicaFault = { kind: "unrepaired", ...((model.replicaFault?.host ?? host) === host && { host }) };
  model.drained.delete(host);
  for (const [name, holders] of model.recordHolders) if (!model.guests.has(name)) holders.delete(host);
  for (const guest of model.formerGuests()) guest.isForgotten = true;
  for (const guest of [...model.guests.values(), ...model.kept]) guest.beforeRestore = undefined;
  for (const guest of [...model.guests.values(), ...model.kept]) guest.hasLostHome ||= guest.host === host;
}

async function reinstall(at: Context, host: string, isMember: boolean): Promise<void> {
  const join = `fleet join ${await createToken(at, isMember ? ` --for ${host}` : "")} --listen ${addressOf(at, host)}`;
  const isWitness = !at.model.hypervisors.includes(host);
  wipe(at, host);
  at.model.hostBackups.delete(host);
  at.model.cordoned.delete(host);
  await at.site.boot(host, ...(isWitness ? [`${join} --witness`] : [join, `fleet key import ${at.site.keyFile}`]));
}

async function backUp({ site, model }: Context): Promise<undefined> {
  for (const host of hostNames.filter((each) => each !== model.fault?.host)) {
    model.hostBackups.set(host, site.newPath("backup"));
    await site.must(host, `fleet backup ${model.hostBackups.get(host)}`);
  }
}

async function restore(at: Context, host: string): Promise<void> {
  wipe(at, host);
  // The restored host has its former key, so it receives the orders that were stored for it.
  if (!at.model.fault?.hasStoredCordon) at.model.cordoned.delete(host);
  await at.site.boot(host, `fleet restore ${at.model.hostBackups.get(host)}`);
}

async function resetQuorum(at: Context): Promise<void> {
  const dead = others(at).map((host) => `--dead ${host} --i-have-fenced ${host}`);
  await at.site.must(at.terminal, `reset-quorum --reason fire --confirm e2e ${dead.join(" ")}`);
  for (const guest of at.model.guests.values()) guest.mayRestart = true;
}

function markRemoved({ model, host }: Context): void {
  model.fault = { kind: "removed", host };
  model.cordoned.delete(host);
}

async function withoutAgent({ site, host }: Context, line: string): Promise<undefined> {
  await site.host(host).stopAgent("SIGTERM");
  await site.must(host, line);
  await site.host(host).start("agent");
}

export const membershipSteps: readonly StepKind[] = [
  {
    line: "retire {host}",
    uses: ["drain", "fleet role", "fleet remove", "fleet leave"],
    weight: 0.8,
    applies: (at) => isQuiet(at) && at.host !== at.terminal && canEmpty(at, at.host),
    async procedure({ site, model, terminal, host }) {
      for (const guest of model.guestsOn(host)) guest.mayMove = true;
      if (model.hypervisors.includes(host)) await site.must(terminal, `drain ${host} --wait --timeout 1m --yes`);
      await site.must(terminal, `fleet role ${host} member`);
      await site.must(terminal, `fleet remove ${host} --yes`);
      const isInformed = async () => !(await site.must(host, "fleet members -o name")).includes(host);
      await until(`${host} learns of its removal`, isInformed, 30_000, 500);
      await site.host(host).stopAgent("SIGTERM");
      await site.must(host, "fleet leave --yes");
      await site.host(host).powerCut();
    },
    effect: markRemoved,
  },
  {
    line: "fleet remove {host} --force --reason lost --yes",
    topic: "power-cut",
    weight: 2,
    applies: isLost,
    effect: markRemoved,
  },
  {
    line: "keys revoke {host} --reason stolen --yes",
    topic: "power-cut",
    weight: 1.5,
    applies: isLost,
    effect: markRemoved,
  },
  ...(["removed", "dead"] as const).map(
    (kind): StepKind => ({
      line: `${kind === "dead" ? "reinstall" : "readmit"} {host}`,
      uses: ["token create", "fleet join", "fleet key import"],
      weight: kind === "dead" ? 3 : 20,
      isRecovery: true,
      applies: (at) => (kind === "dead" ? isLost(at) : isAway(kind)(at) && at.model.held.size === 0),
      async procedure(at) {
        // A host that was removed is replaced by another machine.
        const disks = kind === "removed" && at.model.hypervisors.includes(at.host) ? drbdOf(at) : undefined;
        disks?.swapDisks(at.host);
        await reinstall(at, at.host, kind === "dead");
        await disks?.createGroups(at.host);
        at.model.fault = undefined;
      },
    }),
  ),
  { line: "back-up-hosts", topic: "power-cut", uses: ["fleet backup"], weight: 1.5, procedure: backUp },
  {
    line: "restore {host}",
    topic: "power-cut",
    uses: ["fleet restore"],
    weight: 5,
    applies: (at) => isLost(at) && at.model.hostBackups.has(at.host),
    async procedure(at) {
      await restore(at, at.host);
      at.model.fault = undefined;
    },
  },
  {
    line: "lose-other-hosts",
    uses: ["reset-quorum"],
    weight: 0.4,
    applies: (at) => isQuiet(at) && at.model.guests.size > 0,
    async procedure(at) {
      await awaitRecordedFirmware(at.site, at.model);
      await Promise.all(others(at).map((host) => at.site.host(host).powerCut()));
      await resetQuorum(at);
      for (const host of others(at)) await reinstall(at, host, true);
    },
  },
  {
    line: "rebuild-fleet",
    uses: ["fleet restore", "reset-quorum"],
    weight: 0.4,
    applies: (at) => isQuiet(at) && at.model.guests.size > 0,
    async procedure(at) {
      await awaitRecordedFirmware(at.site, at.model);
      await backUp(at);
      await Promise.all(at.site.equipment.hosts.map((host) => host.powerCut()));
      await restore(at, at.terminal);
      await resetQuorum(at);
      for (const host of others(at)) await restore(at, host);
      for (const guest of [...at.model.guests.values(), ...at.model.kept]) guest.isUnproven = true;
    },
  },
  {
    line: "replace-host-key {host}",
    uses: ["keys rotate"],
    weight: 0.7,
    applies: (at) => isQuiet(at) && at.host !== at.terminal,
    procedure: async (at) => withoutAgent(at, `keys rotate --host-key ${await createToken(at, ` --for ${at.host}`)}`),
    effect: ({ model, host }) => model.hostBackups.delete(host),
  },
  {
    line: "replace-fleet-key",
    uses: ["keys rotate", "fleet key export", "fleet key import"],
    weight: 0.5,
    applies: isQuiet,
    async procedure({ site, model, terminal }) {
      await site.must(terminal, "keys rotate");
      await site.shareKey(terminal);
      model.hostBackups.clear();
    },
  },
  {
    line: "restart-agent {host}",
    uses: ["fleet address"],
    weight: 1,
    applies: ({ model }) => !model.fault,
    procedure: (at) => withoutAgent(at, `fleet address ${addressOf(at, at.host)}`),
  },
  {
    line: "fleet voters --set {host}",
    topic: "fleet voters",
    weight: 0.5,
    applies: ({ model }) => !model.fault && !model.hasOneVoter,
    isSensible: ({ model }) => model.held.size === 0,
    effect: ({ model }) => Object.assign(model, { hasOneVoter: true }),
  },
  {
    line: "fleet voters --auto",
    weight: 15,
    isRecovery: true,
    applies: ({ model }) => model.hasOneVoter,
    isSensible: ({ model }) => model.held.size === 0,
    effect: ({ model }) => Object.assign(model, { hasOneVoter: false }),
  },
  ...["standard", "lan-watchdog"].map(
    (profile): StepKind => ({
      line: `fleet profile ${profile}`,
      weight: 0.3,
      isSensible: ({ model }) => model.held.size === 0 && model.layout.settings === "production",
    }),
  ),
  { line: "token revoke --all", weight: 0.2 },
];
