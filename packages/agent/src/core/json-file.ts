import { readOrUndefined } from "@berth/runtime/state/read-text";
import type { z } from "zod";

/** Returns undefined if the file is missing, unreadable or of another format. No guarantee may depend on it. */
export function readJsonFile<Content>(path: string, schema: z.ZodType<Content>): Content | undefined {
  try {
    return schema.parse(JSON.parse(readOrUndefined(path) ?? ""));
  } catch {
    return undefined;
  }
}
