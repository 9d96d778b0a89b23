import { getPriority, setPriority } from "node:os";
import { parentPort } from "node:worker_threads";
import { AgentError, type AgentErrorCode, reasonOf } from "@berth/runtime/agent-error";
import type { BerthConfig } from "@berth/runtime/config/berth-config";
import { type CheckedEdit, editNewest, type PolicyChange } from "./edit-newest.ts";
import { applyEdit, type GuestEdit } from "./guest-edit.ts";

export interface EditRequest extends Pick<PolicyChange, "command" | "job"> {
  readonly config: BerthConfig;
  readonly guest: string;
  readonly edit: GuestEdit;
  readonly hasClaims: boolean;
}

export type EditResponse =
  | CheckedEdit
  | { readonly code: AgentErrorCode; readonly message: string; readonly remedy?: string | undefined };

// On Linux this lowers only this thread's priority, to that of an operator's command.
setPriority(Math.max(0, getPriority()));

parentPort?.on("message", async ({ config, guest, edit, hasClaims, ...change }: EditRequest) => {
  const [guests, key] = [edit.kind === "clone" ? [guest, edit.name] : [guest], JSON.stringify([guest, edit])];
  const editing = editNewest(
    {
      ...change,
      guests,
      key,
      isPreview: change.job === undefined,
      edit: (draft) => applyEdit(guest, edit, draft, config),
    },
    config,
    hasClaims,
  );
  const response: EditResponse = await editing.catch((error: unknown) => {
    const known = error instanceof AgentError ? error : undefined;
    return { code: known?.code ?? "OPERATION_FAILED", message: reasonOf(error), remedy: known?.remedy };
  });
  parentPort?.postMessage(response);
});
