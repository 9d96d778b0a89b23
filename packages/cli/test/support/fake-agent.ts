import { join } from "node:path";
import { startApi } from "@berth/agent/api/start-api";
import type { AgentEvent } from "@berth/agent/core/events/event-file";
import { onTestFinished } from "vitest";
import { fakeAgent, recordingLog, type FakeAgent as UnservedAgent } from "../../../../test/support/fake-agent.ts";
import { testDirectory } from "../../../../test/support/test-directory.ts";
import { fleetEvents, fleetSnapshot } from "./fleet-fixture.ts";

/** The fake agent, served on a socket. */
export interface FakeAgent extends Omit<UnservedAgent, "emit" | "listeners"> {
  readonly socketPath: string;
  emitEvent(event: AgentEvent): void;
  close(): Promise<void>;
}

export interface FakeFleet {
  readonly directory: string;
  readonly agent: FakeAgent;
}

export async function startFakeFleet(): Promise<FakeFleet> {
  const directory = testDirectory();
  const socketPath = join(directory, "agent.sock");
  const agent = fakeAgent(fleetSnapshot, directory);
  for (const event of fleetEvents) agent.emit(event);
  const config = { socketPath, socketGroup: "", httpListen: "", httpNames: [] };
  const api = await startApi({ agent, config, log: recordingLog().log });
  onTestFinished(() => api.close());
  return { directory, agent: { ...agent, socketPath, emitEvent: agent.emit, close: () => api.close() } };
}
