/** Tests that no request to the local API is expensive or can crash the agent. */
import { connect } from "node:net";
import { beforeEach, describe, expect, it, onTestFinished } from "vitest";
import { fakeAgent } from "../../../../test/support/fake-agent.ts";
import { ApiFixture } from "./api-fixture.ts";

let fixture: ApiFixture;
beforeEach(() => {
  fixture = new ApiFixture();
});

describe("hostile requests", () => {
  it.each<[string, string, number]>([
    ["GET", "/index.html", 404],
    ["GET", "/v1", 404],
    ["GET", "/v1/guests/a/b", 404],
    ["GET", "/v1/../../etc/passwd", 404],
    ["GET", "/v1/constructor", 404],
    ["GET", "/v1/guests/%E0%A4%A", 400],
    ["GET", "/v1/explain", 400],
    ["GET", "/v1/events?since=yesterday", 400],
    ["GET", "/v1/events?since_id=-1", 400],
    ["DELETE", "/v1/guests/web1", 405],
    ["GET", "/v1/operate", 404],
    ["POST", "/v1/status", 404],
    ["POST", "/v1/members", 404],
  ])("responds to %s %s with %i", async (method, path, status) => {
    await fixture.serve();
    expect((await fixture.raw(method, path)).status).toBe(status);
  });

  it("refuses a declared body of 100 MB before it is sent", async () => {
    const { agent } = await fixture.serve();
    const response = await fixture.rawBytes(
      "POST /v1/operate HTTP/1.1\r\nHost: x\r\nContent-Length: 104857600\r\n\r\n{",
    );
    expect(response).toMatch(/^HTTP\/1\.1 413 /);
    expect(agent.operated).toEqual([]);
  });

  it("closes a connection with an endless chunked body", async () => {
    const { client } = await fixture.serve();
    const chunk = `10000\r\n${"x".repeat(65_536)}\r\n`;
    await fixture.rawBytes(
      `POST /v1/operate HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: chunked\r\n\r\n${chunk.repeat(20)}`,
    );
    expect((await client.status()).asSeenBy).toBe("h1");
  });

  it("refuses oversized headers and data that is not HTTP", async () => {
    const { client } = await fixture.serve();
    expect(await fixture.rawBytes(`GET / HTTP/1.1\r\nX: ${"x".repeat(40_000)}\r\n\r\n`)).toMatch(/^HTTP\/1\.1 431 /);
    expect(await fixture.rawBytes("\x16\x03\x01 hello\r\n\r\n")).toMatch(/^HTTP\/1\.1 400 /);
    expect((await client.status()).asSeenBy).toBe("h1");
  });

  it("audits every policy reload", async () => {
    const audited: unknown[] = [];
    const { client } = await fixture.serve({
      agent: { ...fakeAgent(), audit: (...entry) => void audited.push(entry) },
    });
    await client.reload("ada");
    await client.reload("");
    expect(audited).toEqual([
      ["reload", "ada"],
      ["reload", undefined],
    ]);
  });

  it("turns an internal error into an error response and a log line, and keeps running", async () => {
    const agent = fakeAgent();
    const broken = { ...agent, reload: () => Promise.reject(new TypeError("the disk is on fire")) };
    const { client, lines } = await fixture.serve({ agent: broken });
    await expect(client.reload()).rejects.toMatchObject({
      code: "OPERATION_FAILED",
      message: expect.stringMatching(/disk is on fire/),
    });
    expect(lines).toContainEqual(expect.objectContaining({ code: "API_FAILED", level: "error" }));
    expect((await client.status()).asSeenBy).toBe("h1");
  });

  it("disconnects a client that follows events without reading them", async () => {
    const { agent } = await fixture.serve();
    const socket = connect(fixture.socketPath, () =>
      socket.write("GET /v1/events?follow=1 HTTP/1.1\r\nHost: x\r\n\r\n"),
    );
    socket.on("error", () => {});
    socket.pause();
    onTestFinished(() => void socket.destroy());
    await expect.poll(() => agent.listeners).toBe(2);
    const text = "x".repeat(100_000);
    for (let id = 1; id <= 30; id += 1)
      agent.emit({ id, life: 1, at: "2026-05-17T12:00:00.000Z", level: "info", code: "X", text });
    await expect.poll(() => agent.listeners).toBe(1);
  });
});
