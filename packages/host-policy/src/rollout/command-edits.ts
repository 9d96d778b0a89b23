/**
 * A command such as `berth new` changes the fleet's policy, but nobody's own files. The policy lists those changes, so
 * that a later push of such files can be refused. The list stays until somebody's own files have the change too.
 */
import { z } from "zod";
import { editsText, type PolicyContent, withEditsText } from "./policy-bundle.ts";
import { changeKey, type PromiseChange } from "./promise-changes.ts";

const schema = z.object({
  version: z.literal(1),
  /** The command that made this very policy. */
  command: z.string().optional(),
  /** The job and step that made this very policy, so that a resumed job does not repeat its edit. */
  job: z.string().optional(),
  /** Identifies the pulled copy and the operator that this very policy came from. */
  source: z.string().optional(),
  /** The number of the policy that this one replaced, so that only a rollback repeats an earlier bundle. */
  parent: z.number().optional(),
  edits: z.array(
    z.object({ kind: z.enum(["guest", "network"]), name: z.string(), part: z.string(), command: z.string() }),
  ),
});

export type CommandEdits = z.infer<typeof schema>;

export async function commandEditsOf(content: PolicyContent): Promise<CommandEdits> {
  return schema.safeParse(JSON.parse((await editsText(content)) ?? "null")).data ?? { version: 1, edits: [] };
}

/** A change of the whole promise replaces every edit of it. */
export function replaces(change: PromiseChange, edit: Pick<PromiseChange, "kind" | "name" | "part">): boolean {
  return changeKey(change) === changeKey(change.part === "promise" ? { ...edit, part: "promise" } : edit);
}

/**
 * Carries the list over to a policy that was made from `base` by `changes`. A push of pulled files has no `command`.
 */
export async function withCommandEdits(
  content: PolicyContent,
  base: PolicyContent | CommandEdits,
  changes: readonly PromiseChange[],
  { command, job, source, parent }: Pick<CommandEdits, "command" | "job" | "source" | "parent">,
): Promise<PolicyContent> {
  const { edits } = "edits" in base ? base : await commandEditsOf(base);
  const kept = edits.filter((edit) => !changes.some((change) => replaces(change, edit)));
  const added = command === undefined ? [] : changes.map(({ kind, name, part }) => ({ kind, name, part, command }));
  const list: CommandEdits = { version: 1, command, job, source, parent, edits: [...kept, ...added] };
  return (command ?? source) === undefined && kept.length === 0
    ? content
    : withEditsText(content, JSON.stringify(list));
}
