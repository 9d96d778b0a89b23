/**
 * A fake cloud on loopback, and an environment in which the SDK can reach nothing else. Without that environment the
 * SDK would look for credentials and a region at its own default addresses, so a test always gets both together.
 */
import { mkdtempSync, rmSync } from "node:fs";
import { createServer, type IncomingMessage, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type AccountTiming, CloudAccount, Refusal } from "./cloud-account.ts";
import { parseForm, textIn, writeResponse } from "./query-form.ts";

/**
 * An injected failure. `lost`: the call is executed, but its response does not arrive. `throttled`: the call is
 * rejected by rate limiting. `garbled`: a proxy responds instead.
 */
export type CallFate = "lost" | "throttled" | "garbled" | Refusal;

export interface CloudCall {
  readonly action: string;
  readonly done: boolean;
  readonly atMs: number;
}

export interface CloudStandin {
  readonly account: CloudAccount;
  readonly endpoint: string;
  readonly calls: readonly CloudCall[];
  /** Failures to inject into the next calls of each action, one per call. */
  readonly fates: Map<string, CallFate[]>;
  /** Access keys that are rejected, each with its error code. */
  readonly refusedKeys: Map<string, string>;
  close(): Promise<void>;
}

/** Starts the fake cloud, and confines this process's SDK to it. */
export async function startCloud(timing: Partial<AccountTiming> = {}): Promise<CloudStandin> {
  const account = new CloudAccount(timing);
  const calls: CloudCall[] = [];
  const fates: CloudStandin["fates"] = new Map();
  const refusedKeys = new Map<string, string>();
  const server = createServer(
    (message, response) => void respond({ account, calls, fates, refusedKeys }, message, response),
  );
  const { promise: listening, resolve } = Promise.withResolvers<void>();
  server.listen(0, "127.0.0.1", resolve);
  await listening;
  const endpoint = `http://127.0.0.1:${(server.address() as AddressInfo).port}/`;
  const restoreEnvironment = confineSdk(endpoint);
  return {
    account,
    endpoint,
    calls,
    fates,
    refusedKeys,
    close: async () => {
      restoreEnvironment();
      server.closeAllConnections();
      await new Promise((closed) => server.close(closed));
    },
  };
}

/** Sets every variable that the SDK reads, so that it reaches only `endpoint`. The returned function restores them. */
export function confineSdk(endpoint: string, region = "test-1"): () => void {
  const directory = mkdtempSync(join(tmpdir(), "berth-cloud-"));
  const variables: Readonly<Record<string, string>> = {
    HOME: directory,
    AWS_CONFIG_FILE: join(directory, "config"),
    AWS_SHARED_CREDENTIALS_FILE: join(directory, "credentials"),
    AWS_EC2_METADATA_DISABLED: "true",
    AWS_ACCESS_KEY_ID: "AKIDEXAMPLE",
    AWS_SECRET_ACCESS_KEY: "not-a-secret",
    AWS_REGION: region,
    AWS_ENDPOINT_URL: endpoint,
  };
  const before = Object.keys(variables).map((name) => [name, process.env[name]] as const);
  Object.assign(process.env, variables);
  return () => {
    for (const [name, value] of before) {
      if (value === undefined) delete process.env[name];
      else process.env[name] = value;
    }
    rmSync(directory, { recursive: true, force: true });
  };
}

interface ServerState {
  readonly account: CloudAccount;
  readonly calls: CloudCall[];
  readonly fates: CloudStandin["fates"];
  readonly refusedKeys: CloudStandin["refusedKeys"];
}

async function respond(
  { account, calls, fates, refusedKeys }: ServerState,
  message: IncomingMessage,
  response: ServerResponse,
) {
  const chunks: Buffer[] = [];
  for await (const chunk of message) chunks.push(chunk as Buffer);
  const { Action: _action, Version: _version, ...request } = parseForm(Buffer.concat(chunks).toString());
  const action = textIn({ Action: _action }, "Action") ?? "";
  const fate = fates.get(action)?.shift();
  const buildResponse = () => {
    if (message.headers.authorization?.startsWith("AWS4-HMAC-SHA256 ") !== true)
      throw new Refusal("AuthFailure", "not signed", 401);
    const keyRefusal = refusedKeys.get(/Credential=(\w+)/.exec(message.headers.authorization)?.[1] ?? "");
    if (keyRefusal !== undefined) throw new Refusal(keyRefusal, "The key is no longer valid.");
    if (fate instanceof Refusal) throw fate;
    if (fate === "garbled") return "<html><body>Please sign in</body></html>";
    if (fate === "throttled") throw new Refusal("RequestLimitExceeded", "Request limit exceeded.", 503);
    return `<${action}Response><requestId>1</requestId>${writeResponse(account.handle(action, request))}</${action}Response>`;
  };
  try {
    const body = buildResponse();
    calls.push({ action, done: true, atMs: performance.now() });
    if (fate === "lost") message.socket.destroy();
    else response.writeHead(200, { "content-type": "text/xml" }).end(body);
  } catch (error) {
    if (!(error instanceof Refusal)) throw error;
    calls.push({ action, done: false, atMs: performance.now() });
    const { code, message: text, status } = error;
    const body = `<Response><Errors><Error>${writeResponse({ Code: code, Message: text })}</Error></Errors><RequestID>1</RequestID></Response>`;
    response.writeHead(status, { "content-type": "text/xml" }).end(body);
  }
}
