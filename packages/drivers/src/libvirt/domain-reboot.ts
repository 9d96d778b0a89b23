import { connect } from "node-libvirt";

/** Uses a dedicated connection, because libvirt first tries the guest agent, which may take a minute to respond. */
export async function rebootDomain(uri: string, name: string, force: boolean): Promise<void> {
  const connection = await connect(uri);
  try {
    const domain = await connection.domains.lookupByName(name);
    await (force ? connection.domains.reset(domain) : connection.domains.reboot(domain));
  } finally {
    await connection.close();
  }
}
