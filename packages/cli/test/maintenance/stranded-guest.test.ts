import type { AgentClient } from "@berth/agent/api/client";
import type { MovePlan } from "@berth/agent/migration/calls";
import { expect, it } from "vitest";
import type { Session } from "../../src/core/session.ts";
import { MoveProgress } from "../../src/migration/move-progress.ts";

it("does not announce a restart elsewhere for a guest that no other host can run", async () => {
  const items = Object.entries({ pinned: null, web: "h2" }).map(([guest, to]) => ({
    guest,
    from: "h1",
    to,
    phase: "boot",
  }));
  const notes: string[] = [];
  const session = { terminal: { stderr: {} }, note: (text: string) => notes.push(text) };
  const client = { move: async () => ({ items }) };
  const progress = new MoveProgress(client as unknown as AgentClient, session as unknown as Session, "text");
  await progress.poll(items.map(({ guest, from }) => ({ guest, from }) as MovePlan));
  expect(notes).toEqual([
    "pinned was shut down, and stays off until a host can run it.",
    "web was shut down, to restart on h2.",
  ]);
});
