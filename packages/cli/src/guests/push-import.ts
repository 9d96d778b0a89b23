/** `berth import --push`: appends existing guests to the fleet's newest policy. */

import type { AgentClient } from "@berth/agent/api/client";
import { canBePromised, type Existing, importedPolicy } from "@berth/agent/converge/imported-policy";
import { connect } from "../core/agent-session.ts";
import { CliError } from "../core/cli-error.ts";
import type { Session } from "../core/session.ts";
import { changePolicy, type PolicyChange } from "../policy/change-policy.ts";
import type { SignOptions } from "../policy/sign.ts";
import { requireHostClass } from "./guest-options.ts";
import { pinAdvice } from "./pin-advice.ts";
import { refusePromised } from "./push-guest.ts";
import { asRefusal, RemoteGuest } from "./remote-guest.ts";

interface Options extends SignOptions {
  readonly all?: true;
  readonly host?: string;
  readonly placementOnly?: true;
}

const isNetwork = ({ type }: Existing) => type.endsWith("_net");

export async function pushImport(typed: readonly string[], options: Options, session: Session): Promise<void> {
  if (options.host !== undefined) requireHostClass(options.host);
  const names = options.all ? await unpromisedHere(await connect(options, session)) : [...new Set(typed)];
  if (names.length === 0)
    throw new CliError("USAGE", "no guest was specified", { remedy: "Name some, or give --all." });
  const found = new Map<string, Existing>();
  const classes = new Set<string>();
  for (const name of names) {
    const { client, host } = await RemoteGuest.find(name, options, session);
    const { existing, notes, hostClass } = await client
      .guestCall(host, "exportGuest", { guest: name })
      .catch(asRefusal);
    for (const note of notes) session.note(note);
    if (existing.every(isNetwork)) throw new CliError("NOT_FOUND", `${host} has no definition of ${name} to import`);
    if (!canBePromised(name))
      throw new CliError("REFUSED", `policy would take the name ${name} for a variable`, {
        remedy: "Rename the guest.",
      });
    for (const each of existing) found.set(`${each.type} ${each.name}`, each);
    classes.add(options.host ?? hostClass);
  }
  if (options.host === undefined) session.note(pinAdvice);
  const [environmentHost = "", ...others] = classes;
  if (others.length > 0)
    throw new CliError("USAGE", "these guests are on different hosts", {
      remedy: "Give --host, or import them one by one.",
    });
  const change: PolicyChange = {
    command: `import ${names.join(" ")}`,
    edit(draft) {
      for (const name of names) refusePromised(name, draft.guests);
      const networks = draft.promises.flatMap(({ kind, name }) => (kind === "network" ? name : []));
      const existing = [...found.values()].filter((each) => !isNetwork(each) || !networks.includes(each.name));
      return draft.append(names, (appending) =>
        importedPolicy({ existing, environmentHost, placementOnly: options.placementOnly }, appending),
      );
    },
    announce() {
      session.note(
        `Berth takes over ${names.join(", ")} now, without a restart, for the hosts of class ${environmentHost}.`,
      );
      if (options.host === undefined)
        session.note("That is one host, so there is no failover. `--host any` allows every host.");
    },
  };
  await changePolicy(change, options, session);
}

async function unpromisedHere(client: AgentClient): Promise<readonly string[]> {
  const { items, asSeenBy } = await client.list("guests");
  const guests = items.filter(
    (each) => each.host === asSeenBy && !each.protected && ["running", "paused"].includes(each.state),
  );
  if (guests.length === 0) throw new CliError("NOT_FOUND", `every guest that runs on ${asSeenBy} is promised already`);
  return guests.map(({ name }) => name);
}
