import type { AgentClient } from "@berth/agent/api/client";
import { guestWord, isManagedType } from "@berth/model";
import { NotEditable } from "@berth/policy";
import type { Command } from "commander";
import { connect } from "../core/agent-session.ts";
import { confirmAction, confirmLoss } from "../core/confirm.ts";
import { parsePeriod } from "../core/period.ts";
import { parseGuest } from "../core/resource-name.ts";
import type { Session } from "../core/session.ts";
import { type Progress, waitUntil } from "../core/wait-until.ts";
import { addChangeOptions } from "../guests/change-options.ts";
import { asRefusal, definingHosts, guestHosts, RemoteGuest } from "../guests/remote-guest.ts";
import { changePolicy, type PolicyChange } from "../policy/change-policy.ts";
import type { PolicyDraft } from "../policy/policy-draft.ts";
import type { SignOptions } from "../policy/sign.ts";

interface Options extends SignOptions {
  readonly disks?: true;
}

export function define(command: Command, session: Session): void {
  command
    .argument("<guest>", "guest/NAME or NAME")
    .option("--disks", "also delete the image files that only this guest uses");
  addChangeOptions(command).action((text: string, options: Options) => deleteGuest(parseGuest(text), options, session));
}

/** Every step can be repeated, so an interrupted deletion is completed by running the command again. */
async function deleteGuest(name: string, options: Options, session: Session): Promise<void> {
  const client = await connect(options, session);
  // Nothing may be shut down unless every reachable host can say when its definition is gone.
  await definingHosts(name, client).catch(asRefusal);
  const guest = options.disks && (await RemoteGuest.find(name, options, session));
  const disks = await guest?.plan({ kind: "delete-disks" });
  const command = `delete ${name}`;
  // The disks of a guest that was deleted earlier have no promise.
  const edit = async (draft: PolicyDraft, change: Parameters<PolicyDraft["edit"]>[1]) =>
    disks === undefined || draft.guests.some((each) => each.name === name)
      ? draft.edit(name, change)
      : { content: draft.content, names: [] };
  const shutDown: PolicyChange = {
    command,
    edit: (draft) =>
      edit(draft, (editor, promise) => {
        if (isManagedType(promise.type))
          throw new NotEditable("it runs outside the fleet, where a deletion may include its disks", promise);
        editor.setAttribute("environment_state", "delete");
      }),
    async announce() {
      const sentences = [
        `${name} is shut down now, and every host removes its definition.`,
        ...(disks?.sentences ?? [
          `Its disks are kept. \`berth delete ${guestWord(name)} --disks\` can still delete them later.`,
        ]),
      ];
      if (disks !== undefined && options.dryRun !== true) return confirmLoss(sentences, options, session);
      for (const sentence of sentences) session.note(sentence);
      if (options.dryRun !== true) await confirmAction([], options, session);
    },
  };
  await changePolicy(shutDown, { ...options, yes: true }, session);
  if (options.dryRun === true) return;
  await awaitUndefined(name, client, options, session);
  await guest?.run({ kind: "delete-disks", paths: disks?.paths ?? [] });
  const { away } = await guestHosts(client);
  if (away.length > 0)
    return session.note(
      `${name} is deleted on every host but ${away.join(", ")}, so its promise stays as "delete". Repeat the command once all hosts are back.`,
      "yellow",
    );
  const forget = (draft: PolicyDraft) =>
    edit(draft, (editor, promise) => {
      if (promise.state !== "delete") throw new NotEditable("somebody has promised it again meanwhile", promise);
      editor.remove();
    });
  await changePolicy({ command, edit: forget }, { ...options, yes: true, output: "table" }, session);
  session.note(`${name} is deleted.`);
}

function awaitUndefined(name: string, client: AgentClient, options: Options, session: Session): Promise<void> {
  const poll = async (): Promise<Progress> => {
    const hosts = await definingHosts(name, client).catch(asRefusal);
    return hosts.length === 0
      ? { done: true }
      : { done: false, left: `${name} is still defined on ${hosts.join(", ")}` };
  };
  return waitUntil({ poll, timeoutSeconds: parsePeriod("--timeout", options.timeout), what: "the shutdown" }, session);
}
