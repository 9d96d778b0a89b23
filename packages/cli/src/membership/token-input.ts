import { readBytes } from "@berth/runtime/state/read-file";
import { decodeSecret } from "@berth/runtime/state/stored-text";
import { CliError } from "../core/cli-error.ts";
import type { Session } from "../core/session.ts";

export const tokenSources =
  "`-` reads it from stdin; if omitted, it is read from BERTH_TOKEN or a prompt. All three keep it out of process lists";

/** @throws CliError USAGE if there is no token */
export async function readToken(typed: string | undefined, { terminal }: Session): Promise<string> {
  const provided =
    typed === "-"
      ? decodeSecret(readBytes("/dev/stdin", "secret", { allowPipe: true }))
      : (typed ?? terminal.environment.BERTH_TOKEN);
  const token = (provided ?? (await terminal.prompter?.ask("Token: ", true)))?.trim();
  if (token) return token;
  throw new CliError("USAGE", "a token is needed: in BERTH_TOKEN, on stdin with `-`, or as the argument", {
    remedy: "Create one with `berth token create` on the host with the fleet key.",
  });
}
