import type { Command } from "commander";
import { addClassOptions, addOutputOptions, type ClassOptions, outputChoice } from "../core/options.ts";
import type { OutputChoice, Session } from "../core/session.ts";
import { readPolicy } from "../policy/policy-source.ts";
import { promiseView } from "../views/promise-view.ts";

export function define(command: Command, session: Session): void {
  command.argument("[file...]", "policy files (default: the configured policy)");
  addClassOptions(addOutputOptions(command))
    .addHelpText("after", help)
    .action(async (files: string[], options: ClassOptions & OutputChoice) => {
      const { promises } = await readPolicy(files, options, session);
      await session.list(promiseView, promises, outputChoice(options));
    });
}

const help = `
Variables, lists and bodies are expanded. HERE shows whether the class of environment_host is defined on this host.
No connection is opened and nothing is changed.
`;
