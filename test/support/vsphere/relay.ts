/** A proxy in front of the simulator, in which a test adds documented behavior of vSphere that the simulator lacks. */
import { generateKeyPairSync } from "node:crypto";
import { once } from "node:events";
import type { IncomingMessage } from "node:http";
import { Agent, createServer, request } from "node:https";
import type { AddressInfo } from "node:net";
import { text } from "node:stream/consumers";
import { hostCertificate } from "../../../packages/agent/src/migration/link/host-certificate.ts";
import type { SimulatedVsphere } from "./start.ts";

export interface SoapCall {
  readonly method: string;
  readonly body: string;
  /** Sends the call, or another body, to the simulator in the caller's session. */
  forward(body?: string): Promise<string>;
}

/** Returns the response, or undefined to leave the call to the simulator. */
export type RelayRule = (call: SoapCall) => Promise<string | undefined> | string | undefined;

export interface VsphereRelay {
  readonly uri: string;
  readonly calls: SoapCall[];
  rule: RelayRule | undefined;
  stop(): void;
}

export async function startRelay({ address, loginFile }: SimulatedVsphere): Promise<VsphereRelay> {
  const [host = "", port] = address.split(":");
  const agent = new Agent({ keepAlive: true, rejectUnauthorized: false });
  const server = createServer(hostCertificate(generateKeyPairSync("ed25519").privateKey), async (incoming, reply) => {
    try {
      const body = await text(incoming);
      const { cookie } = incoming.headers;
      const forward = async (sent = body) => {
        const options = { host, port, agent, path: "/sdk", method: "POST", headers: cookie ? { cookie } : {} };
        const [response] = (await once(request(options).end(sent), "response")) as [IncomingMessage];
        if (!reply.headersSent) reply.setHeader("set-cookie", response.headers["set-cookie"] ?? []);
        return text(response);
      };
      const call = { method: /Body>\s*<(\w+)/.exec(body)?.[1] ?? "", body, forward };
      relay.calls.push(call);
      const answer = (await relay.rule?.(call)) ?? (await forward());
      reply.writeHead(answer.includes("<faultcode>") ? 500 : 200).end(answer);
    } catch {
      reply.destroy();
    }
  });
  await once(server.listen(0, host), "listening");
  const relay: VsphereRelay = {
    uri: `esx://${host}:${(server.address() as AddressInfo).port}/?no_verify=1&login=${loginFile}`,
    calls: [],
    rule: undefined,
    stop: () => {
      server.close().closeAllConnections();
      agent.destroy();
    },
  };
  return relay;
}

export const envelope = (content: string) =>
  `<Envelope xmlns="http://schemas.xmlsoap.org/soap/envelope/" xmlns:xsi="http://www.w3.org/2001/XMLSchema-instance"><Body>${content}</Body></Envelope>`;

export function editObjects(mark: string, edit: (object: string) => string): RelayRule {
  return async ({ forward }) =>
    (await forward()).replace(/<objects>[\s\S]*?<\/objects>/g, (object) =>
      object.includes(mark) ? edit(object) : object,
    );
}

/** Removes the properties whose path starts with `path`, and adds `replacement`. */
export function replaceProperty(object: string, path: string, replacement = ""): string {
  const properties = new RegExp(`<propSet><name>${path}[\\s\\S]*?</propSet>`, "g");
  return object.replace(properties, "").replace("</objects>", () => `${replacement}</objects>`);
}

export const property = (path: string, value: string) => `<propSet><name>${path}</name><val>${value}</val></propSet>`;

export const missingProperty = (path: string, fault: string) =>
  `<missingSet><path>${path}</path><fault><fault xmlns:xsi="http://www.w3.org/2001/XMLSchema-instance" xsi:type="${fault}"/></fault></missingSet>`;

export const withConnectionState = (object: string, state: string) =>
  replaceProperty(object, "runtime.connectionState", property("runtime.connectionState", state));
