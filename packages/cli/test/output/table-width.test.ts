import { expect, it } from "vitest";
import { startFakeFleet } from "../support/fake-agent.ts";
import { run } from "../support/terminal-double.ts";

const words = (text: string) => text.split(/\s+/).sort();

it.each(["events", "get guests", "get hosts", "get claims", "get promises", "peers", "plan --fleet"])(
  "`berth %s` fits a terminal of 100 columns and loses no word",
  async (line) => {
    const { agent } = await startFakeFleet();
    const text = "the disk of this guest is missing ".repeat(6);
    agent.emitEvent({ id: 900, life: 1, at: new Date(0).toISOString(), level: "alarm", code: "DISK_MISSING", text });
    const argv = [...line.split(" "), "--color=never", "--socket", agent.socketPath];
    const [piped, onTerminal] = [await run(argv), await run(argv, { isTerminal: true })];
    expect(onTerminal.stdout.split("\n").filter(({ length }) => length > 100)).toEqual([]);
    expect(words(onTerminal.stdout)).toEqual(words(piped.stdout));
    expect(piped.stdout).toMatch(/^(\S.*\n)+$/);
  },
);
