import { spawn } from "node:child_process";
import { once } from "node:events";
import { text } from "node:stream/consumers";
import { expect, it } from "vitest";

it("waits for a token that arrives late on stdin", async () => {
  const source = new URL("../../src/membership/token-input.ts", import.meta.url);
  // Accessing `process.stdin` makes the pipe non-blocking.
  const program = `import { readToken } from "${source}";
    process.stdin.isTTY;
    console.error("reads");
    console.log(await readToken("-", { terminal: {} }));`;
  const child = spawn(process.execPath, ["--input-type=module", "--eval", program]);
  const output = text(child.stdout);
  await once(child.stderr, "data");
  child.stdin.end(" late\n");
  expect(await output).toBe("late\n");
});
