import { asRefusal, RemoteGuest } from "@berth/agent/commands/shared/remote-guest";
import { snapshotName } from "@berth/agent/commands/snapshots/snapshot";
import type { SnapshotItem } from "@berth/agent/guests/guest-calls";
import { guestWord } from "@berth/model";
import type { Command } from "commander";
import { type AgentOptions, addAgentOptions, connect } from "../core/agent-session.ts";
import { CliError } from "../core/cli-error.ts";
import { addConfirmOption, type ConfirmOptions, confirmAction, confirmLoss } from "../core/confirm.ts";
import { addOperatorOption } from "../core/operation.ts";
import { addDryRunOption, addOutputOptions, outputChoice } from "../core/options.ts";
import { parseGuest } from "../core/resource-name.ts";
import type { OutputChoice, Session } from "../core/session.ts";
import { addPlanOption } from "../guests/change-options.ts";
import { asOwnError, fleetAccess } from "../guests/fleet-access.ts";
import { awaitStart } from "../guests/guest-power.ts";
import { requireValid } from "../guests/option-errors.ts";
import { runJob } from "../guests/run-job.ts";
import type { ListView } from "../output/list-view.ts";
import { addOutcomeOption, type OutcomeOptions, printOutcomes } from "../output/outcomes.ts";

interface Options extends AgentOptions, ConfirmOptions, OutcomeOptions {
  readonly dryRun?: true;
  readonly operator?: string;
}

const actions = {
  create: ["take a snapshot of a guest", "[name]", "its name (default: the date and time)"],
  revert: [
    "return a guest to a snapshot, and lose what it has written since",
    "[name]",
    "the snapshot (default: the current one)",
  ],
  delete: ["delete a snapshot, and keep the guest's current data", "<name>", "the snapshot"],
} as const;

type Action = keyof typeof actions;

export function define(command: Command, session: Session): void {
  const subcommand = (name: string, summary: string) =>
    addAgentOptions(command.command(name).description(summary).argument("<guest>", "guest/NAME or NAME"));
  addOutputOptions(subcommand("list", "list a guest's snapshots")).action(
    async (text: string, options: AgentOptions & OutputChoice) => {
      const { items, host } = await snapshotsOf(parseGuest(text), options, session);
      await session.list(snapshotView, items, outputChoice(options), { asSeenBy: host });
    },
  );
  for (const [action, [summary, argument, about]] of Object.entries(actions))
    addOutcomeOption(
      addOperatorOption(
        addConfirmOption(addPlanOption(addDryRunOption(subcommand(action, summary).argument(argument, about)))),
      ),
    ).action((text: string, name: string | undefined, options: Options) =>
      change(action as Action, parseGuest(text), name, options, session),
    );
}

async function change(
  action: Action,
  guestName: string,
  named: string | undefined,
  options: Options,
  session: Session,
): Promise<void> {
  if (action === "create" && named !== undefined)
    requireValid(
      snapshotName,
      named,
      `${JSON.stringify(named)} cannot be a snapshot's name`,
      "Use up to 63 ASCII letters, digits, dots and dashes. QEMU would take a mere number for an ID.",
    );
  const name = named ?? (await defaultName(action, guestName, options, session));
  const confirm = async () => {
    if (options.dryRun !== true && action !== "create")
      await (action === "revert" ? confirmLoss : confirmAction)([], options, session);
  };
  const command = { kind: `${action}-snapshot`, guest: guestName, name } as const;
  const { id, host, steps } = await runJob(command, { ...options, timeout: "5m" }, session, confirm);
  if (options.dryRun === true) return;
  if (steps.includes("start"))
    await awaitStart({ guest: guestName, id }, "5m", await connect(options, session), session);
  session.note(
    action === "revert" ? `${guestName} is back at ${name}.` : `The snapshot ${name} of ${guestName} is ${action}d.`,
  );
  await printOutcomes(
    [{ act: `snapshot ${action}`, target: `guest/${guestName}`, outcome: "done", details: { name, host } }],
    options,
    session,
  );
}

async function defaultName(action: Action, guest: string, options: Options, session: Session): Promise<string> {
  if (action === "create") return new Date(session.terminal.nowMs()).toISOString().replaceAll(/:|\.\d+/g, "");
  const current = (await snapshotsOf(guest, options, session)).items.find((each) => each.current);
  if (current !== undefined) return current.name;
  throw new CliError("NOT_FOUND", `${guest} has no current snapshot`, {
    remedy: `See \`berth snapshot list ${guestWord(guest)}\`.`,
  });
}

async function snapshotsOf(guest: string, options: AgentOptions, session: Session) {
  const { fleet, host } = await RemoteGuest.find(guest, fleetAccess(await connect(options, session))).catch(asOwnError);
  return { host, ...(await fleet.guestCall(host, "snapshots", { guest }).catch(asRefusal).catch(asOwnError)) };
}

const snapshotView: ListView<SnapshotItem> = {
  kind: "SnapshotList",
  columns: [
    { title: "NAME", cell: ({ name }) => name },
    { title: "CREATED", cell: ({ created_at }) => created_at.replace(/\.\d+/, "") },
    { title: "KEEPS", cell: ({ memory }) => (memory ? "disks, memory" : "disks") },
    { title: "KIND", cell: ({ external }) => (external ? "external" : "internal") },
    { title: "PARENT", cell: ({ parent }) => parent ?? "-" },
    { title: "CURRENT", cell: ({ current }) => (current ? "yes" : "no") },
    { title: "STATE", cell: ({ state = "unknown" }) => state },
  ],
  name: ({ name }) => name,
  json: (item) => item,
};
