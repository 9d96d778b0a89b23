import type { SnapshotItem } from "@berth/agent/guests/guest-calls";
import { guestWord } from "@berth/model";
import type { Command } from "commander";
import { type AgentOptions, addAgentOptions } from "../core/agent-session.ts";
import { CliError } from "../core/cli-error.ts";
import { addConfirmOption, type ConfirmOptions, confirmAction, confirmLoss } from "../core/confirm.ts";
import { addOperatorOption } from "../core/operation.ts";
import { addDryRunOption, addOutputOptions, outputChoice } from "../core/options.ts";
import { parseGuest } from "../core/resource-name.ts";
import type { OutputChoice, Session } from "../core/session.ts";
import { asRefusal, RemoteGuest } from "../guests/remote-guest.ts";
import type { ListView } from "../output/list-view.ts";
import { addOutcomeOption, type OutcomeOptions, printOutcomes } from "../output/outcomes.ts";
import { start } from "./start.ts";
import { stop } from "./stop.ts";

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
      const guest = await RemoteGuest.find(parseGuest(text), options, session);
      await session.list(snapshotView, await snapshotsOf(guest), outputChoice(options), { asSeenBy: guest.host });
    },
  );
  for (const [action, [summary, argument, about]] of Object.entries(actions))
    addOutcomeOption(
      addOperatorOption(addConfirmOption(addDryRunOption(subcommand(action, summary).argument(argument, about)))),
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
  if (action === "create" && named !== undefined && !/^(?!\d+$)\w[\w.-]{0,62}$/.test(named))
    throw new CliError("USAGE", `${JSON.stringify(named)} cannot be a snapshot's name`, {
      remedy: "Use up to 63 ASCII letters, digits, dots and dashes. QEMU would take a mere number for an ID.",
    });
  const guest = await RemoteGuest.find(guestName, options, session);
  const name = named ?? (await defaultName(action, guest, session));
  const task = { kind: `${action}-snapshot`, name } as const;
  const { sentences, needsStop } = await guest.plan(task);
  for (const sentence of sentences) session.note(sentence);
  if (options.dryRun === true) return;
  if (action !== "create") await (action === "revert" ? confirmLoss : confirmAction)([], options, session);
  const power = { ...options, yes: true, wait: true, timeout: "1h", output: "table" } as const;
  if (needsStop) await stop(guestName, power, session);
  await guest.run(task).catch((error: unknown) => {
    if (needsStop)
      session.note(
        `${guestName} stays stopped, because the revert may be incomplete. Repeat it, and then run \`berth start ${guestWord(guestName)}\`.`,
      );
    throw error;
  });
  if (needsStop) await start(guestName, power, session);
  session.note(
    action === "revert" ? `${guestName} is back at ${name}.` : `The snapshot ${name} of ${guestName} is ${action}d.`,
  );
  await printOutcomes(
    [{ act: `snapshot ${action}`, target: `guest/${guestName}`, outcome: "done", details: { name, host: guest.host } }],
    options,
    session,
  );
}

async function defaultName(action: Action, guest: RemoteGuest, session: Session): Promise<string> {
  if (action === "create") return new Date(session.terminal.nowMs()).toISOString().replaceAll(/:|\.\d+/g, "");
  const current = (await snapshotsOf(guest)).find((each) => each.current);
  if (current !== undefined) return current.name;
  throw new CliError("NOT_FOUND", `${guest.name} has no current snapshot`, {
    remedy: `See \`berth snapshot list ${guestWord(guest.name)}\`.`,
  });
}

async function snapshotsOf({ client, host, name: guest }: RemoteGuest): Promise<readonly SnapshotItem[]> {
  return (await client.guestCall(host, "snapshots", { guest }).catch(asRefusal)).items;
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
