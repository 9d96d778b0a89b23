/** Evaluation is synchronous and cannot wait for a socket, so network queries run in a child process. */
import { spawnSync } from "node:child_process";
import type { PolicyWorld, ServerQuestion } from "@berth/policy";
import { readTextOrUndefined } from "@berth/runtime/state/read-text";

const queryScript = `
const { hosts, port, query, bytes } = JSON.parse(require("node:fs").readFileSync(0, "utf8"));
hosts.forEach((host, index) => {
  const socket = require("node:net").connect({ host, port });
  const tell = (answer = Buffer.alloc(0)) => {
    console.log(JSON.stringify([index, answer.subarray(0, bytes).toString()]));
    socket.destroy();
  };
  socket.on("connect", () => (bytes === 0 ? tell() : socket.write(query)));
  socket.on("data", tell).on("end", tell).on("error", () => {});
});`;

/** Limit on a response. As in CFEngine, only the first chunk received is used. */
const responseBytesMax = 4096;

/** Each query runs only once. @param timeoutMs total for all hosts of one query */
export function createServerQuery(timeoutMs = 10_000): NonNullable<PolicyWorld["askServers"]> {
  const known = new Map<string, readonly (string | undefined)[]>();
  return (question) => {
    const key = JSON.stringify(question);
    const responses = known.get(key) ?? runQuery(question, timeoutMs);
    known.set(key, responses);
    return responses;
  };
}

function runQuery({ hosts, port, query, bytes }: ServerQuestion, timeout: number): readonly (string | undefined)[] {
  const input = JSON.stringify({ hosts, port: portOf(port), query, bytes: Math.min(bytes, responseBytesMax) });
  const run = spawnSync(process.execPath, ["-e", queryScript], {
    input,
    timeout,
    killSignal: "SIGKILL",
    encoding: "utf8",
  });
  const lines = (run.stdout ?? "").split("\n").slice(0, -1);
  const responses = new Map(lines.map((line) => JSON.parse(line) as [number, string]));
  return hosts.map((_, index) => responses.get(index));
}

function portOf(port: string): number {
  if (/^\d+$/.test(port)) return Number(port);
  const rows = (readTextOrUndefined("/etc/services") ?? "")
    .split("\n")
    .map((line) => line.replace(/#.*/, "").split(/\s+/));
  return Number.parseInt(rows.find((row) => row[1]?.endsWith("/tcp") && row.includes(port))?.[1] ?? "", 10);
}
