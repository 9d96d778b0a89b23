/** Runs many `berth` commands in one process, which saves their start-up and lets one real signal reach them all. */
import { createInterface } from "node:readline";

const sources = `${process.argv[2]}/packages/cli/src`;
const { processTerminal } = await import(`${sources}/core/terminal.ts`);
const { main } = await import(`${sources}/index.ts`);
const terminal = processTerminal();
process.setMaxListeners(0);

createInterface(process.stdin).on("line", async (request) => {
  const { id, line }: { id: number; line: string } = JSON.parse(request);
  let output = "";
  const write = (text: string) => {
    output += text;
  };
  const sink = { isTerminal: false, columns: undefined, write };
  const code = await main(line.split(" "), { ...terminal, stdout: sink, stderr: sink }).catch((error: Error) => {
    write(String(error.stack));
    return "crashed";
  });
  console.log(JSON.stringify({ id, code, output }));
});
