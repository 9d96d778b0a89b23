import type { HostObservation } from "@berth/agent/pass/converge";
import type { Existing } from "@berth/agent/pass/imported-policy";
import { isActive, isCloudType, type ObservedDomain } from "@berth/model";
import type { Command } from "commander";
import { CliError } from "../cli-error.ts";
import { readHostConfig } from "../host-config.ts";
import { refuseMissing } from "../host-lists.ts";
import { addHostOptions, addOutputOptions, type HostOptions, outputChoice } from "../options.ts";
import type { ListView } from "../output/list-view.ts";
import { unreachableText } from "../pass-notes.ts";
import type { OutputChoice, Session } from "../session.ts";

type ImportOptions = HostOptions & OutputChoice & { readonly all?: true; readonly host?: string };

export function define(command: Command, session: Session): void {
  command.argument("[guest...]", "guests to write policy for; the networks that they use come with them");
  addHostOptions(addOutputOptions(command))
    .option("--all", "every guest that runs or is paused")
    .option("--host <class>", "class of the hosts that may run them (otherwise this host's name)")
    .addHelpText("after", help)
    .action((guests: string[], options: ImportOptions) => writePolicy(guests, options, session));
}

async function writePolicy(names: readonly string[], options: ImportOptions, session: Session): Promise<void> {
  const all = options.all === true;
  if (all && names.length > 0) throw new CliError("USAGE", "give either names of guests or --all, not both");
  const config = await readHostConfig(options, session);
  const { BerthHost } = await import("@berth/agent/pass/converge");
  const { typesToAsk } = await import("@berth/runtime/config/berth-config");
  const { importGuests } = await import("@berth/agent/pass/import-guests");
  await using host = new BerthHost({ config });
  const answers = await host.observations(typesToAsk(config).filter((type) => !isCloudType(type)));
  for (const answer of answers)
    if ("error" in answer) session.note(unreachableText(answer.type, answer.uri, answer.error.message));
  const isWanted = ({ name, state }: ObservedDomain) => (all ? isActive(state) : names.includes(name));
  const domains = answers.flatMap(domainsOf);
  refuseMissing("guest", "on this host", names, new Set(domains.map(({ name }) => name)));
  if (!domains.some(isWanted)) throw nothingWanted(domains, all);
  const request = { answers, isWanted, hostname: session.host, environmentHost: options.host };
  const { existing, policy, notes } = await importGuests(host, request);
  const choice = outputChoice(options);
  if (choice.output === "table" || choice.output === "wide") session.data(policy);
  else await session.list(importView, existing, choice);
  for (const note of notes) session.note(note);
  const off = all ? domains.filter((domain) => !isWanted(domain)) : [];
  if (off.length > 0)
    session.note(`Left out, for they are off: ${off.map(({ name }) => name).join(", ")}. Berth leaves them alone.`);
}

function domainsOf(answer: HostObservation): readonly ObservedDomain[] {
  return "observation" in answer ? answer.observation.domains : [];
}

function nothingWanted(domains: readonly ObservedDomain[], all: boolean): CliError {
  if (domains.length === 0) return new CliError("NOT_FOUND", "no guest can be seen on this host");
  const some = domains.slice(0, 8).map(({ name }) => name);
  const remedy = `Name some of these: ${some.join(", ")}${domains.length > some.length ? ", ..." : ""}.`;
  if (all) return new CliError("NOT_FOUND", "no guest of this host runs or is paused", { remedy });
  return new CliError("USAGE", "no guest is named", { remedy: `${remedy} Or give --all.` });
}

const importView: ListView<Existing> = {
  kind: "ImportList",
  columns: [],
  name: ({ name }) => name,
  json: ({ name, type, state, xml }) => ({ name, type, state, xml }),
};

const help = `
Looks and changes nothing: the policy goes to stdout, and what a person should know about it to stderr.
  berth import --all > guests.cf
  berth plan guests.cf               nothing to do: the guests are as the policy says

A guest that is off is written only by its name, as one that stays off.
`;
