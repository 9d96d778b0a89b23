import { once } from "node:events";
import { connect } from "node:net";
import { migrationSocketPaths } from "@berth/drivers/libvirt/migration/migration-files";
import { doctorDomains } from "@berth/model";
import { reasonOf } from "@berth/runtime/agent-error";
import { takeSocket } from "./link-ends.ts";

/** Connects to doctor's test domain as a migration would. @returns the reason for a failure, or undefined */
export async function checkMigrationSocket(): Promise<string | undefined> {
  const { disks: path } = migrationSocketPaths(doctorDomains.socket);
  if (!takeSocket(path)) return `the agent cannot find or take over ${path}`;
  const socket = connect(path);
  try {
    await once(socket, "data", { signal: AbortSignal.timeout(4_000) });
    return undefined;
  } catch (error) {
    return `the agent cannot use ${path}: ${reasonOf(error)}`;
  } finally {
    socket.destroy();
  }
}
