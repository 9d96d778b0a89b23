import type { Command } from "commander";
import { type AgentOptions, addSocketOption, connect, isInFleet } from "../core/agent-session.ts";
import { CliError } from "../core/cli-error.ts";
import { addHostOptions, addOutputOptions, choiceArgument, listed, repeated } from "../core/options.ts";
import type { Session } from "../core/session.ts";
import { addWatchOption, show, type WatchOptions } from "../core/watch.ts";
import type { LabelOptions } from "../guests/several-guests.ts";
import { renderFleetList } from "../lists/fleet-lists.ts";
import { type HostListOptions, hostKinds, listHost } from "../lists/host-lists.ts";

const kinds = [
  "guests",
  "hosts",
  "networks",
  "claims",
  "promises",
  "holds",
  "moves",
  "jobs",
  "pools",
  "former-guests",
] as const;
type Kind = (typeof kinds)[number];

type Options = HostListOptions &
  AgentOptions &
  WatchOptions &
  LabelOptions & { readonly details?: true; readonly local?: true };

export function define(command: Command, session: Session): void {
  command
    .addArgument(choiceArgument("<kind>", "what to list", kinds))
    .argument("[name...]", "only these names")
    .option("-d, --details", "for guests: add their size, use, uptime, disks and NICs")
    .option("--label <labels>", "for guests: only those that have one of these labels", listed)
    .option("--local", "query this host's hypervisors and policy directly, without the agent")
    .option("-f, --file <file>", "with --local: policy file (default: the configured policy, if it exists)", repeated);
  addWatchOption(addSocketOption(addHostOptions(addOutputOptions(command))))
    .addHelpText("after", help)
    .action((kind: Kind, names: string[], options: Options) => get(kind, names, options, session));
}

async function get(kind: Kind, names: readonly string[], options: Options, session: Session): Promise<void> {
  const forGuests = (["details", "label"] as const).find((name) => options[name] !== undefined);
  if (forGuests !== undefined && (kind !== "guests" || (await isLocal(options, session))))
    throw new CliError("USAGE", `--${forGuests} applies only to the guests of a fleet`);
  if (await isLocal(options, session)) {
    const hostKind = hostKinds.find((one) => one === kind);
    if (hostKind === undefined) throw needsAgent(kind, options);
    if (options.watch === true)
      throw new CliError("USAGE", "--watch needs the agent; it cannot be used with a local listing");
    return listHost(hostKind, names, options, session);
  }
  const client = await connect(options, session);
  const { output, headers, details, label: labels } = options;
  await show(session, options, () =>
    renderFleetList({ kind, names, details, labels, choice: { output, headers } }, client, session),
  );
}

/** True if the command line names policy or hypervisors, or there is no agent socket and no fleet state. */
async function isLocal(options: Options, session: Session): Promise<boolean> {
  if (options.local === true) return true;
  const named = [options.file, options.uri, options.embedded, options.define, options.stateDir];
  return (
    options.socket === undefined && (named.some((one) => one !== undefined) || !(await isInFleet(options, session)))
  );
}

function needsAgent(kind: Kind, { local }: Options): CliError {
  if (local === true) return new CliError("USAGE", `${kind} are known only to the agent; omit --local`);
  return new CliError("NO_FLEET", `${kind} are known only to an agent, and this host is not in a fleet`, {
    remedy:
      "`berth fleet init` creates a fleet, `berth fleet join` joins one, and `berth sim up` simulates one on this machine.",
  });
}

const help = `
With an agent on this host, the list covers the whole fleet as that agent sees it. An unreachable host is "unknown",
never stopped; AGE is the age of a row's status report. Networks, and guests that are off and not promised, are listed
only on their own host.

Without an agent and a fleet, or with --local, -f, --uri or --embedded, the list covers this host only. Guests and
networks that no policy promises are listed too, with PROMISED "-". Berth never touches those.
`;
