/** The mark with which a file or a Ceph image states its fleet. Later releases may add fields to it. */
import { dirname } from "node:path";
import { volumeNameIn } from "@berth/domain-xml";
import * as z from "zod";
import { attempt } from "../kernel-files.ts";

const markSchema = z.object({ version: z.int(), fleet: z.string() });

export function markText(fleet: string): string {
  return JSON.stringify({ version: 1, fleet });
}

/** A missing or damaged mark states no fleet. */
export function fleetsIn(text: string): readonly string[] {
  return attempt(() => [markSchema.parse(JSON.parse(text)).fleet]) ?? [];
}

export function markPath(directory: string, volume: string): string {
  return `${directory}/.${volume}.owner`;
}

/** Returns the files to remove for an image. A volume's mark comes last, so that no volume outlives it. */
export function withMark(path: string): readonly string[] {
  const volume = path.endsWith(".qcow2") ? volumeNameIn(path) : undefined;
  return volume === undefined ? [path] : [path, markPath(dirname(path), volume)];
}
