import { AgentError } from "@berth/runtime/agent-error";

/** A back end could not make a disk writable on this host. */
export class DiskAccessError extends AgentError {}
