import type { Command } from "commander";
import { readHostConfig } from "../core/host-config.ts";
import { addClassOptions, type ClassOptions } from "../core/options.ts";
import type { Session } from "../core/session.ts";

export function define(command: Command, session: Session): void {
  addClassOptions(command)
    .option("--stdio", "use standard input and output (always the case; accepted because many editors pass it)")
    .addHelpText("after", help)
    .action(async (options: ClassOptions) => {
      const [{ createConnection }, { EditedPolicies }, { serve }, { limitMessages }] = await Promise.all([
        import("vscode-languageserver/node"),
        import("@berth/host-policy/edited-policies"),
        import("../editor/language-server.ts"),
        import("../editor/message-limit.ts"),
      ]);
      const config = await readHostConfig(options, session);
      const classes = [...config.classes, ...(options.define ?? [])];
      const messages = process.stdin.pipe(limitMessages());
      const connection = createConnection(messages, process.stdout);
      const ended = new Promise<void>((done, fail) => {
        messages.once("end", done).once("error", (error) => {
          // The library exits the process on `close`, which would happen before the error is printed.
          messages.removeAllListeners("close");
          process.stdin.destroy();
          fail(error);
        });
      });
      serve(connection, new EditedPolicies({ ...config, classes }));
      await ended;
    });
}

const help = `
An editor starts this; docs/editors.md shows how to set it up. It speaks the Language Server Protocol:
diagnostics while you type, completion, hover documentation, and go to definition for bundles and bodies.
`;
