import { AgentError } from "@berth/runtime/agent-error";

export class DiskAccessError extends AgentError {}
