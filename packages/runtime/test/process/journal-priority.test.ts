import { spawnSync } from "node:child_process";
import { expect, test } from "vitest";

const program = `
  import { fstatSync } from "node:fs";
  import { createAgentLog } from "${new URL("../../src/process/agent-log.ts", import.meta.url)}";
  const { dev, ino } = fstatSync(Number(process.argv[1]), { bigint: true });
  process.env.JOURNAL_STREAM = dev + ":" + ino;
  const log = createAgentLog({ level: "info" });
  log.info("A", "a");
  log.warn("B", "b");`;

/** @param journal the descriptor that systemd would have connected to the journal */
const prefixes = (journal: number) =>
  spawnSync(process.execPath, ["--input-type=module", "-e", program, String(journal)], {
    encoding: "utf8",
  }).stderr.match(/^.*?\{/gm);

test("a warning has its priority in the journal, and stays plain JSON elsewhere", () => {
  expect(prefixes(2)).toEqual(["{", "<4>{"]);
  expect(prefixes(1)).toEqual(["{", "{"]);
});
