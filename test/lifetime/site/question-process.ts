/** Runs one `berth` command as on a terminal. It prints a line when the command asks, and reads the answer. */
import { once } from "node:events";

const [checkout, ...words] = process.argv.slice(2);
const { processTerminal } = await import(`${checkout}/packages/cli/src/core/terminal.ts`);
const { main } = await import(`${checkout}/packages/cli/src/index.ts`);

let output = "";
const write = (text: string) => {
  output += text;
};
const sink = { isTerminal: false, columns: undefined, write };
let answer: Promise<string> | undefined;
const prompter = {
  ask() {
    if (answer === undefined) console.log(JSON.stringify({ code: 0, output }));
    answer ??= once(process.stdin, "data").then(String);
    return answer;
  },
  countDown: async () => false,
};
const code = await main(words, { ...processTerminal(), stdout: sink, stderr: sink, prompter }).catch((error: Error) => {
  write(String(error.stack));
  return "crashed";
});
process.stdout.write(`${JSON.stringify({ code, output })}\n`, () => process.exit());
