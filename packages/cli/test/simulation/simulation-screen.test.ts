import type { SimulationStatus, TimelineEntry } from "@berth/sandbox/simulation-status";
import { describe, expect, it } from "vitest";
import { Session } from "../../src/core/session.ts";
import { openScreen } from "../../src/simulation/simulation-screen.ts";

function sessionOn(isTerminal: boolean): { readonly session: Session; readonly output: () => string } {
  let written = "";
  const write = (text: string) => {
    written += text;
  };
  const sink = { isTerminal, columns: 80, write };
  const terminal = {
    stdout: sink,
    stderr: sink,
    environment: { NO_COLOR: "1" },
    nowMs: () => 0,
    interruptSignal: () => new AbortController().signal,
  };
  const unused = () => Promise.reject(new Error("not asked for here"));
  return { session: new Session({ terminal, run: unused, wholeProgram: unused }), output: () => written };
}

const status = (totalMs = 0): SimulationStatus => ({
  upMs: 1_000,
  profile: "fast",
  folder: "/tmp/x",
  guests: [],
  cuts: [],
  story: [],
  hosts: [{ name: "h1", powered: true, agent: "running", deadMan: "running" }],
  overlap: { totalMs, intervals: 1 },
});
const line = (weight: TimelineEntry["weight"]): TimelineEntry => ({ atMs: 1, who: "h1", text: `a ${weight}`, weight });

describe("the screen of a simulation", () => {
  it("draws a live view on the alternate screen, and restores the terminal exactly once", () => {
    const { session, output } = sessionOn(true);
    const screen = openScreen(session, "the footer");
    screen.printEvent(line("effect"));
    screen.show(status());
    screen.close();
    screen.close();
    expect(output().startsWith("\u001b[?1049h\u001b[?25l\u001b[Hberth sim   1 host ")).toBe(true);
    expect(output()).toContain("the footer");
    expect(output()).not.toContain("an effect");
    expect(output().split("\u001b[?1049l")).toHaveLength(2);
  });

  it("prints one line per event without escape sequences if stdout is not a terminal", () => {
    const { session, output } = sessionOn(false);
    const screen = openScreen(session, "the footer");
    for (const weight of ["cause", "detail", "effect", "alarm"] as const) screen.printEvent(line(weight));
    for (const totalMs of [0, 0, 7, 7]) screen.show(status(totalMs));
    screen.close();
    expect(
      output()
        .split("\n")
        .map((text) => text.trim()),
    ).toEqual(["+0.001s  h1    a cause", "+0.001s  h1    a effect", "+0.001s  h1    a alarm", "OVERLAP 7 ms", ""]);
  });
});
