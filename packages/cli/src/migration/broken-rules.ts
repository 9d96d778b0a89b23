import type { MovePlan } from "@berth/agent/migration/calls";
import type { Session } from "../core/session.ts";

/** The operator's choice of a host overrides the placement rules, so they only cause warnings. */
export function warnOfBrokenRules({ broken_rules = [] }: { readonly broken_rules?: Rules }, session: Session): void {
  for (const { reason } of broken_rules) session.note(`warning: ${reason}.`, "yellow");
}

type Rules = Readonly<MovePlan["broken_rules"]>;
