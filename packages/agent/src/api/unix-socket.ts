/**
 * The agent's socket file. A file that a dead agent left is replaced; one behind which an agent answers is not, for two agents on
 * one host would each show half of the truth.
 */
import { spawnSync } from "node:child_process";
import { chmodSync, chownSync, lstatSync, unlinkSync } from "node:fs";
import type { Server } from "node:http";
import { connect } from "node:net";
import { AgentError } from "@berth/runtime/agent-error";
import { readUtf8 } from "@berth/runtime/state/read-file";

/** Bytes that the kernel's `sun_path` holds, its last zero left out (unix(7)). */
const pathBytesMax = 107;
/** Owner and group; others have no business there. */
const socketMode = 0o660;

/**
 * Listens on a path.
 *
 * @throws AgentError STATE_FILE_LOCKED when an agent answers there, STATE_FILE_UNAVAILABLE when it cannot be made, CONFIG_INVALID for a
 *   path that is too long or no socket
 */
export async function listenOnSocket(server: Server, path: string): Promise<void> {
  if (Buffer.byteLength(path) > pathBytesMax) {
    throw new AgentError("CONFIG_INVALID", `${path}: a socket path can have at most ${pathBytesMax} bytes`);
  }
  await clearPath(path);
  await new Promise<void>((resolve, reject) => {
    const fail = (cause: NodeJS.ErrnoException) =>
      reject(new AgentError("STATE_FILE_UNAVAILABLE", `${path}: cannot listen (${cause.code})`, { cause }));
    server.once("error", fail);
    server.listen(path, () => {
      server.off("error", fail);
      resolve();
    });
  });
}

/**
 * Lets a group use the socket. Before this only its owner can: the mode that a new socket has lets no other user write to it.
 *
 * @returns why the group could not be given it; undefined when it was
 */
export function openToGroup(path: string, group: string): string | undefined {
  let problem: string | undefined;
  if (group !== "") {
    try {
      const gid = groupId(group);
      if (gid === undefined) problem = `group ${group} does not exist`;
      else chownSync(path, -1, gid);
    } catch (error) {
      problem = `the group cannot be set (${(error as NodeJS.ErrnoException).code})`;
    }
  }
  chmodSync(path, socketMode);
  return problem;
}

function groupId(group: string): number | undefined {
  if (/^\d+$/.test(group)) return Number(group);
  const line = readUtf8("/etc/group", "state")
    .split("\n")
    .find((one) => one.startsWith(`${group}:`));
  // One of a directory, such as LDAP. Its server may be a guest that waits for this agent.
  const entry = line ?? spawnSync("getent", ["group", "--", group], { encoding: "utf8", timeout: 1_000 }).stdout;
  return entry ? Number(entry.split(":")[2]) : undefined;
}

async function clearPath(path: string): Promise<void> {
  const found = lstatSync(path, { throwIfNoEntry: false });
  if (found === undefined) return;
  if (!found.isSocket())
    throw new AgentError("CONFIG_INVALID", `${path} exists and is not a socket; it was not changed`);
  if (await answers(path)) {
    throw new AgentError("STATE_FILE_LOCKED", `another agent is listening at ${path}`, {
      remedy: "stop it first: systemctl stop berth-agent",
    });
  }
  unlinkSync(path);
}

/** Whether a process accepts connections there. Refused means that its process is gone. */
function answers(path: string): Promise<boolean> {
  return new Promise((resolve, reject) => {
    const socket = connect(path);
    socket.once("connect", () => {
      socket.destroy();
      resolve(true);
    });
    socket.once("error", (cause: NodeJS.ErrnoException) => {
      if (cause.code === "ECONNREFUSED" || cause.code === "ENOENT") resolve(false);
      else
        reject(
          new AgentError(
            "STATE_FILE_UNAVAILABLE",
            `${path}: cannot check whether the socket is in use (${cause.code})`,
            { cause },
          ),
        );
    });
  });
}
