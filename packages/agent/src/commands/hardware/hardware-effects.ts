import * as z from "zod";
import type { Hardware } from "../../guests/guest-calls.ts";

/** What `set`, `attach` or `detach` does to a guest. Sent in API responses, so its field names are fixed. */
export const effectSchema = z.object({
  text: z.string().describe("A sentence without its period."),
  later: z.string().optional().describe("Why a running guest cannot take the change."),
  wanted: z.union([
    z.object({ vcpus: z.number() }),
    z.object({ memory_bytes: z.number() }),
    z.object({ mac: z.string(), present: z.boolean() }),
    z.object({ target: z.string(), present: z.boolean(), source: z.string().optional() }),
  ]),
});

export type Effect = Readonly<z.infer<typeof effectSchema>>;

export function hasEffect(hardware: Hardware, { wanted }: Effect): boolean {
  if ("vcpus" in wanted) return hardware.vcpus === wanted.vcpus;
  if ("memory_bytes" in wanted) return hardware.memory_bytes === wanted.memory_bytes;
  if ("mac" in wanted) return hardware.nics.some(({ mac }) => mac === wanted.mac) === wanted.present;
  const source = hardware.disks.find(({ target }) => target === wanted.target)?.source ?? null;
  return (source !== null && source === (wanted.source ?? source)) === wanted.present;
}

export function effectSentences(guest: string, isActive: boolean, effects: readonly Effect[]): string[] {
  return effects.map(({ text, later }) => {
    const why = isActive ? later : `${guest} is off`;
    return `${text}. This applies ${why === undefined ? "now" : `at the next start, because ${why}`}.`;
  });
}
