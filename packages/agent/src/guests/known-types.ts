/**
 * Types of guests that this host has had, in a small file. A list of domains in which a whole hypervisor is missing would
 * say that its guests are off; so a hypervisor that was ever used is looked at from the start on, also while no policy is
 * in force that mentions it.
 */
import { join } from "node:path";
import { type GuestType, guestTypes, isGuestType } from "@berth/model";
import { AgentError, reasonOf } from "@berth/runtime/agent-error";
import { writeFileAtomically } from "@berth/runtime/state/atomic-file";
import { readUtf8 } from "@berth/runtime/state/read-file";

/** Where they stand, one per line. An operator who takes a hypervisor off a host for good removes its line. */
export function knownTypesPath(stateDir: string): string {
  return join(stateDir, "hypervisors");
}

/** None where there is no such file. @throws AgentError STATE_FILE_UNAVAILABLE, STATE_FILE_CORRUPT */
export function readKnownTypes(stateDir: string): readonly GuestType[] {
  const text = readKnown(stateDir);
  const types = text === undefined ? [] : typesIn(text);
  if (types !== undefined) return types;
  throw new AgentError("STATE_FILE_CORRUPT", `${knownTypesPath(stateDir)} contains an unknown guest type`, {
    remedy: "write one type per line, such as kvm",
  });
}

/**
 * Writes a file anew that was cut off in the middle of a word, as by a full disk or a copy that broke: each type is known by its first letter.
 *
 * @returns what the operator is to be told; undefined where nothing was wrong
 */
export function mendKnownTypes(stateDir: string): string | undefined {
  const text = readKnown(stateDir);
  if (text === undefined || text.endsWith("\n")) return undefined;
  const path = knownTypesPath(stateDir);
  if (text === "") {
    return `${path} is empty: only hypervisors that the policy or the configuration names are monitored; add a line for each other type that has guests here`;
  }
  const types = typesIn(text);
  // A last line without its end is how an editor may leave it.
  if (types === undefined || isGuestType(lastLine(text))) return undefined;
  try {
    writeKnownTypes(stateDir, types);
  } catch {
    // It is read the same way at the next start.
  }
  return `${path} is truncated after "${lastLine(text)}", and is read as ${types.join(", ")}`;
}

function readKnown(stateDir: string): string | undefined {
  const path = knownTypesPath(stateDir);
  try {
    return readUtf8(path, "state");
  } catch (cause) {
    if ((cause as NodeJS.ErrnoException).code === "ENOENT") return undefined;
    throw new AgentError("STATE_FILE_UNAVAILABLE", `${path} cannot be read: ${reasonOf(cause)}`, { cause });
  }
}

/** Undefined where a line is no type. Of the last line a beginning is enough, unless its end is there. */
function typesIn(text: string): readonly GuestType[] | undefined {
  const last = lastLine(text);
  const meant = guestTypes.filter((type) => last !== "" && type.startsWith(last));
  const whole = text
    .slice(0, text.length - last.length)
    .split(/\r?\n/)
    .filter((line) => line !== "");
  const types = whole.filter(isGuestType);
  if (types.length < whole.length || (last !== "" && meant.length !== 1)) return undefined;
  return [...new Set([...types, ...meant])];
}

/** What stands behind the last line end: empty in a whole file. */
function lastLine(text: string): string {
  return text.slice(text.lastIndexOf("\n") + 1);
}

/** Throws what the file system throws. */
export function writeKnownTypes(stateDir: string, types: readonly GuestType[]): void {
  writeFileAtomically(knownTypesPath(stateDir), `${[...types].sort().join("\n")}\n`);
}
