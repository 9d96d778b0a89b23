import type { Finding } from "@berth/agent/doctor/examine";
import type { Command } from "commander";
import { addSocketOption, namedSocket } from "../core/agent-session.ts";
import { exitCodes } from "../core/exit-code.ts";
import { fleetPresence } from "../core/fleet-presence.ts";
import { readDaemonConfig } from "../core/host-config.ts";
import { addHostOptions, addOutputOptions, type HostOptions, outputChoice } from "../core/options.ts";
import type { OutputChoice, Session } from "../core/session.ts";
import type { ListView } from "../output/list-view.ts";

type DoctorOptions = HostOptions & OutputChoice & { readonly socket?: string };

export function define(command: Command, session: Session): void {
  addSocketOption(addHostOptions(addOutputOptions(command)))
    .addHelpText("after", help)
    .action((options: DoctorOptions) => examineHost(options, session));
}

async function examineHost(options: DoctorOptions, session: Session): Promise<void> {
  const { config, agent } = await readDaemonConfig(options, session);
  const { examine } = await import("@berth/agent/doctor/examine");
  const socketPath = namedSocket(options, session) ?? agent.socketPath;
  const findings = await examine({
    config,
    agent: { ...agent, socketPath },
    hostname: session.host,
    isMember: fleetPresence(config.stateDir) !== "absent",
    root: "",
  });
  await session.list(findingView, findings, outputChoice(options));
  const problems = findings.filter(({ health }) => health !== "ok");
  const remedies = new Map(problems.map(({ part, remedy }) => [`${part}: ${remedy}`, part]));
  if (options.output === "table" && remedies.size > 0)
    session.note(`\nWhat to do:\n  ${[...remedies.keys()].join("\n  ")}`);
  if (findings.some(({ health }) => health === "error")) session.exitCode = exitCodes.error;
}

const findingView: ListView<Finding> = {
  kind: "HostCheckList",
  columns: [
    { title: "PART", cell: ({ part }) => part },
    { title: "HEALTH", cell: ({ health }) => health, colored: true },
    { title: "WHAT", cell: ({ text }) => text },
  ],
  name: ({ part }) => part,
  json: ({ part, health, text, remedy }) => ({ part, health, text, remedy: remedy ?? null }),
};

const help = `
Run it before a host joins a fleet, or when something seems wrong. It briefly opens Berth's ports and starts two
empty, paused domains to test libvirt. The exit code is 1 if a check fails, and 0 with warnings only.
`;
