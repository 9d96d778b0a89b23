/** A sequence as text: its layout on the first line, and then one step on each. `#` begins a comment. */
import type { Layout } from "./oracle/model.ts";
import { parseStep } from "./steps/all-steps.ts";
import { type Step, stepText } from "./steps/step.ts";

export interface Sequence {
  readonly layout: Layout;
  readonly steps: readonly Step[];
}

export function sequenceText({ layout, steps }: Sequence): string {
  return [`fleet ${layout.settings} ${layout.third} ${layout.storage}`, ...steps.map(stepText), ""].join("\n");
}

export function parseSequence(text: string): Sequence {
  const [first = "", ...lines] = text
    .split("\n")
    .map((line) => line.replace(/#.*/, "").trim())
    .filter(Boolean);
  const [, settings, third, storage = "share"] =
    /^fleet (defaults|production) (hypervisor|witness)(?: (share|ceph|(?<=defaults witness )drbd))?$/.exec(first) ?? [];
  if (!settings)
    throw new Error(
      `a sequence begins with "fleet defaults|production hypervisor|witness [share|ceph]" or "fleet defaults witness drbd", not "${first}"`,
    );
  return { layout: { settings, third, storage } as Layout, steps: lines.map(parseStep) };
}

/**
 * Omits ever smaller runs of steps, as long as the sequence still fails.
 * @param failingPart returns the steps that have led to the same failure, or undefined
 */
export async function shorten(
  failed: Sequence,
  failingPart: (candidate: Sequence) => Promise<readonly Step[] | undefined>,
): Promise<Sequence> {
  let { steps } = failed;
  for (let size = Math.ceil(steps.length / 2); size >= 1; size = Math.floor(size / 2))
    for (let start = 0; start + size < steps.length; ) {
      const shorter = await failingPart({ ...failed, steps: steps.toSpliced(start, size) });
      if (shorter !== undefined && shorter.length < steps.length) steps = shorter;
      else start += size;
    }
  return { ...failed, steps };
}
