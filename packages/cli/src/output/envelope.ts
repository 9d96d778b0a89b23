/** The agent's envelope for JSON and YAML output, also used by commands that need no agent. */
export { apiVersion, type Envelope, envelope, type Unreachable } from "@berth/agent/status/items/envelope";
