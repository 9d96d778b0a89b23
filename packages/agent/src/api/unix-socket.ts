/** A stale socket file is replaced, but a live one is not: two agents would each report part of the host's state. */
import { spawnSync } from "node:child_process";
import { chmodSync, chownSync, lstatSync, unlinkSync } from "node:fs";
import type { Server } from "node:http";
import { connect } from "node:net";
import { AgentError } from "@berth/runtime/agent-error";
import { readUtf8 } from "@berth/runtime/state/read-file";

/** Capacity of the kernel's `sun_path`, without the terminating NUL (unix(7)). */
const pathBytesMax = 107;
const socketMode = 0o660;

/** @throws AgentError CONFIG_INVALID */
export function checkSocketPath(path: string): void {
  if (Buffer.byteLength(path) > pathBytesMax)
    throw new AgentError("CONFIG_INVALID", `${path}: a socket path can have at most ${pathBytesMax} bytes`);
}

/** @throws AgentError STATE_FILE_LOCKED if in use, CONFIG_INVALID if too long or no socket, STATE_FILE_UNAVAILABLE */
export async function listenOnSocket(server: Server, path: string): Promise<void> {
  checkSocketPath(path);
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

/** Until this call, only the socket's owner can connect. @returns the reason for a failure, or undefined */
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
    .find((candidate) => candidate.startsWith(`${group}:`));
  // The group may come from a directory service such as LDAP. Its server may be a guest that waits for this agent,
  // hence the timeout.
  const entry = line ?? spawnSync("getent", ["group", "--", group], { encoding: "utf8", timeout: 1_000 }).stdout;
  return entry ? Number(entry.split(":")[2]) : undefined;
}

async function clearPath(path: string): Promise<void> {
  const found = lstatSync(path, { throwIfNoEntry: false });
  if (found === undefined) return;
  if (!found.isSocket())
    throw new AgentError("CONFIG_INVALID", `${path} exists and is not a socket; it was not changed`);
  if (await isListening(path)) {
    throw new AgentError("STATE_FILE_LOCKED", `another agent is listening at ${path}`, {
      remedy: "stop it first: systemctl stop berth-agent",
    });
  }
  unlinkSync(path);
}

function isListening(path: string): Promise<boolean> {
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
