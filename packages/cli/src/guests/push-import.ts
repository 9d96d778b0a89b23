/** `berth import --push`: appends existing guests to the fleet's newest policy. */

import type { AgentClient } from "@berth/agent/api/client";
import { asRefusal, keptRecordWarnings, RemoteGuest } from "@berth/agent/commands/shared/remote-guest";
import { canBePromised, type Existing, importedPolicy } from "@berth/agent/converge/imported-policy";
import { editNewest, type PolicyChange } from "@berth/agent/jobs/policy-edits/edit-newest";
import { refusePromised } from "@berth/agent/jobs/policy-edits/guest-conflicts";
import type { GuestItem } from "@berth/agent/status/items/status-items";
import { connect } from "../core/agent-session.ts";
import { CliError } from "../core/cli-error.ts";
import { abbreviateList } from "../core/confirm.ts";
import { readDaemonConfig } from "../core/host-config.ts";
import type { Session } from "../core/session.ts";
import { catchUp, findSigner, firstEditNote, type SignOptions, sign } from "../policy/sign.ts";
import { guestStateText } from "../views/guest-state.ts";
import { type Progress, waitUntil } from "../waiting/wait.ts";
import { asOwnError, fleetAccess } from "./fleet-access.ts";
import { requireHostClass } from "./guest-options.ts";
import { pinAdvice } from "./pin-advice.ts";

interface Options extends SignOptions {
  readonly all?: true;
  readonly host?: string;
  readonly placementOnly?: true;
}

/** A guest is never claimed on a host that is outside its class. */
const claimSeconds = 20;

const isNetwork = ({ type }: Existing) => type.endsWith("_net");

export async function pushImport(typed: readonly string[], options: Options, session: Session): Promise<void> {
  if (options.host !== undefined) requireHostClass(options.host);
  const names = options.all ? await unpromisedHere(await connect(options, session), session) : [...new Set(typed)];
  if (names.length === 0)
    throw new CliError("USAGE", "no guest was specified", { remedy: "Name some, or give --all." });
  const fleet = fleetAccess(await connect(options, session));
  const found = new Map<string, Existing>();
  const classes = new Set<string>();
  for (const name of names) {
    const { host } = await RemoteGuest.find(name, fleet).catch(asOwnError);
    const { existing, notes, hostClass } = await fleet
      .guestCall(host, "exportGuest", { guest: name })
      .catch(asRefusal)
      .catch(asOwnError);
    for (const note of notes) session.note(note);
    if (existing.every(isNetwork)) throw new CliError("NOT_FOUND", `${host} has no definition of ${name} to import`);
    if (!canBePromised(name))
      throw new CliError("REFUSED", `policy would take the name ${name} for a variable`, {
        remedy: "Rename the guest.",
      });
    const xml = existing.find((each) => !isNetwork(each))?.xml;
    for (const warning of await keptRecordWarnings(name, fleet, xml)) session.note(warning, "yellow");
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
  };
  const { config } = await readDaemonConfig(options, session);
  await findSigner(options, session);
  await catchUp(options, session);
  const { push, notes, isFirstEdit } = await editNewest(change, config, (await fleet.claims()).length > 0).catch(
    asOwnError,
  );
  for (const note of notes) session.note(note);
  session.note(
    `Berth takes over ${names.join(", ")} now, without a restart, for the hosts of class ${environmentHost}.`,
  );
  if (options.host === undefined)
    session.note("That is one host, so there is no failover. `--host any` allows every host.");
  await sign({ act: "policy push", options: { ...options, wait: true } }, push, session);
  if (options.dryRun === true) return;
  if (isFirstEdit) session.note(firstEditNote);
  // The import has succeeded whatever happens to this wait, so it decides no exit code.
  await connect(options, session)
    .then((client) => awaitClaims(names, client, session))
    .catch(() => {});
}

/** A host refuses to work on a running guest until it has claimed it, so the next command of a script would fail. */
async function awaitClaims(names: readonly string[], client: AgentClient, session: Session): Promise<void> {
  let copies: readonly GuestItem[] = [];
  const poll = async (): Promise<Progress> => {
    const { items, asSeenBy } = await client.list("guests");
    copies = items;
    const isClaimed = ({ host, owner, here }: GuestItem) =>
      owner === host && (host !== asSeenBy || here?.phase === "running");
    const done = items.every((copy) => !names.includes(copy.name) || copy.state !== "running" || isClaimed(copy));
    return done ? { done } : { done, left: "the guests are not claimed", note: null };
  };
  await waitUntil({ poll, what: "the import", timeoutSeconds: claimSeconds, periodMs: 250, mayTimeOut: true }, session);
  for (const name of names)
    session.note(
      guestStateText(
        name,
        copies.filter((copy) => copy.name === name),
      ),
    );
}

async function unpromisedHere(client: AgentClient, session: Session): Promise<readonly string[]> {
  const { items, asSeenBy } = await client.list("guests");
  const unpromised = items.filter((each) => !each.protected && ["running", "paused"].includes(each.state));
  const { guests = [], others = [] } = Object.groupBy(unpromised, ({ host }) =>
    host === asSeenBy ? "guests" : "others",
  );
  const named = abbreviateList(others.map(({ name, host }) => `${name} on ${host}`));
  if (others.length > 0)
    session.note(`warning: --all takes only the guests of ${asSeenBy}. Import these by name: ${named}.`, "yellow");
  if (guests.length === 0) throw new CliError("NOT_FOUND", `every guest that runs on ${asSeenBy} is promised already`);
  return guests.map(({ name }) => name);
}
