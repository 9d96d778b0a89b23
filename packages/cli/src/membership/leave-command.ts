import { readdirSync } from "node:fs";
import { join } from "node:path";
import type { HandoverRequest } from "@berth/agent/handover/handover";
import { reasonOf } from "@berth/model/reason-of";
import { AgentError } from "@berth/runtime/agent-error";
import type { Command } from "commander";
import { connect } from "../core/agent-session.ts";
import { CliError } from "../core/cli-error.ts";
import { abbreviateList, addConfirmOption, type ConfirmOptions, confirmAction } from "../core/confirm.ts";
import { fleetPresence } from "../core/fleet-presence.ts";
import { readDaemonConfig, readHostConfig } from "../core/host-config.ts";
import { operatorName } from "../core/operation.ts";
import type { Session } from "../core/session.ts";
import { addOutcomeOption, type OutcomeOptions, printOutcomes } from "../output/outcomes.ts";
import { waitUntil } from "../waiting/wait.ts";
import { addFleetOptions, type FleetOptions, stateDirOf } from "./fleet-options.ts";
import { type ForceOptions, recordDone, recordForced } from "./preconditions.ts";

type LeaveOptions = FleetOptions & OutcomeOptions & ConfirmOptions & ForceOptions & { readonly prepare?: true };

interface LeavingHost {
  readonly stateDir: string;
  readonly self: string;
  readonly fleet: string;
  readonly isListed: boolean;
  readonly isLast: boolean;
  readonly isHypervisor: boolean;
}

interface Departure {
  /** Where the fleet's files were moved to. */
  readonly directory: string;
  readonly notes: readonly string[];
}

/** Timeout for the agent to stop. It usually takes a few seconds, but longer on a busy host. */
const leaveSeconds = 60;

export function defineLeaveCommand(fleet: Command, session: Session): void {
  addFleetOptions(addOutcomeOption(addConfirmOption(fleet.command("leave"))))
    .summary("take this host out of its fleet")
    .description(
      "Takes this host out of its fleet and moves the fleet's files aside. Stop its agent first, except on the last host.",
    )
    .option("--prepare", "only provide what the guests need to start without Berth, and stay in the fleet")
    .option("--force", "leave even if this host is still on the member list or owns guests")
    .option("--reason <text>", "reason, for the audit trail; required with --force")
    .option("--operator <name>", "operator name for the audit trail (default: the current user)")
    .addHelpText("after", leaveHelp)
    .action((options: LeaveOptions) => leave(options, session));
}

async function leave(options: LeaveOptions, session: Session): Promise<void> {
  const stateDir = await stateDirOf(options, session);
  if (options.prepare === true && fleetPresence(stateDir) === "absent")
    return noteAll(await handOver(stateDir, { role: "standalone", started: [] }, options, session), session);
  const { openFleetHome } = await import("@berth/fleet/membership/fleet-home");
  const { self, fleet, members, hypervisor: isHypervisor } = openFleetHome(stateDir);
  const isListed = members.members.some(({ hostId }) => hostId === self);
  const leaving = { stateDir, isHypervisor, self, fleet, isListed, isLast: isListed && members.members.length === 1 };
  const drbd = isHypervisor
    ? (await import("@berth/agent/storage/records/leave-definitions")).drbdLeaveWarning()
    : undefined;
  if (drbd !== undefined) session.note(`warning: ${drbd}`, "yellow");
  if (options.prepare === true) return prepare(leaving, options, session);
  const { directory, notes } = await leaveByFiles(leaving, options, session).catch((error: unknown) => {
    if (!isLocked(error)) throw error;
    if (leaving.isLast) return leaveWithGuests(leaving, options, session);
    throw new CliError("AGENT_RUNS", `the agent of ${self} is running`, {
      cause: error,
      remedy: "Stop it first: systemctl stop berth-agent",
    });
  });
  session.note(`${self} is no longer in a fleet. Its files of ${fleet} were moved to ${directory}.`);
  noteAll(notes, session);
  const details = { host: self, kept_in: directory };
  await printOutcomes(
    [{ act: "fleet leave", target: `fleet/${fleet}`, outcome: "done", details }],
    options,
    session,
    self,
  );
}

function noteAll(notes: readonly string[], session: Session): void {
  for (const note of notes) session.note(note, note.startsWith("warning:") ? "yellow" : undefined);
}

async function prepare(leaving: LeavingHost, options: LeaveOptions, session: Session): Promise<void> {
  const { stateDir, self, fleet, isLast, isHypervisor } = leaving;
  if (!isLast)
    throw new CliError(
      "REFUSED",
      `${self} is not the last host of fleet ${fleet}, which may start its guests elsewhere`,
      {
        remedy: "Remove the other hosts first, with `berth fleet remove`.",
      },
    );
  if (!isHypervisor) return;
  const { readDiskView } = await import("@berth/fleet/membership/leave-fleet");
  const started = await readDiskView(stateDir).then(
    (view) => view.started,
    (error: unknown) => (isLocked(error) ? startedGuests(options, session) : Promise.reject(error)),
  );
  noteAll(await handOver(stateDir, { role: "last", started }, options, session), session);
}

async function startedGuests(options: LeaveOptions, session: Session): Promise<readonly string[]> {
  const { claims, acts } = await (await connect(options, session)).snapshot();
  // A start in progress may be defining its guest too.
  if (acts.length > 0)
    throw new AgentError("OPERATION_INVALID", "guests are being started or changed: try again when that is done");
  return claims.guests.flatMap(({ guest, record, requiredRecord }) => ((record ?? requiredRecord) ? guest : []));
}

