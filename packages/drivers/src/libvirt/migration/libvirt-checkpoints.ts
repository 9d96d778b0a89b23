import type { Checkpoint, Connection, Domain } from "node-libvirt";
import type { GuestCheckpoints } from "../../migration-driver.ts";
import { isLibvirtCode } from "../libvirt-failure.ts";

export function libvirtCheckpoints({ checkpoints }: Connection, domain: () => Promise<Domain>): GuestCheckpoints {
  const list = async (): Promise<readonly Checkpoint[]> => {
    try {
      return await checkpoints.list(await domain(), { topological: true });
    } catch (error) {
      // A transient guest that has migrated away leaves no metadata behind.
      if (isLibvirtCode(error, "VIR_ERR_NO_SUPPORT", "VIR_ERR_NO_DOMAIN")) return [];
      throw error;
    }
  };
  return {
    async read() {
      const texts: string[] = [];
      for (const checkpoint of await list()) texts.push(await checkpoints.xml(checkpoint));
      return texts;
    },
    async forget() {
      for (const checkpoint of (await list()).toReversed())
        await checkpoints.delete(checkpoint, { metadataOnly: true });
    },
    async redefine(xml, validate) {
      try {
        await checkpoints.create(await domain(), xml, { redefine: true, validate });
        return true;
      } catch (error) {
        if (!validate || !isLibvirtCode(error, "VIR_ERR_CHECKPOINT_INCONSISTENT")) throw error;
        // The checkpoint is still defined, because its children need their parent and their bitmaps may be intact.
        await checkpoints.create(await domain(), xml, { redefine: true });
        return false;
      }
    },
  };
}
