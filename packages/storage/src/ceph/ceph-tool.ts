import { AgentError, reasonOf } from "@berth/runtime/agent-error";
import type { DiskAuth, DiskSource, StorageHost } from "../backend.ts";
import { ToolError, type ToolOptions } from "../run-tool.ts";

type Command = readonly [string, ...string[]];

/**
 * Runs `rbd`, `rados` or `ceph` as the same client that QEMU uses for this disk: with its user, key, monitors and
 * configuration file. Without a key from libvirt, the tool uses the user's keyring in /etc/ceph, if there is one.
 *
 * @param command the connection options are inserted after its first `programWords` words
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
    if (!(error instanceof ToolError)) throw error;
    if (problem !== undefined && /no keyring|unable to find a keyring/.test(error.output))
      throw new AgentError("OPERATION_FAILED", `${problem}, and /etc/ceph has no keyring for ${clientName(disk)}`);
    throw new ToolError(error.summary, error.exit, reportable(error.output, disk));
  }
}

/** Ceph quotes a key that it cannot decode, and warns about a missing ceph.conf even if the disk needs none. */
function reportable(output: string, { servers, configFile }: DiskSource): string {
  const lines = output.replaceAll(/(?<=failed to decode key) '[^']*'/g, "").split("\n");
  const needsFile = servers.length === 0 || configFile !== undefined;
  const aboutFile = /did not load config file|Errors while parsing config file|can't open ceph\.conf/;
  return lines.filter((line) => needsFile || !aboutFile.test(line)).join("\n");
}

export function secretProblem({ uuid, usage }: DiskAuth, value: Uint8Array | undefined): string | undefined {
  if (value === undefined) return `libvirt has no secret ${uuid ?? usage}`;
  return value.length === 0 ? `libvirt's secret ${uuid ?? usage} has no value (\`virsh secret-set-value\`)` : undefined;
}

export function clientName({ auth }: DiskSource): string {
  return `client.${auth?.user ?? "admin"}`;
}

async function keyOf({ auth }: DiskSource, host: StorageHost): Promise<{ key?: string; problem?: string }> {
  if (auth === undefined) return {};
  try {
    const value = await host.secret(auth);
    const problem = secretProblem(auth, value);
    return problem === undefined ? { key: Buffer.from(value ?? []).toString("base64") } : { problem };
  } catch (error) {
    return { problem: reasonOf(error) };
  }
}
