import { once } from "node:events";
import { existsSync } from "node:fs";
import { request } from "node:http";
import { type AddressInfo, createServer } from "node:net";
import { beforeEach, describe, expect, it, onTestFinished } from "vitest";
import { fakeAgent } from "../../../../test/support/fake-agent.ts";
import { oneHost } from "../../../../test/support/snapshot-builder.ts";
import { isServedName, parseHttpAddress } from "../../src/api/http-address.ts";
import { ApiFixture } from "./api-fixture.ts";

let fixture: ApiFixture;
beforeEach(() => {
  fixture = new ApiFixture();
});

describe("the HTTP listener", () => {
  const get = async (address: string, path: string, headers: Record<string, string> = {}, method = "GET") => {
    const [host, port] = address.split(":");
    return await new Promise<{ status: number; text: string }>((resolve, reject) => {
      const clientRequest = request({ host, port, path, headers, method, agent: false }, (response) => {
        let text = "";
        response.setEncoding("utf8").on("data", (chunk: string) => {
          text += chunk;
        });
        response.on("end", () => resolve({ status: response.statusCode ?? 0, text }));
      });
      clientRequest.on("error", reject);
      clientRequest.end();
    });
  };

  it("serves health, readiness and metrics, but not the API", async () => {
    const { api } = await fixture.serve({ httpListen: "127.0.0.1:0" });
    const address = api.httpAddress ?? "";
    expect(await get(address, "/healthz")).toEqual({ status: 200, text: "ok\n" });
    expect(await get(address, "/readyz")).toEqual({ status: 200, text: "ready\n" });
    expect((await get(address, "/metrics")).text).toContain('berth_claim_held{domain="web1",uuid="uuid-web1"} 1');
    expect((await get(address, "/v1/status")).status).toBe(404);
    expect((await get(address, "/v1/operate", {}, "POST")).status).toBe(405);
  });

  it("refuses a request with an unknown Host header", async () => {
    const { api } = await fixture.serve({ httpListen: "127.0.0.1:0" });
    expect((await get(api.httpAddress ?? "", "/metrics", { host: "evil.example" })).status).toBe(403);
    expect((await get(api.httpAddress ?? "", "/metrics", { host: "localhost:7948" })).status).toBe(200);
  });

  it("accepts host names that the configuration adds, such as that of a proxy", async () => {
    const { api } = await fixture.serve({ httpListen: "127.0.0.1:0", httpNames: ["berth.example.org"] });
    expect((await get(api.httpAddress ?? "", "/healthz", { host: "Berth.example.org" })).status).toBe(200);
  });

  it.each([
    ["127.0.0.1:7948", "192.0.2.7:7948", false],
    ["0.0.0.0:7948", "192.0.2.7:7948", true],
    ["[::]:7948", "[2001:db8::7]:7948", true],
    ["0.0.0.0:7948", "h1:7948", true],
    ["0.0.0.0:7948", "evil.example:7948", false],
    ["0.0.0.0:7948", "192.0.2.7.evil.example", false],
  ])("on listen address %s, accepts Host header %s: %s", (listen, header, isServed) => {
    expect(isServedName(header, { listen: parseHttpAddress(listen), names: ["h1"] })).toBe(isServed);
  });

  it("rejects a listen address that is not host:port", async () => {
    await expect(fixture.serve({ httpListen: "7948" })).rejects.toMatchObject({ code: "CONFIG_INVALID" });
    expect(existsSync(fixture.socketPath)).toBe(false);
  });

  it("logs an error and keeps the API running if its port is in use", async () => {
    const taken = createServer().listen(0, "127.0.0.1");
    onTestFinished(() => void taken.close());
    await once(taken, "listening");
    const { port } = taken.address() as AddressInfo;
    const { api, lines, client } = await fixture.serve({ httpListen: `127.0.0.1:${port}` });
    expect(api.httpAddress).toBeUndefined();
    expect(lines).toContainEqual(expect.objectContaining({ code: "HTTP_LISTEN", level: "error" }));
    expect((await client.status()).asSeenBy).toBe("h1");
  });

  it("lists the reasons why a host is not ready", async () => {
    const agent = fakeAgent(() => oneHost({ hypervisorProblem: "no libvirtd", deadMan: { sign: "silent" } }));
    const { api } = await fixture.serve({ agent, httpListen: "127.0.0.1:0" });
    expect(await get(api.httpAddress ?? "", "/readyz")).toEqual({
      status: 503,
      text: "hypervisor: no libvirtd\ndead-man: silent\n",
    });
  });
});
