import { AgentError, reasonOf } from "@berth/runtime/agent-error";
import type { DiskSource, StorageHost } from "../backend.ts";
import { ToolError, type ToolOptions } from "../run-tool.ts";

type Command = readonly [string, ...string[]];

/**
 * Runs `rbd`, `rados` or `ceph` as the client that QEMU is for this disk: with its user, key, monitors and configuration file.
 * Without a key from libvirt, the tool uses the user's keyring in /etc/ceph, if there is one.
 *
 * @param command the connection's options are inserted after `programWords` words of it
 * @throws ToolError, or AgentError if there is no key
 */
export async function runCephTool(
  disk: DiskSource,
  host: StorageHost,
  command: Command,
  { programWords = 1, ...options }: Pick<ToolOptions, "timeoutMs"> & { readonly programWords?: number } = {},
): Promise<string> {
  const { key, problem } = await keyOf(disk, host);
  const connection = [
    ...(disk.configFile === undefined ? [] : ["--conf", disk.configFile]),
    ...(disk.servers.length === 0 ? [] : ["-m", disk.servers.join(",")]),
    ...(disk.auth === undefined ? [] : ["--id", disk.auth.user]),
    ...(key === undefined ? [] : ["--keyfile", "-", "--keyring", "/dev/null"]),
  ];
  const [program, ...words] = command;
  try {
    return await host.run([program, ...words.toSpliced(programWords - 1, 0, ...connection)], {
      ...options,
      ...(key !== undefined && { input: key }),
      package: "ceph-common",
    });
  } catch (error) {
    if (
      problem === undefined ||
      !(error instanceof ToolError) ||
      !/no keyring|unable to find a keyring/.test(error.output)
    )
      throw error;
    throw new AgentError("OPERATION_FAILED", `${problem}, and /etc/ceph has no keyring for ${clientName(disk)}`);
  }
}

export function clientName({ auth }: DiskSource): string {
  return `client.${auth?.user ?? "admin"}`;
}

async function keyOf({ auth }: DiskSource, host: StorageHost): Promise<{ key?: string; problem?: string }> {
  if (auth === undefined) return {};
  try {
    const value = await host.secret(auth);
    if (value === undefined) return { problem: `libvirt has no secret ${auth.uuid ?? auth.usage}` };
    return { key: Buffer.from(value).toString("base64") };
  } catch (error) {
    return { problem: reasonOf(error) };
  }
}
