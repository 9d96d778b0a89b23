/** The configuration must allow these functions, because evaluating a policy should have no side effects. */
import { data, scalar } from "../evaluate/policy-value.ts";
import type { CommandResult, CommandStream } from "../evaluate/policy-world.ts";
import { type Argument, type FunctionContext, type FunctionFamily, parameter } from "./function-types.ts";

const shells = ["noshell", "useshell", "powershell"] as const;
const streams = ["both", "stdout", "stderr"] as const;
const command = [parameter("command"), parameter("shell", "string", shells)];
const commandWithStream = [...command, parameter("stream", "string", streams)];

export const commandFunctions = {
  execresult: {
    parameters: commandWithStream,
    optional: 1,
    returns: "string",
    apply: (args, context, position) => {
      const result = runCommand("execresult", args, context, position);
      return result?.exitCode === undefined ? undefined : scalar(result.output.trimEnd());
    },
  },
  execresult_as_data: {
    parameters: commandWithStream,
    optional: 1,
    returns: "data",
    apply: (args, context, position) => {
      const result = runCommand("execresult_as_data", args, context, position);
      if (result?.exitCode === undefined) return undefined;
      const exitCode = { kind: "number" as const, text: String(result.exitCode) };
      return data(
        new Map<string, string | typeof exitCode>([
          ["exit_code", exitCode],
          ["output", result.output.trimEnd()],
        ]),
      );
    },
  },
  returnszero: {
    parameters: command,
    returns: "class",
    apply: (args, context, position) => runCommand("returnszero", args, context, position)?.ok,
  },
} satisfies FunctionFamily;

export function runCommand(
  name: string,
  args: readonly Pick<Argument, "text">[],
  context: FunctionContext,
  position: Argument["position"],
): CommandResult | undefined {
  const { allowCommands, world } = context;
  if (!allowCommands || world.runCommand === undefined) {
    const message = `${name} runs a command during policy evaluation; it is disabled unless the configuration sets allow_execresult`;
    context.recordUncertainty(`${name}, which runs no command without allow_execresult`, position);
    context.fail("POLICY_COMMANDS_NOT_ALLOWED", message, position, "warning");
    return undefined;
  }
  const shell = shells.find((each) => each === args[1]?.text) ?? "noshell";
  const stream: CommandStream = streams.find((each) => each === args[2]?.text) ?? "both";
  const text = args[0]?.text ?? "";
  if (shell === "noshell" && !/^\s*["']?\//.test(text)) {
    const message = `${name}: without a shell, the command must be an absolute path, not ${JSON.stringify(text)}`;
    context.fail("POLICY_COMMAND_PATH", message, position, "warning");
    return { ok: false, output: "" };
  }
  return world.runCommand(text, shell, stream);
}
