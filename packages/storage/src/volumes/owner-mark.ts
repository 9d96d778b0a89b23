/** The mark with which a volume states whose it is. Later releases may add fields to it. */
import { dirname } from "node:path";
import { volumeNameIn } from "@berth/domain-xml";
import * as z from "zod";
import { attempt } from "../kernel-files.ts";

/** The mark of an adopted volume has only the fleet. */
export const markSchema = z.object({
  fleet: z.string(),
  pool: z.string().optional(),
  /** The guest for which the volume was created. A guest that is not defined yet has no UUID. */
  guest: z.string().optional(),
  uuid: z.string().optional(),
  /** Its id, or the tag from which it gets one. Release 0.5.0 has stored none. */
  id: z.string().optional(),
  /** The hosts that have a replica. */
  hosts: z.array(z.string()).readonly().optional(),
});

export type VolumeMark = z.infer<typeof markSchema>;

export function markText(mark: VolumeMark): string {
  return JSON.stringify({ version: 1, ...mark });
}

/** A missing or damaged mark states nothing. */
export function marksIn(text: string): readonly VolumeMark[] {
  return attempt(() => [markSchema.parse(markSchema.extend({ version: z.int() }).parse(JSON.parse(text)))]) ?? [];
}

export function markPath(directory: string, volume: string): string {
  return `${directory}/.${volume}.owner`;
}

/** Returns the files to remove for an image. A volume's mark comes last, so that no volume outlives it. */
export function withMark(path: string): readonly string[] {
  const volume = path.endsWith(".qcow2") ? volumeNameIn(path) : undefined;
  return volume === undefined ? [path] : [path, markPath(dirname(path), volume)];
}
