/** Detects whether a script runs this command although a terminal is attached, so that nobody would answer a prompt. */
import { basename } from "node:path";
import { readUtf8 } from "@berth/runtime/state/read-file";

type CommandLine = readonly string[];

const shells = /^-?(busybox|(ba|da|z|k|mk|a|fi|t?c)?sh)$/;
const unattended = /^(node(js)?|deno|bun|php[\d.]*|python[\d.]*|perl[\d.]*|ruby[\d.]*|g?make|expect|timeout)$/;

export function isRunByScript(): boolean {
  try {
    return includesScript(ancestorsOnTerminal());
  } catch {
    // /proc hides other users' processes, such as sudo's.
    return false;
  }
}

/** @param ancestors command lines of the ancestor processes, starting with the parent */
export function includesScript(ancestors: readonly CommandLine[]): boolean {
  for (const [index, [command = "", ...args]] of ancestors.entries()) {
    // npx runs a command through `sh -c`, and Berth's launcher may stay as its parent.
    if (ancestors[index + 1]?.[0]?.startsWith("npm exec") || /(^|\/)berth(\.js)?$/.test(args[0] ?? "")) continue;
    if (shells.test(basename(command))) return args.some((arg) => !arg.startsWith("-"));
    if (unattended.test(basename(command))) return true;
  }
  return false;
}

/**
 * Returns the ancestors' command lines, up to but excluding the program that provides the terminal, such as sshd or
 * tmux. The walk continues through sudo, which passes on its caller's terminal.
 */
function ancestorsOnTerminal(): readonly CommandLine[] {
  const ancestors: CommandLine[] = [];
  for (let child = statOf(process.pid); child.parent > 1; ) {
    const commandLine = readUtf8(`/proc/${child.parent}/cmdline`, "state").split("\0").filter(Boolean);
    const parent = statOf(child.parent);
    if (parent.terminal !== child.terminal && basename(commandLine[0] ?? "") !== "sudo") break;
    ancestors.push(commandLine);
    child = parent;
  }
  return ancestors;
}

function statOf(pid: number): { readonly parent: number; readonly terminal: number } {
  const stat = readUtf8(`/proc/${pid}/stat`, "state");
  const fields = stat.slice(stat.lastIndexOf(")") + 2).split(" ");
  return { parent: Number(fields[1]), terminal: Number(fields[4]) };
}
