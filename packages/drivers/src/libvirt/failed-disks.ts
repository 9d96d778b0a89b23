import { connect } from "node-libvirt";

const disksMax = 16;

/** Uses a dedicated connection, because the call queries the guest's process, which may hang with its storage. */
export async function failedDisks(uri: string, name: string): Promise<readonly string[]> {
  const connection = await connect(uri, { readOnly: true });
  try {
    const { errors } = await connection.domains.diskErrors(await connection.domains.lookupByName(name), disksMax);
    return errors.map(({ disk, error }) => (error === "no-space" ? `${disk} (no space)` : disk));
  } finally {
    await connection.close();
  }
}
