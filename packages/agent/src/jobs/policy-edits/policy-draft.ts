import type { PolicyLoad } from "@berth/host-policy/policy-load-types";
import { type PolicyContent, withAppended, withReplaced } from "@berth/host-policy/rollout/policy-bundle";
import type { EnvironmentPromise, GuestPromise } from "@berth/model";
import { NotEditable, PromiseEditor, parsePolicy } from "@berth/policy";
import { AgentError } from "@berth/runtime/agent-error";
import type { Appending } from "../../converge/generated-policy.ts";
import { notFound } from "../../operations/host-checks.ts";

export interface EditedPolicy {
  readonly content: PolicyContent;
  /** The guests and networks whose promises may have changed. */
  readonly names: readonly string[];
  /** Whether the edit adds these promises. */
  readonly adds?: true;
  /** The one of `names` that the edit removes nevertheless. */
  readonly removes?: string;
  readonly warning?: string;
}

/** The path of a file inside the pushed policy, which is evaluated in a temporary directory. */
const bundleName = (file: string) => file.replace(/^.*\/policy-check-\w+\/unpacked\//, "");

/** The fleet's newest policy, and the edits that a command can make to it. */
export class PolicyDraft {
  readonly content: PolicyContent;
  /** Undefined if the fleet has no policy yet. */
  readonly load: PolicyLoad | undefined;

  constructor(content: PolicyContent, load: PolicyLoad | undefined) {
    this.content = content;
    this.load = load;
  }

  get promises(): readonly EnvironmentPromise[] {
    return [...(this.load?.promises ?? []), ...(this.load?.guarded ?? [])];
  }

  get guests(): readonly GuestPromise[] {
    return this.promises.filter((each) => each.kind === "guest");
  }

  /** @throws AgentError NOT_FOUND */
  promiseOf(guest: string): GuestPromise {
    const promise = this.guests.find(({ name }) => name === guest);
    if (promise !== undefined) return promise;
    throw notFound(
      `the fleet's policy has no guest "${guest}"`,
      guest,
      this.guests.map(({ name }) => name),
    );
  }

  /** Returns a class of the guest's `environment_host` that no other bundle can see. */
  localHostClass({ hostClass, bundle }: Pick<GuestPromise, "hostClass" | "bundle">): string | undefined {
    const promises = [...(this.load?.sources ?? [])]
      .flatMap(([file, text]) => (text.includes("classes") ? parsePolicy(text, file).ast.blocks : []))
      .flatMap((block) =>
        block.kind === "bundle" && block.name.text === bundle.split(":").at(-1) ? block.sections : [],
      )
      .flatMap((section) => (section.promiseType.text === "classes" ? section.promises : []))
      .filter(({ attributes }) => !attributes.some(({ name }) => ["scope", "persistence"].includes(name.text)));
    return hostClass.split(/\W+/).find((name) => promises.some(({ promiser }) => promiser.text === name));
  }

  async append(names: readonly string[], textOf: (appending: Appending | undefined) => string): Promise<EditedPolicy> {
    const blocks = [...(this.load?.sources ?? [])].flatMap(([file, text]) => parsePolicy(text, file).ast.blocks);
    const hasSequence = blocks.some(
      (block) => block.kind === "body" && block.attributes.some(({ name }) => name.text === "bundlesequence"),
    );
    const appending = this.load && { keepsMain: !hasSequence, taken: new Set(blocks.map(({ name }) => name.text)) };
    return { content: await withAppended(this.content, textOf(appending)), names, adds: true };
  }

  /** @throws AgentError REFUSED, with the line, if the promise is handwritten in a way that a command cannot change */
  async edit(guest: string, change: (editor: PromiseEditor, promise: GuestPromise) => void): Promise<EditedPolicy> {
    const [promise, sources] = [this.promiseOf(guest), this.load?.sources ?? new Map<string, string>()];
    try {
      const editor = new PromiseEditor(sources, promise);
      change(editor, promise);
      let { content } = this;
      for (const [file, text] of editor.files) {
        const next = await withReplaced(content, bundleName(file), sources.get(file) ?? "", text);
        if (next === undefined)
          throw new NotEditable(`${bundleName(file)} is not plain UTF-8, or is not part of the pushed policy`, promise);
        content = next;
      }
      return { content, names: [guest] };
    } catch (error) {
      if (!(error instanceof NotEditable)) throw error;
      const file = bundleName(error.position.file);
      throw new AgentError(
        "REFUSED",
        `${file}:${error.position.line}: a command cannot change ${guest} safely, because ${error.message}`,
        {
          remedy: `Nothing was changed. \`berth policy edit ${file}\` opens the policy.`,
        },
      );
    }
  }
}
