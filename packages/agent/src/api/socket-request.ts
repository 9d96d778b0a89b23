import { type ClientRequest, type IncomingMessage, request } from "node:http";
import { connect } from "node:net";
import { AgentError, type AgentErrorCode, conditionOf } from "@berth/runtime/agent-error";

export interface SocketTarget {
  readonly socketPath: string;
  /** Timeout for the whole request. @default 5000 */
  readonly deadlineMs?: number;
  readonly body?: object;
}

/** The agent responds from memory, so an agent that takes this long is treated as unreachable. */
const defaultDeadlineMs = 5_000;
/** Response size limit. A snapshot of 10,000 guests is about 20 MB. */
const responseBytesMax = 268_435_456;

/** @throws AgentError see {@link toAgentError} */
export async function textRequest(target: SocketTarget, path: string): Promise<string> {
  const { reply, done } = open(target, path);
  try {
    const response = await reply;
    const text = await read(response);
    if ((response.statusCode ?? 500) >= 300) throw refusal(response.statusCode ?? 500, text, target);
    return text;
  } catch (error) {
    throw toAgentError(error, target);
  } finally {
    done();
  }
}

export async function* lineRequest(target: SocketTarget, path: string, signal: AbortSignal): AsyncGenerator<string> {
  const first = open(target, path, signal);
  let response: IncomingMessage;
  try {
    response = await first.reply;
  } catch (error) {
    if (signal.aborted) return;
    throw toAgentError(error, target);
  } finally {
    first.done();
  }
  if ((response.statusCode ?? 500) >= 300) throw refusal(response.statusCode ?? 500, await read(response), target);
  try {
    yield* linesOf(response, signal);
  } catch (error) {
    if (!signal.aborted) throw toAgentError(error, target);
  }
}

async function* linesOf(response: IncomingMessage, signal: AbortSignal): AsyncGenerator<string> {
  let rest = "";
  response.setEncoding("utf8");
  signal.addEventListener("abort", () => response.destroy(), { once: true });
  for await (const chunk of response as AsyncIterable<string>) {
    const lines = (rest + chunk).split("\n");
    rest = lines.pop() ?? "";
    for (const line of lines) if (line !== "") yield line;
  }
}

/** The deadline applies until `done` is called. It uses no abort signal, which a short command would have to load. */
function open(target: SocketTarget, path: string, signal?: AbortSignal) {
  const { socketPath, body, deadlineMs = defaultDeadlineMs } = target;
  let stream: ClientRequest | IncomingMessage | undefined;
  const timer = setTimeout(() => stream?.destroy(timeoutError(target)), deadlineMs);
  const reply = new Promise<IncomingMessage>((resolve, reject) => {
    const text = body === undefined ? undefined : JSON.stringify(body);
    const headers =
      text === undefined ? {} : { "content-type": "application/json", "content-length": Buffer.byteLength(text) };
    const method = text === undefined ? "GET" : "POST";
    // Bypass Node's HTTP agent, which would try to derive a server name that a socket path does not have.
    const createConnection = () => connect(socketPath);
    const clientRequest: ClientRequest = request({ createConnection, path, method, headers, signal });
    stream = clientRequest;
    clientRequest.once("response", (response) => {
      stream = response;
      resolve(response);
    });
    clientRequest.on("error", reject);
    clientRequest.end(text);
  });
  return { reply, done: () => clearTimeout(timer) };
}

function read(response: IncomingMessage): Promise<string> {
  const chunks: Buffer[] = [];
  let size = 0;
  response.on("data", (chunk: Buffer) => {
    size += chunk.length;
    if (size <= responseBytesMax) chunks.push(chunk);
    else response.destroy(new AgentError("OPERATION_FAILED", "the agent's response is too large"));
  });
  return new Promise((resolve, reject) => {
    response.on("error", reject).on("end", () => resolve(Buffer.concat(chunks).toString("utf8")));
  });
}

function timeoutError({ socketPath, deadlineMs = defaultDeadlineMs }: SocketTarget): AgentError {
  return new AgentError(
    "AGENT_UNREACHABLE",
    `the agent at ${socketPath} did not respond within ${deadlineMs / 1000} s`,
    {
      remedy: "check its log: journalctl -u berth-agent",
      condition: "RESPONSE_LATE",
    },
  );
}

const unreachable: Readonly<Record<string, string>> = {
  ENOENT: "the socket does not exist",
  ENOTDIR: "the socket does not exist",
  ECONNREFUSED: "the socket is stale, left by an agent that died",
  ECONNRESET: "the connection was closed; the agent is stopping",
  EPIPE: "the connection was closed; the agent is stopping",
};

function toAgentError(error: unknown, { socketPath }: SocketTarget): Error {
  if (error instanceof AgentError) return error;
  const { code = "" } = error as NodeJS.ErrnoException;
  if (code === "EACCES" || code === "EPERM") {
    return new AgentError("NOT_AUTHORISED", `permission denied for the agent's socket ${socketPath}`, {
      cause: error,
      remedy: "run it as root, or join the group that owns the socket",
    });
  }
  const why = unreachable[code] ?? (error as Error).message;
  return new AgentError("AGENT_UNREACHABLE", `no agent answers at ${socketPath}: ${why}`, {
    cause: error,
    remedy: "start it with `systemctl start berth-agent` (or `berth agent`), or specify its socket with --socket",
  });
}

const codes: Readonly<Record<number, AgentErrorCode>> = {
  400: "OPERATION_INVALID",
  403: "NOT_AUTHORISED",
  404: "NOT_FOUND",
  405: "OPERATION_INVALID",
  409: "OPERATION_INVALID",
  413: "OPERATION_INVALID",
  503: "AGENT_UNREACHABLE",
};

/** Error codes that are taken over from the response body. For any other code, the HTTP status decides. */
const preservedCodes: readonly AgentErrorCode[] = [
  "NOT_FOUND",
  "OPERATION_INVALID",
  "NOT_AUTHORISED",
  "AGENT_UNREACHABLE",
  "REFUSED",
  "ELSEWHERE",
  "USAGE",
  "POLICY_INVALID",
];

function refusal(status: number, text: string, { socketPath }: SocketTarget): AgentError {
  const body = parseErrorBody(text);
  const code = preservedCodes.find((candidate) => candidate === body?.code) ?? codes[status] ?? "OPERATION_FAILED";
  const message = body?.message ?? `the agent at ${socketPath} responded with status ${status}`;
  const condition = conditionOf(body);
  return new AgentError(code, message, { condition, ...(body?.remedy !== undefined && { remedy: body.remedy }) });
}

function parseErrorBody(
  text: string,
): { readonly code?: string; readonly message?: string; readonly remedy?: string } | undefined {
  try {
    return (JSON.parse(text) as { error?: { code?: string; message?: string; remedy?: string } }).error;
  } catch {
    return undefined;
  }
}
