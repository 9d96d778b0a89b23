import { spawn } from "node:child_process";
import { once } from "node:events";
import { text } from "node:stream/consumers";
import { expect, it } from "vitest";

it("a token on stdin is waited for, however late its writer is", async () => {
  const source = new URL("../../src/membership/given-token.ts", import.meta.url);
  // The look at the terminal is what makes the pipe one that does not block.
  const program = `import { givenToken } from "${source}";
    process.stdin.isTTY;
    console.error("reads");
    console.log(await givenToken("-", { terminal: {} }));`;
  const child = spawn(process.execPath, ["--input-type=module", "--eval", program]);
  const said = text(child.stdout);
  await once(child.stderr, "data");
  child.stdin.end(" late\n");
  expect(await said).toBe("late\n");
});
