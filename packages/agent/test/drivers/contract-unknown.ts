import type { PollOptions } from "@berth/drivers/hypervisor";
import { AgentError } from "@berth/runtime/agent-error";
import { expect, test } from "vitest";
import type { ContractGround } from "../../../../test/support/drivers/contract-host.ts";

const name = "unknowable";
const polls: readonly PollOptions[] = [{ brief: true }, {}, { skipMonitor: true }, { sizes: true }];

export function testUnknownState(fixture: ContractGround): void {
  const poll = async (options: PollOptions): Promise<string> => {
    try {
      const domain = (await fixture.hypervisor.observe(options)).domains.find((one) => one.name === name);
      if (domain?.state !== "unknown") return domain?.state ?? "absent";
      return domain.unknownReason ? "unknown" : "unknown without a reason";
    } catch (error) {
      if (error instanceof AgentError) return "poll failed";
      throw error;
    }
  };

  test("a guest whose state cannot be read is unknown or fails the poll, and is known again afterwards", async () => {
    const { arrangeUnknown } = fixture.host;
    await fixture.arrange(name, "running");
    expect(await poll({})).toBe("running");
    if (arrangeUnknown !== undefined) {
      const undo = await arrangeUnknown(name);
      try {
        for (const options of polls) expect(["unknown", "poll failed"]).toContain(await poll(options));
      } finally {
        await undo();
      }
      await fixture.reconnect();
      await expect.poll(() => poll({}), { timeout: 20_000 }).toBe("running");
    }
    await fixture.remove(name);
  });
}
