import { connect } from "node-libvirt";

/** On a connection of its own, because libvirt first tries the guest agent, which may take a minute to answer. */
export async function rebootDomain(uri: string, name: string, force: boolean): Promise<void> {
  const connection = await connect(uri);
  try {
    const domain = await connection.domains.lookupByName(name);
    await (force ? connection.domains.reset(domain) : connection.domains.reboot(domain));
  } finally {
    await connection.close();
  }
}