/** @returns the notes for the operator. Only a host that is forced out leaves although this has failed. */
async function handOver(
  stateDir: string,
  request: Pick<HandoverRequest, "role" | "started">,
  options: LeaveOptions,
  session: Session,
): Promise<readonly string[]> {
  const handover = await import("@berth/agent/handover/handover");
  const config = await configOf(stateDir, options, session);
  const { agent } = await readDaemonConfig({ ...options, stateDir }, session);
  return handover
    .handOver({ ...request, config, agent, onlyWarns: options.prepare ?? options.force })
    .catch((cause: unknown) => {
      if (options.prepare === true) throw cause;
      const problem = `the guests could not be prepared to start without Berth: ${reasonOf(cause)}`;
      if (options.force === true) return [`warning: ${problem}.`];
      throw new CliError("REFUSED", problem, {
        cause,
        remedy: "Correct that and try again, or add --force --reason TEXT.",
      });
    });
}

/** @throws AgentError STORE_LOCKED while the agent runs */
async function leaveByFiles(leaving: LeavingHost, options: LeaveOptions, session: Session): Promise<Departure> {
  const { stateDir, self, fleet, isListed, isLast } = leaving;
  const { leaveFleet, readDiskView } = await import("@berth/fleet/membership/leave-fleet");
  const { owned, started } = await readDiskView(stateDir);
  if (options.force === true) {
    const guests =
      owned.length === 0
        ? ""
        : ` It owns ${abbreviateList(owned)}: guests that still run here may be started elsewhere too.`;
    await confirmAction(
      [`${self} will leave fleet ${fleet}, and discard its vote and its claims.${guests}`],
      options,
      session,
    );
    await recordForced(`leave ${fleet}`, options, options, session);
  } else if (owned.length > 0 && !isListed) {
    throw new CliError("REFUSED", `${self} owned ${owned.join(", ")} when it was removed from fleet ${fleet}`, {
      remedy: "Check with `virsh list` that none of them is active here, then add --force --reason TEXT.",
    });
  } else if (owned.length > 0) {
    throw new CliError("REFUSED", `${self} owns ${owned.join(", ")}`, {
      remedy: isLast
        ? "Start its agent and run this again: it is the last host of the fleet, so its guests will keep running."
        : `With its agent running, run \`berth drain ${self} --wait\`. Then stop the agent and leave.`,
    });
  } else if (isListed && !isLast) {
    throw new CliError("REFUSED", `${self} is still on the member list of fleet ${fleet}, and may be a voter`, {
      remedy: `Run \`berth fleet remove ${self}\` on a host with the fleet key, while the agent here is running.`,
    });
  }
  if (!isLast && leaving.isHypervisor) await undefineGuests(leaving, options, session);
  const role = isLast ? "last" : "member";
  const notes = leaving.isHypervisor ? await handOver(stateDir, { role, started }, options, session) : [];
  if (options.force !== true) await recordDone(`leave ${fleet}`, options, options, session);
  return { directory: await leaveFleet(stateDir, session.terminal.nowMs()), notes };
}

function configOf(stateDir: string, { config }: LeaveOptions, session: Session) {
  return readHostConfig({ stateDir, ...(config !== undefined && { config }) }, session);
}

async function undefineGuests(
  { stateDir, self, isListed }: LeavingHost,
  options: LeaveOptions,
  session: Session,
): Promise<void> {
  const { removeFleetDefinitions } = await import("@berth/agent/storage/records/leave-definitions");
  const config = await configOf(stateDir, options, session);
  try {
    const names = await removeFleetDefinitions(config, self, !isListed);
    if (names.length > 0)
      session.note(
        `The fleet's guests were undefined here: ${abbreviateList(names)}. Copies are in ${join(stateDir, "replaced")}.`,
      );
  } catch (cause) {
    const problem = `the definitions of the fleet's guests could not be removed from ${self}: ${reasonOf(cause)}`;
    if (options.force !== true)
      throw new CliError("REFUSED", problem, {
        cause,
        remedy: "Start libvirtd and try again, or add --force --reason TEXT.",
      });
    session.note(`warning: ${problem}. Undefine them, since a start here would open the fleet's disks.`, "yellow");
  }
}

/** On the last host, the agent moves the files aside just before it exits, so the lease cannot expire in between. */
async function leaveWithGuests(leaving: LeavingHost, options: LeaveOptions, session: Session): Promise<Departure> {
  const { stateDir, self, fleet, isHypervisor } = leaving;
  const started = await startedGuests(options, session);
  const notes = isHypervisor ? await handOver(stateDir, { role: "last", started }, options, session) : [];
  if (options.force === true) await recordForced(`leave ${fleet}`, options, options, session);
  await (await connect(options, session)).leave(operatorName(options.operator, session), true);
  session.note(`${self} is the last host of ${fleet}: its agent will stop, and its guests keep running.`);
  const poll = async () =>
    fleetPresence(stateDir) === "absent"
      ? ({ done: true } as const)
      : ({ done: false, left: "the agent is stopping" } as const);
  await waitUntil({ poll, timeoutSeconds: leaveSeconds, what: "leaving the fleet" }, session);
  // The agent holds this lock until it has moved the last file.
  const { lockFleetFiles } = await import("@berth/fleet/membership/fleet-files");
  (await lockFleetFiles(stateDir)).release();
  const left = readdirSync(stateDir).filter((name) => name.startsWith(`left-${fleet}-`));
  return { directory: join(stateDir, left.sort().at(-1) ?? ""), notes };
}

function isLocked(error: unknown): boolean {
  return error instanceof Error && "code" in error && error.code === "STORE_LOCKED";
}

const leaveHelp = `
The last host of a fleet leaves with its agent running: the agent stops, and its guests keep running under libvirt
alone. It first defines the other guests, installs a libvirt hook that provides their cloud-init seeds and volumes,
and warns of what it cannot provide. It then prints the \`virsh autostart\` commands.
`;
