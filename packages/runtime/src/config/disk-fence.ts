import { accessSync, constants, statSync } from "node:fs";
import type { PromisedGuest } from "@berth/claims";

export const diskFencePattern = /^(?:none|wait|(?:\/\S+|"\/[^"\n]+"|'\/[^'\n]+')(?: +\S+)*)$/;

export const diskFenceNeeds = "one of none, wait, or a command with its absolute path is needed";

export function diskFenceOf(setting: string): PromisedGuest["diskFence"] {
  if (setting === "none") return undefined;
  return setting === "wait" ? "confirmed" : "command";
}

/**
 * Splits the command into the program and its arguments. Quotes are recognized only around a whole word or the value of
 * `name=`. Other quotes and all backslashes are literal, for compatibility with earlier releases and because passwords
 * may contain them.
 */
export function diskFenceWords(setting: string): readonly string[] {
  const words = setting.matchAll(/([\w-]+=)?(?:"([^"]*)"|'([^']*)')(?= |$)|\S+/g);
  return [...words].map(([word, name = "", double, single]) => {
    const quoted = double ?? single;
    return quoted === undefined ? word : name + quoted;
  });
}

export function diskFenceFault(setting: string): string | undefined {
  if (diskFenceOf(setting) !== "command") return undefined;
  return programFault(diskFenceWords(setting)[0] ?? "");
}

export function programFault(file: string): string | undefined {
  try {
    if (!statSync(file).isFile()) return `${file} is not a file`;
    accessSync(file, constants.X_OK);
    return undefined;
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === "EACCES" ? `${file} is not executable` : `${file} does not exist`;
  }
}
