import { once } from "node:events";
import { createServer, type RequestListener } from "node:http";
import type { AddressInfo } from "node:net";
import { onTestFinished } from "vitest";
import { notification } from "../../src/notify/message.ts";

export const sender = { fleet: "shop", host: "h1", at: "2026-01-01T00:00:00Z" };

export function alarm(headline: string, lines: string[] = []) {
  const started = [
    { code: "X", level: "now" as const, title: "", headline, lines, what_to_do: "", guests: [], needs_look: true },
  ];
  return notification(sender, { outages: [], started, cleared: [] });
}

export async function serve(listener: RequestListener): Promise<string> {
  const server = createServer(listener).listen(0, "127.0.0.1");
  onTestFinished(() => void server.close().closeAllConnections());
  await once(server, "listening");
  return `http://ann:s3cret@127.0.0.1:${(server.address() as AddressInfo).port}/T0KEN`;
}
