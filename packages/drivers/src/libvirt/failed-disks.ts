import { connect } from "node-libvirt";

const disksMax = 16;

/** Such as `vda (no space)`. The guest's own process is asked, which may hang with its storage: so on a connection that nothing else needs. */
export async function failedDisks(uri: string, name: string): Promise<readonly string[]> {
  const connection = await connect(uri, { readOnly: true });
  try {
    const { errors } = await connection.domains.diskErrors(await connection.domains.lookupByName(name), disksMax);
    return errors.map(({ disk, error }) => (error === "no-space" ? `${disk} (no space)` : disk));
  } finally {
    await connection.close();
  }
}
