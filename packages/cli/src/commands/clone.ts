import { randomUUID } from "node:crypto";
import { importedPolicy } from "@berth/agent/converge/imported-policy";
import { creationTagName } from "@berth/agent/policy/creation-tag";
import { deviceTag } from "@berth/policy";
import type { Command } from "commander";
import { parseGuest } from "../core/resource-name.ts";
import type { Session } from "../core/session.ts";
import { addChangeOptions } from "../guests/change-options.ts";
import { creationTags } from "../guests/creation-tags.ts";
import { requireGuestName, requireHostClass } from "../guests/guest-options.ts";
import { refuseExisting, refusePromised } from "../guests/push-guest.ts";
import { RemoteGuest } from "../guests/remote-guest.ts";
import { stateDirOf } from "../membership/fleet-options.ts";
import { changePolicy, type PolicyChange } from "../policy/change-policy.ts";
import type { SignOptions } from "../policy/sign.ts";

interface Options extends SignOptions {
  readonly host?: string;
  readonly down?: true;
}

export function define(command: Command, session: Session): void {
  command
    .argument("<guest>", "guest/NAME or NAME")
    .argument("<name>", "the name of the clone")
    .option("--host <class>", "hosts that may run the clone (default: those of the original)")
    .option("--down", "promise the clone as down, so that you can prepare its disks first");
  addChangeOptions(command).action((text: string, name: string, options: Options) =>
    clone(parseGuest(text), name, options, session),
  );
}

async function clone(original: string, name: string, options: Options, session: Session): Promise<void> {
  requireGuestName(name);
  if (options.host !== undefined) requireHostClass(options.host);
  const guest = await RemoteGuest.find(original, options, session);
  await refuseExisting(name, options, session);
  const task = { kind: "clone", name, uuid: randomUUID() } as const;
  const plan = await guest.plan(task);
  const state = options.down ? "down" : "create";
  const created = await creationTags(name, await stateDirOf(options, session));
  let isCopied = false;
  const change: PolicyChange = {
    command: `clone ${original} ${name}`,
    edit(draft) {
      refusePromised(name, draft.guests);
      const { type, hostClass, meta: tags } = draft.promiseOf(original);
      // The definition already has what the first two describe.
      const dropped = ["cloud_", deviceTag, creationTagName];
      const meta = [...tags.filter((tag) => !dropped.some((prefix) => tag.trim().startsWith(prefix))), ...created];
      const existing = [{ name, type, state, meta, xml: plan.xml ?? "" } as const];
      return draft.append([name], (appending) =>
        importedPolicy({ existing, environmentHost: options.host ?? hostClass }, appending),
      );
    },
    announce() {
      for (const sentence of plan.sentences) session.note(sentence);
      session.note(
        options.down
          ? `${name} stays off until its environment_state is "create".`
          : `${name} starts once it is copied.`,
      );
    },
    async prepare() {
      await guest.run(task, plan);
      isCopied = true;
      session.note(`Copying on ${guest.host}: 100%`);
    },
  };
  await changePolicy(change, { ...options, yes: true }, session).catch((error: unknown) => {
    if (isCopied) session.note(`The copies stay on ${guest.host}: ${plan.paths?.join(" ")}`);
    throw error;
  });
}
