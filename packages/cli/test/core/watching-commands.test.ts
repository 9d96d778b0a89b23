import { beforeEach, describe, expect, it } from "vitest";
import { type FakeAgent, startFakeFleet } from "../support/fake-agent.ts";
import { type Run, run } from "../support/terminal-double.ts";

let agent: FakeAgent;
beforeEach(async () => {
  ({ agent } = await startFakeFleet());
});

function berth(line: string): Promise<Run> {
  return run([...line.split(" "), "--socket", agent.socketPath]);
}

describe("events", () => {
  it("can be filtered by guest and by time", async () => {
    expect((await berth("events web1 -o name")).stdout).toBe("event/1\n");
    expect((await berth("events --since 1h -o name")).stdout).toBe("event/1\nevent/2\n");
  });

  it("are followed until SIGINT", async () => {
    const interrupt = new AbortController();
    const running = run(["events", "-F", "-o", "json", "--socket", agent.socketPath], {
      signal: interrupt.signal,
      onOutput: (text) => {
        if (text.includes('"id":2'))
          agent.emitEvent({ id: 3, life: 1, at: "2026-05-17T12:00:00.000Z", level: "info", code: "NEW", text: "new" });
        if (text.includes('"id":3')) interrupt.abort();
      },
    });
    const { exitCode, stdout } = await running;
    expect(exitCode).toBe(0);
    expect(
      stdout
        .trim()
        .split("\n")
        .map((line) => JSON.parse(line).id),
    ).toEqual([1, 2, 3]);
  });

  it("exit with 3 if the connection to the agent is lost", async () => {
    const { exitCode } = await run(["events", "-F", "--socket", agent.socketPath], {
      onOutput: () => void agent.close(),
    });
    expect(exitCode).toBe(3);
  });
});

describe("--watch", () => {
  it("keeps retrying while the agent is unreachable", async () => {
    const interrupt = new AbortController();
    const { exitCode, stderr } = await run(["get", "hosts", "-w", "--socket", agent.socketPath], {
      signal: interrupt.signal,
      onOutput: (text) => {
        if (text.startsWith("NAME")) void agent.close();
        if (text.includes("retrying")) interrupt.abort();
      },
    });
    expect({ exitCode, told: stderr.includes("no agent answers") }).toEqual({ exitCode: 0, told: true });
  });

  it("refreshes the screen until SIGINT", async () => {
    const interrupt = new AbortController();
    let screens = 0;
    const { exitCode } = await run(["get", "hosts", "-w", "--socket", agent.socketPath], {
      signal: interrupt.signal,
      onOutput: (text) => {
        if (text.startsWith("NAME")) screens += 1;
        if (screens === 2) interrupt.abort();
      },
    });
    expect({ exitCode, screens }).toEqual({ exitCode: 0, screens: 2 });
  });
});
