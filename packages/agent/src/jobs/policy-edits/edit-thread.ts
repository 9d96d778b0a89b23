/** The part of `edit-worker.ts` that runs in the policy thread, or on the main thread if it is quick. */

import { EvaluationTooSlow } from "@berth/host-policy/worker-evaluation";
import { AgentError, type AgentErrorCode, reasonOf } from "@berth/runtime/agent-error";
import type { BerthConfig } from "@berth/runtime/config/berth-config";
import { type CheckedEdit, editNewest, type PolicyChange } from "./edit-newest.ts";
import { applyEdit, type GuestEdit } from "./guest-edit.ts";

export interface EditRequest extends Pick<PolicyChange, "command" | "job" | "isOnMainThread"> {
  readonly config: BerthConfig;
  readonly guest: string;
  readonly edit: GuestEdit;
  readonly hasClaims: boolean;
}

export type EditResponse =
  | CheckedEdit
  | { readonly code: AgentErrorCode; readonly message: string; readonly remedy?: string | undefined };

export function editInThread({ config, guest, edit, hasClaims, ...change }: EditRequest): Promise<EditResponse> {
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
  return editing.catch((error: unknown) => {
    if (error instanceof EvaluationTooSlow) throw error;
    const known = error instanceof AgentError ? error : undefined;
    return { code: known?.code ?? "OPERATION_FAILED", message: reasonOf(error), remedy: known?.remedy };
  });
}
