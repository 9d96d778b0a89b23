import type { Severity } from "@berth/model";
import type { XmlElement } from "./xml-tree.ts";

export interface SpecError {
  readonly severity: Severity;
  readonly code: string;
  readonly message: string;
  readonly offset: number;
  readonly hint?: string;
  readonly length?: number;
}

export function errorAt(code: string, message: string, at: XmlElement, hint?: string): SpecError {
  const length = at.name.length + 1;
  return { severity: "error", code, message, offset: at.offset, length, ...(hint === undefined ? {} : { hint }) };
}
