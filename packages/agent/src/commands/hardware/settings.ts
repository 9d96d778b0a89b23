/** The part of `berth set` that changes only a promise, and so needs no host of the guest. */
import { type GuestPromise, guestWord } from "@berth/model";
import { tagValues } from "@berth/policy";
import { AgentError } from "@berth/runtime/agent-error";
import type { Settings } from "../../jobs/policy-edits/settings-edit.ts";
import { requireLevel } from "../../operations/member-checks.ts";
import type { FleetAccess } from "../fleet-access.ts";
import type { PlannedCommand } from "../guest-command.ts";

export async function planSettings(guest: string, settings: Settings, fleet: FleetAccess): Promise<PlannedCommand> {
  // @until 0.7.0: release 0.5.0 does not know this edit, and would delete a protected guest.
  requireLevel(6, "these settings", await fleet.rollout());
  refuseBoth("added and removed as a label", settings.labels, settings.remove_labels);
  refuseBoth("a group of the rules apart and with", settings.apart, settings.with);
  const { promises, guarded } = (await fleet.snapshot()).policy;
  const others = [...promises, ...guarded].flatMap((each) =>
    each.kind === "guest" && each.name !== guest ? each : [],
  );
  return {
    sentences: describe(guest, settings, others),
    steps: [{ kind: "policy", edit: { kind: "settings", settings } }],
  };
}

function refuseBoth(roles: string, one: readonly string[] = [], other: readonly string[] = []): void {
  const both = one.find((name) => other.includes(name));
  if (both !== undefined) throw new AgentError("USAGE", `${both} cannot be both ${roles}`, { remedy: "Choose one." });
}

function describe(guest: string, settings: Settings, others: readonly GuestPromise[]): readonly string[] {
  const { note, labels, remove_labels: removed, protect, priority, after, prefer, links = [] } = settings;
  const { shutdown_timeout: timeout } = settings;
  const groups = (tag: "apart" | "with", relation: string) =>
    settings[tag]?.length === 0
      ? [`${guest} is in no group of the rule ${tag}.`]
      : (settings[tag] ?? []).map((group) => {
          const members = others.filter(({ name, meta }) => name === group || tagValues(meta, tag).includes(group));
          return members.length === 0
            ? `warning: ${guest} is the only guest of the group ${group} so far.`
            : `${guest} is placed ${relation} ${members.map(({ name }) => name).join(", ")}, as the group ${group}.`;
        });
  const movesLater = [settings.apart, settings.with, prefer].some((list) => list?.length);
  return [
    note !== undefined && (note === "" ? `${guest} has no note.` : `${guest} gets the note.`),
    ...(labels ?? []).map((label) => `${guest} has the label ${label}.`),
    ...(removed ?? []).map((label) => `${guest} does not have the label ${label}.`),
    protect !== undefined && `${guest} is ${protect ? "" : "not "}protected from deletion, restore and revert.`,
    priority !== undefined && `${guest} has the priority ${priority}.`,
    after && `${guest} ${after.length === 0 ? "waits for no other guest" : `starts after ${after.join(", ")}`}.`,
    ...groups("apart", "apart from"),
    ...groups("with", "together with"),
    prefer && `${guest} prefers ${prefer.length === 0 ? "no host" : `hosts of the class ${prefer.join(", ")}`}.`,
    movesLater && `No running guest moves for that; \`berth move ${guestWord(guest)}\` does it now.`,
    ...links.map(({ mac, up }) => `${mac ? `The link of ${mac}` : `Each link of ${guest}`} is ${up ? "up" : "down"}.`),
    settings.backup_every && `${guest} is backed up every ${settings.backup_every}.`,
    timeout === null && `${guest} has the shutdown timeout of its host.`,
    typeof timeout === "number" && `${guest} is powered off if it takes more than ${timeout} s to shut down.`,
  ].filter((sentence) => typeof sentence === "string");
}
