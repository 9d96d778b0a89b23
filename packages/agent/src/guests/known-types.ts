/**
 * Every hypervisor that this host ever used is polled, because a poll that omitted one would report its guests as off.
 */
import { join } from "node:path";
import { type GuestType, guestTypes, isGuestType } from "@berth/model";
import { AgentError, reasonOf } from "@berth/runtime/agent-error";
import { writeFileAtomically } from "@berth/runtime/state/atomic-file";
import { readUtf8 } from "@berth/runtime/state/read-file";

/** Path of the file, which has one type per line. An operator who permanently removes a hypervisor deletes its line. */
export function knownTypesPath(stateDir: string): string {
  return join(stateDir, "hypervisors");
}

/** Returns an empty list if the file does not exist. @throws AgentError STATE_FILE_UNAVAILABLE, STATE_FILE_CORRUPT */
export function readKnownTypes(stateDir: string): readonly GuestType[] {
  const text = readKnown(stateDir);
  const types = text === undefined ? [] : typesIn(text);
  if (types !== undefined) return types;
  throw new AgentError("STATE_FILE_CORRUPT", `${knownTypesPath(stateDir)} contains an unknown guest type`, {
    remedy: "write one type per line, such as kvm",
  });
}

/**
 * Rewrites a file that was truncated within a type name, for example by a full disk or an interrupted copy. The first
 * letter identifies each type.
 *
 * @returns a warning for the operator, or undefined if the file was intact
 */
export function repairKnownTypes(stateDir: string): string | undefined {
  const text = readKnown(stateDir);
  if (text === undefined || text.endsWith("\n")) return undefined;
  const path = knownTypesPath(stateDir);
  if (text === "") {
    return `${path} is empty: only hypervisors that the policy or the configuration names are monitored; add a line for each other type that has guests here`;
  }
  const types = typesIn(text);
  // An editor may omit the final newline.
  if (types === undefined || isGuestType(lastLine(text))) return undefined;
  try {
    writeKnownTypes(stateDir, types);
  } catch {
    // The next start interprets the truncated file the same way.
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

/** Undefined if a line is not a guest type. An unterminated last line may be a unique prefix. */
function typesIn(text: string): readonly GuestType[] | undefined {
  const last = lastLine(text);
  const candidates = guestTypes.filter((type) => last !== "" && type.startsWith(last));
  const lines = text
    .slice(0, text.length - last.length)
    .split(/\r?\n/)
    .filter((line) => line !== "");
  const types = lines.filter(isGuestType);
  if (types.length < lines.length || (last !== "" && candidates.length !== 1)) return undefined;
  return [...new Set([...types, ...candidates])];
}

function lastLine(text: string): string {
  return text.slice(text.lastIndexOf("\n") + 1);
}

/** File system errors propagate. */
export function writeKnownTypes(stateDir: string, types: readonly GuestType[]): void {
  writeFileAtomically(knownTypesPath(stateDir), `${[...types].sort().join("\n")}\n`);
}
