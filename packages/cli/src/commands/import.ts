import { nameFinder } from "@berth/agent/api/typed-name";
import type { HostObservation } from "@berth/agent/converge/converge";
import type { Existing } from "@berth/agent/converge/imported-policy";
import { isActive, isCloudType, type ObservedDomain } from "@berth/model";
import { type Command, Option } from "commander";
import { unreachableText } from "../converge/pass-notes.ts";
import { addSocketOption } from "../core/agent-session.ts";
import { CliError } from "../core/cli-error.ts";
import { readHostConfig } from "../core/host-config.ts";
import { addHostOptions, addOutputOptions, type HostOptions, outputChoice } from "../core/options.ts";
import type { OutputChoice, Session } from "../core/session.ts";
import { addPlanOption } from "../guests/change-options.ts";
import type { OvaOptions } from "../guests/import-ova.ts";
import { pinAdvice } from "../guests/pin-advice.ts";
import { refuseMissing } from "../lists/host-lists.ts";
import type { ListView } from "../output/list-view.ts";
import type { SignOptions } from "../policy/sign.ts";

type ImportOptions = HostOptions &
  SignOptions &
  OvaOptions &
  OutputChoice & {
    readonly all?: true;
    readonly push?: true;
    readonly host?: string;
    readonly bundle?: string;
    readonly placementOnly?: true;
  };

export function define(command: Command, session: Session): void {
  command.argument("[guest...]", "guests to generate policy for, with their networks; with --ova, the new name");
  addHostOptions(addOutputOptions(command))
    .option("--all", "all running and paused guests")
    .option("--host <class>", "class of the hosts that may run them (default: this host's name; with --ova, any)")
    .option("--bundle <name>", "write only a bundle of this name, to add to an existing policy")
    .option("--placement-only", "state only where and whether each guest runs, and not its definition")
    .addOption(
      new Option("--push", "add them to the fleet's policy, from whichever host has them").conflicts([
        "bundle",
        "uri",
        "embedded",
      ]),
    )
    .addOption(
      new Option("--ova <file>", "instead: convert a guest that VMware has exported, and leave it stopped").conflicts([
        "all",
        "bundle",
        "placementOnly",
        "uri",
        "embedded",
      ]),
    )
    .option("--pool <name>", "with --ova: the pool of its disks")
    .option("--network <name>", "with --ova: the virtual network of its interfaces (default: default)")
    .addOption(new Option("--bridge <name>", "with --ova: a bridge of the hosts instead").conflicts("network"));
  addSocketOption(addPlanOption(command))
    .option("-n, --dry-run", "with --push or --ova: only say what would happen")
    .option("-y, --yes", "with --push or --ova: do not ask for confirmation")
    .option("--timeout <period>", "with --push or --ova: how long to wait for the hosts", "5m")
    .option("--operator <name>", "with --push or --ova: operator name for the audit trail (default: the current user)")
    .addHelpText("after", help)
    .action((guests: string[], options: ImportOptions) => writePolicy(guests, options, session));
}

async function writePolicy(typed: readonly string[], options: ImportOptions, session: Session): Promise<void> {
  if (options.ova !== undefined)
    return (await import("../guests/import-ova.ts")).importOva(options.ova, typed, options, session);
  const stray = ["pool", "network", "bridge", "plan"].find((name) => name in options);
  if (stray !== undefined) throw new CliError("USAGE", `--${stray} needs --ova`);
  const all = options.all === true;
  if (all && typed.length > 0) throw new CliError("USAGE", "give either guest names or --all, not both");
  if (options.push === true) return (await import("../guests/push-import.ts")).pushImport(typed, options, session);
  const { bundle, placementOnly } = options;
  if (bundle !== undefined && !/^[A-Za-z_]\w*$/.test(bundle))
    throw new CliError("USAGE", `--bundle ${bundle}: use letters, digits and underscores, and no digit first`);
  const config = await readHostConfig(options, session);
  const { BerthHost } = await import("@berth/agent/converge/converge");
  const { typesToQuery } = await import("@berth/runtime/config/berth-config");
  const { importGuests } = await import("@berth/agent/converge/import-guests");
  await using host = new BerthHost({ config });
  const answers = await host.observations(typesToQuery(config).filter((type) => !isCloudType(type)));
  for (const observation of answers)
    if ("error" in observation)
      session.note(unreachableText(observation.type, observation.uri, observation.error.message));
  const domains = answers.flatMap(domainsOf);
  const names = typed.map(nameFinder(domains.map(({ name }) => name)));
  const isWanted = ({ name, state }: ObservedDomain) => (all ? isActive(state) : names.includes(name));
  refuseMissing("guest", "on this host", names, new Set(domains.map(({ name }) => name)));
  if (!domains.some(isWanted)) throw noGuestsError(domains, all);
  const request = {
    observations: answers,
    isWanted,
    hostname: session.host,
    environmentHost: options.host,
    bundle,
    placementOnly,
  };
  const { existing, policy, notes } = await importGuests(host, request);
  const choice = outputChoice(options);
  if (choice.output === "table" || choice.output === "wide") session.data(policy);
  else await session.list(importView, existing, choice);
  for (const note of notes) session.note(note);
  if (options.host === undefined) session.note(pinAdvice);
  const off = all ? domains.filter((domain) => !isWanted(domain)) : [];
  if (off.length > 0)
    session.note(
      `Skipped because they are off: ${off.map(({ name }) => name).join(", ")}. Berth will not manage them.`,
    );
}

function domainsOf(observation: HostObservation): readonly ObservedDomain[] {
  return "observation" in observation ? observation.observation.domains : [];
}

function noGuestsError(domains: readonly ObservedDomain[], all: boolean): CliError {
  if (domains.length === 0) return new CliError("NOT_FOUND", "no guests were found on this host");
  const some = domains.slice(0, 8).map(({ name }) => name);
  const remedy = `Name some of these: ${some.join(", ")}${domains.length > some.length ? ", ..." : ""}.`;
  if (all) return new CliError("NOT_FOUND", "no guest on this host is running or paused", { remedy });
  return new CliError("USAGE", "no guest was specified", { remedy: `${remedy} Or give --all.` });
}

const importView: ListView<Existing> = {
  kind: "ImportList",
  revealsSecrets: true,
  columns: [],
  name: ({ name }) => name,
  json: ({ name, type, state, xml }) => ({ name, type, state, xml }),
};

const help = `
Without --push or --ova this changes nothing: the policy goes to stdout, and notes about it to stderr.
  berth import --all > guests.cf
  berth plan guests.cf               nothing to do: the guests match the policy

By default the policy states each guest's whole definition, and Berth reverts later changes to it. With
--placement-only you go on editing with virsh or virt-manager, and the edits follow the guest from host to host.

A guest that is off is imported only if you name it, and is promised to stay off.

With --ova, a job on this host converts the guest with virt-v2v, and writes its disks into the pool. The guest keeps its
MAC addresses, CPUs, memory and type of firmware. By default it is named after the file.
  berth import --ova erp.ova --pool main --bridge br0
  berth start erp                    once the original is off
`;
