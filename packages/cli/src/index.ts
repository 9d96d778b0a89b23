export { type ExitCode, exitCodes } from "./core/exit-code.ts";
export type { Terminal, TextSink } from "./core/terminal.ts";
export { main } from "./main.ts";
