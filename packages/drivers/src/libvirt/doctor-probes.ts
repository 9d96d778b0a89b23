import { rm } from "node:fs/promises";
import { doctorDomains, hookProof } from "@berth/model";
import { reasonOf } from "@berth/runtime/agent-error";
import { type Connection, connect, type Domain } from "node-libvirt";
import { isLibvirtCode } from "./libvirt-failure.ts";
import { migrationSockets } from "./migration/migration-files.ts";

/** `unknown` means that the probe itself could not run. */
export type ProbeResult = { readonly is: "working" } | { readonly is: "broken" | "unknown"; readonly why: string };

const deadlineMs = 20_000;

/** The hook works if libvirt relays a refusal from `berth hook`, which requires the script, Node and Berth. */
export function probeHook(uri: string): Promise<ProbeResult> {
  return connected(uri, async (connection) => {
    try {
      await connection.domains.destroy(await startPaused(connection, doctorDomains.hook), {});
      return { is: "broken", why: "it started a domain that the hook refuses" };
    } catch (error) {
      if (reasonOf(error).includes(hookProof)) return { is: "working" };
      if (!isLibvirtCode(error, "VIR_ERR_HOOK_SCRIPT_FAILED")) throw error;
      return { is: "broken", why: reasonOf(error) };
    }
  });
}

/** Has QEMU listen on a migration socket. `use` connects to the socket, and returns the reason if that fails. */
export function probeMigrationSocket(
  uri: string,
  use: (path: string) => Promise<string | undefined>,
): Promise<ProbeResult> {
  return connected(uri, async (connection) => {
    const domain = await startPaused(connection, doctorDomains.socket);
    try {
      const { disks: path } = await migrationSockets(connection, domain.name);
      await rm(path, { force: true });
      const why = await connection.monitor
        .execute(domain, "nbd-server-start", { addr: { type: "unix", data: { path } } })
        .then(
          () => use(path),
          (error: unknown) => {
            // Only an error from QEMU that names the socket shows that sockets are broken.
            if (!reasonOf(error).includes(path)) throw error;
            return `QEMU cannot create its socket: ${reasonOf(error)}`;
          },
        );
      await rm(path, { force: true });
      return why === undefined ? { is: "working" } : { is: "broken", why };
    } finally {
      await connection.domains.destroy(domain, {});
    }
  });
}

async function connected(uri: string, probe: (connection: Connection) => Promise<ProbeResult>): Promise<ProbeResult> {
  try {
    await using connection = await connect(uri, { deadlineMs });
    return await probe(connection);
  } catch (error) {
    return { is: "unknown", why: reasonOf(error) };
  }
}

/** The probe domain has no devices and never executes. libvirt destroys it when the connection ends in any way. */
function startPaused({ domains }: Connection, name: string): Promise<Domain> {
  const devices = "<devices><controller type='usb' model='none'/><memballoon model='none'/></devices>";
  const xml = `<domain type='qemu'><name>${name}</name><memory unit='MiB'>16</memory><os><type>hvm</type></os>${devices}</domain>`;
  return domains.createXml(xml, { paused: true, autodestroy: true });
}
