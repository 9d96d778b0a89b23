import { expect, it } from "vitest";
import { showFleet } from "../support/shown-agent.ts";
import { run } from "../support/terminal-double.ts";

const words = (text: string) => text.split(/\s+/).sort();

it.each(["events", "get guests", "get hosts", "get claims", "get promises", "peers", "plan --fleet"])(
  "`berth %s` fits a terminal of 100 columns and loses no word",
  async (line) => {
    const { agent } = await showFleet();
    const text = "the disk of this guest is missing ".repeat(6);
    agent.say({ id: 900, life: 1, at: new Date(0).toISOString(), level: "alarm", code: "DISK_MISSING", text });
    const argv = [...line.split(" "), "--color=never", "--socket", agent.socketPath];
    const [piped, shown] = [await run(argv), await run(argv, { isTerminal: true })];
    expect(shown.stdout.split("\n").filter(({ length }) => length > 100)).toEqual([]);
    expect(words(shown.stdout)).toEqual(words(piped.stdout));
    expect(piped.stdout).toMatch(/^(\S.*\n)+$/);
  },
);
