import type { Diagnostic, Severity } from "@berth/model";
import { promiseTypes } from "../language/language-names.ts";

/** Role of an incomplete set of policy files: an `entry` has an entry point, and a `library` has none. */
export type PolicyPart = "entry" | "library";

const unhandledPromiseTypes: ReadonlySet<string> = new Set(
  promiseTypes.filter(
    (type) => !/^(?:vars|classes|meta|defaults|methods|reports|services|guest_environments)$/.test(type),
  ),
);

/** Maximum number of diagnostics kept. Authors fix a few at a time anyway. */
const findingsMax = 200;

/** Maximum number of candidates for a spelling suggestion, which bounds the time spent on hostile policies. */
export const candidatesMax = 1000;

export class CheckFindings {
  readonly found: Diagnostic[] = [];
  /** False after syntax errors: values may then come from error recovery, and definitions may be missing. */
  readonly complete: boolean;

  /** Set if other files of the policy may be missing. */
  readonly part: PolicyPart | undefined;

  constructor(complete: boolean, part?: PolicyPart) {
    this.complete = complete;
    this.part = part;
  }

  /** If set, the files must define every body that they use, as for cf-promises. */
  hasCommonControl = false;
  isFull = false;

  /** Generally an error only if the promise affects guests and no file that was not loaded could define the name. */
  severityOfMissing(promiseType: string | undefined, code: string): Severity {
    if (this.hasCommonControl && code === "POLICY_UNDEFINED_BODY") return "error";
    if (promiseType !== undefined && unhandledPromiseTypes.has(promiseType)) return "warning";
    if (this.hasCommonControl && code === "POLICY_WRONG_ARGUMENT_COUNT") return "error";
    if (this.part === "entry" && promiseType === "guest_environments") return "error";
    return this.part === undefined ? "error" : "warning";
  }

  /** An undefined `inherit_from` body contributes no attributes, which matters only for guests. */
  severityOfInheritance(bodyType: string): Severity {
    return bodyType.startsWith("environment_") && this.part === undefined ? "error" : "warning";
  }

  add(diagnostic: Diagnostic): void {
    if (!this.isFull) this.isFull = this.found.push(diagnostic) >= findingsMax;
  }
}
