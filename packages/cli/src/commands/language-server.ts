import type { Command } from "commander";
import { readHostConfig } from "../host-config.ts";
import { addClassOptions, type ClassOptions } from "../options.ts";
import type { Session } from "../session.ts";

export function define(command: Command, session: Session): void {
  addClassOptions(command)
    .option("--stdio", "use standard input and output (always the case; accepted because many editors pass it)")
    .addHelpText("after", help)
    .action(async (options: ClassOptions) => {
      const [{ createConnection }, { EditedPolicies }, { serve }] = await Promise.all([
        import("vscode-languageserver/node"),
        import("@berth/agent/policy/edited-policies"),
        import("../editor/language-server.ts"),
      ]);
      const config = await readHostConfig(options, session);
      const classes = [...config.classes, ...(options.define ?? [])];
      const connection = createConnection(process.stdin, process.stdout);
      const ended = new Promise<void>((done) => process.stdin.once("close", done));
      serve(connection, new EditedPolicies({ ...config, classes }));
      await ended;
    });
}

const help = `
An editor starts this; docs/writing-policy.md shows how to set it up. It speaks the Language Server Protocol:
diagnostics while you type, completion, hover documentation, and go to definition for bundles and bodies.
`;
