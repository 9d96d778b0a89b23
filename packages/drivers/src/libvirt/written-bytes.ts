import { connect } from "node-libvirt";

const deadlineMs = 5_000;

/** Uses a dedicated connection, because the call queries the guest's process, which may hang with its storage. */
export async function writtenBytes(uri: string, name: string): Promise<number | undefined> {
  try {
    await using connection = await connect(uri, { readOnly: true });
    const domain = await connection.domains.lookupByName(name, { deadlineMs });
    return (await connection.domains.blockStats(domain, "", { deadlineMs })).writtenBytes;
  } catch {
    return undefined;
  }
}
