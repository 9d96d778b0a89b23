import type { Stats } from "node:fs";
import { AgentError, reasonOf } from "@berth/runtime/agent-error";
import { FileRefused, readBytes } from "@berth/runtime/state/read-file";
import { decodeSecret } from "@berth/runtime/state/stored-text";
import { parse } from "yaml";
import { z } from "zod";

export interface VsphereLogin {
  readonly user: string;
  readonly password: string;
  /** Changes whenever the file is written or replaced, and reveals nothing about the password. */
  readonly version: string;
}

const shape = z.strictObject({ user: z.string().min(1), password: z.string() });

/** Called for each login, so that a changed password needs no restart. @throws AgentError HYPERVISOR_UNREACHABLE */
export function readLogin(path: string): VsphereLogin {
  const { text, version } = readPrivately(path);
  let content: unknown;
  try {
    content = parse(text);
  } catch {
    // The parser's error is dropped: it quotes the offending line, which may contain the password.
  }
  const login = shape.safeParse(content);
  if (login.success) return { ...login.data, version };
  throw refused(
    path,
    "it does not contain a user and a password",
    "write two lines: `user: NAME` and `password: 'PASSWORD'`",
  );
}

/** Checks and reads the file through one descriptor, so that it cannot be swapped in between. */
function readPrivately(path: string): { text: string; version: string } {
  let version = "";
  const inspect = ({ uid, mode, ino, ctimeMs, size }: Stats) => {
    if ((mode & 0o077) !== 0) throw refused(path, "it is readable by other users", `chmod 600 ${path}`);
    if (uid !== 0 && uid !== process.getuid?.())
      throw refused(path, "it belongs to another user", `chown root ${path}`);
    version = `${ino} ${ctimeMs} ${size}`;
  };
  try {
    return { text: decodeSecret(readBytes(path, "secret", { inspect })), version };
  } catch (cause) {
    if (cause instanceof AgentError && !(cause instanceof FileRefused)) throw cause;
    throw refused(
      path,
      cause instanceof FileRefused ? cause.reason : reasonOf(cause),
      "write user and password for vSphere into it, with mode 600",
    );
  }
}

function refused(path: string, why: string, remedy: string): AgentError {
  return new AgentError("HYPERVISOR_UNREACHABLE", `the login for vSphere in ${path} cannot be used: ${why}`, {
    remedy,
  });
}
