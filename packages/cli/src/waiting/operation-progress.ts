import { isOpen, type OperationItem } from "@berth/agent/status/items/operation-items";
import type { Pending, Progress } from "./wait.ts";

/** An operation is awaited while it is open. Its caller deals with how it has ended. */
export function progressOf(operation: OperationItem, overrides: Partial<Pending> = {}): Progress {
  return isOpen(operation) ? { done: false, left: operation.detail, ...overrides } : { done: true };
}

export function asSentence({ detail }: OperationItem): string {
  return `${detail.charAt(0).toUpperCase()}${detail.slice(1)}.`;
}
