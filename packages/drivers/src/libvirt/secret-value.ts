import { existsSync, readdirSync } from "node:fs";
import { normalUuid } from "@berth/domain-xml";
import { AgentError } from "@berth/runtime/agent-error";
import type { DiskAuth } from "@berth/storage";
import { type Connection, connect, LibvirtError, type Secret } from "node-libvirt";
import { isLibvirtCode, libvirtFailure, unreachable } from "./libvirt-failure.ts";

/**
 * Returns a secret's value: undefined if libvirt has no such secret, and empty if the secret has no value.
 * @throws AgentError on libvirt errors, and for a private secret
 */
export async function readSecretValue(uri: string, auth: DiskAuth): Promise<Uint8Array | undefined> {
  const connection = await connect(uri, { deadlineMs: 5_000 }).catch((error: unknown) => {
    throw unreachable(uri, error);
  });
  const isNamed = ({ uuid, usageType, usageId }: Secret) =>
    auth.uuid === undefined ? usageType === auth.type && usageId === auth.usage : uuid === normalUuid(auth.uuid);
  try {
    const secret = (await connection.secrets.list({ noPrivate: true })).find(isNamed);
    if (secret !== undefined) return await connection.secrets.value(secret);
    if (!(await connection.secrets.list({ private: true })).some(isNamed)) return undefined;
  } catch (error) {
    if (error instanceof LibvirtError && error.code === "VIR_ERR_NO_SECRET") return new Uint8Array();
    throw libvirtFailure(error);
  } finally {
    await connection.close();
  }
  throw new AgentError("REFUSED", `libvirt does not reveal the private secret ${auth.uuid ?? auth.usage}`);
}

export async function lacksValue({ secrets }: Connection, secret: Secret): Promise<boolean> {
  try {
    await secrets.value(secret);
    return false;
  } catch (error) {
    if (isLibvirtCode(error, "VIR_ERR_NO_SECRET")) return true;
    throw error;
  }
}

/**
 * libvirt does not say whether a private secret has a value, but it stores the value in a file beside the definition.
 * An ephemeral secret has neither file.
 */
export function lacksValueFile({ uuid }: Secret): boolean {
  const directory = "/etc/libvirt/secrets";
  if (!existsSync(`${directory}/${uuid}.xml`)) return false;
  return readdirSync(directory).filter((name) => name.startsWith(uuid)).length === 1;
}
