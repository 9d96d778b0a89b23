import { chmodSync, existsSync, statSync, writeFileSync } from "node:fs";
import { createServer } from "node:net";
import { join } from "node:path";
import { beforeEach, describe, expect, it } from "vitest";
import { fakeAgent } from "../../../../test/support/fake-agent.ts";
import { oneHost } from "../../../../test/support/snapshot-builder.ts";
import { agentClient } from "../../src/api/client.ts";
import { ApiFixture } from "./api-fixture.ts";

let fixture: ApiFixture;
beforeEach(() => {
  fixture = new ApiFixture();
});

describe("the socket", () => {
  it("is accessible to its owner and group, and is removed on close", async () => {
    const { api } = await fixture.serve();
    expect(statSync(fixture.socketPath).mode & 0o777).toBe(0o660);
    await api.close();
    expect(existsSync(fixture.socketPath)).toBe(false);
  });

  it("replaces a stale socket file left by a dead agent", async () => {
    const dead = createServer().listen(fixture.socketPath);
    await expect.poll(() => existsSync(fixture.socketPath)).toBe(true);
    // Keep the socket file after its listener is gone, as after a power failure.
    const kept = join(fixture.directory, "kept");
    const { linkSync, renameSync } = await import("node:fs");
    linkSync(fixture.socketPath, kept);
    await new Promise((resolve) => dead.close(resolve));
    renameSync(kept, fixture.socketPath);
    const { client } = await fixture.serve();
    expect((await client.status()).asSeenBy).toBe("h1");
  });

  it("refuses to start if another agent listens, and leaves that agent running", async () => {
    const { client } = await fixture.serve();
    await expect(fixture.serve()).rejects.toMatchObject({ code: "STATE_FILE_LOCKED" });
    expect((await client.status()).asSeenBy).toBe("h1");
  });

  it("does not replace a file that is not a socket", async () => {
    writeFileSync(fixture.socketPath, "precious");
    await expect(fixture.serve()).rejects.toMatchObject({ code: "CONFIG_INVALID" });
    expect(statSync(fixture.socketPath).size).toBe(8);
  });

  it("rejects a path that exceeds the kernel's limit, and names the limit", async () => {
    fixture.socketPath = join(fixture.directory, "x".repeat(120));
    await expect(fixture.serve()).rejects.toMatchObject({
      code: "CONFIG_INVALID",
      message: expect.stringContaining("107 bytes"),
    });
  });

  it("keeps its original group and logs a warning if the configured group is unknown", async () => {
    const { lines } = await fixture.serve({ socketGroup: "no-such-group" });
    expect(lines).toContainEqual(expect.objectContaining({ code: "SOCKET_GROUP", level: "warn" }));
    expect(statSync(fixture.socketPath).gid).toBe(process.getgid?.());
  });
});

describe("the client", () => {
  it("receives the whole snapshot unchanged except for redacted passwords", async () => {
    const facts = new Map([["h2", { ageMs: 5, what: { degraded: ["x"] } }]]) as unknown as ReturnType<
      typeof oneHost
    >["facts"];
    const secret = oneHost({ facts, hypervisorProblem: `<graphics passwd='hunter2' port="1"/>` });
    const { client } = await fixture.serve({ agent: fakeAgent(() => secret) });
    const { hypervisorProblem, ...rest } = await client.snapshot();
    const { hypervisorProblem: _, ...expected } = secret;
    expect(rest).toEqual(expected);
    expect(hypervisorProblem).toBe(`<graphics passwd='***' port="1"/>`);
  });

  it("returns the hook's verdict, with the reason for a refusal", async () => {
    const { client } = await fixture.serve();
    expect(await client.hook("web1", "prepare")).toEqual({ kind: "allowed" });
    expect(await client.hook("web2", "prepare")).toEqual({
      kind: "refused",
      sentence: "web2 belongs to h2; start it there",
    });
  });

  it("times out if the agent accepts the connection but does not respond", async () => {
    await fixture.foreign(() => {});
    const pending = agentClient({ socketPath: fixture.socketPath, deadlineMs: 50 }).status();
    await expect(pending).rejects.toMatchObject({
      code: "AGENT_UNREACHABLE",
      message: expect.stringContaining("0.05 s"),
    });
  });

  it("reports AGENT_UNREACHABLE for a missing socket and for a listener that is not an agent", async () => {
    const client = agentClient({ socketPath: fixture.socketPath });
    await expect(client.status()).rejects.toMatchObject({
      code: "AGENT_UNREACHABLE",
      message: expect.stringMatching(/the socket does not exist/),
    });
    await fixture.foreign((socket) => socket.end("SSH-2.0-OpenSSH\r\n"));
    await expect(client.status()).rejects.toMatchObject({ code: "AGENT_UNREACHABLE" });
  });

  it("preserves the error codes of the agent's refusals", async () => {
    const { client } = await fixture.serve();
    await expect(client.describe("guest", "web9")).rejects.toMatchObject({ code: "NOT_FOUND" });
    await expect(client.explain("web1", "h9")).rejects.toMatchObject({
      code: "NOT_FOUND",
      message: 'the fleet has no host "h9"',
    });
    await expect(client.operate({ command: { kind: "release", guest: "" } })).rejects.toMatchObject({
      code: "OPERATION_INVALID",
    });
  });

  it("receives the whole event backlog when following, even if it exceeds the queue limit", async () => {
    const agent = fakeAgent();
    const at = "2026-05-17T12:00:00.000Z";
    for (let id = 1; id <= 10_000; id += 1)
      agent.emit({ id, life: 1, at, level: "info", code: "X", text: "x".repeat(300) });
    const { client } = await fixture.serve({ agent });
    const stop = new AbortController();
    const seen: number[] = [];
    for await (const { id } of client.follow({}, stop.signal)) {
      seen.push(id);
      if (id === 5_000) agent.emit({ id: 10_001, life: 1, at, level: "info", code: "X", text: "meanwhile" });
      if (id === 10_001) stop.abort();
    }
    expect(seen).toEqual(Array.from({ length: 10_001 }, (_, index) => index + 1));
  });

  it("follows events until aborted, after which the agent removes its listener", async () => {
    const { client, agent } = await fixture.serve();
    const event = { life: 1, at: "2026-05-17T12:00:00.000Z", level: "info", code: "X", text: "x" } as const;
    agent.emit({ ...event, id: 1, guest: "web1" });
    agent.emit({ ...event, id: 2 });
    const stop = new AbortController();
    const seen: number[] = [];
    for await (const { id } of client.follow({ guest: "web1" }, stop.signal)) {
      seen.push(id);
      if (id === 1) agent.emit({ ...event, id: 3, guest: "web1" });
      else stop.abort();
    }
    expect(seen).toEqual([1, 3]);
    await expect.poll(() => agent.listeners).toBe(1);
  });
});

describe("operator commands", () => {
  it("are logged with all their arguments", async () => {
    const { client, agent, lines } = await fixture.serve();
    await client.operate({ command: { kind: "confirm-dead", host: "h2", operator: "ann" } });
    expect(agent.operated).toEqual([{ kind: "confirm-dead", host: "h2", operator: "ann" }]);
    expect(lines.find(({ code }) => code === "OPERATOR_COMMAND")?.fields).toEqual({
      audit: true,
      command: "confirm-dead",
      host: "h2",
      operator: "ann",
    });
  });

  it.each<[string, string]>([
    ["an empty body", ""],
    ["an unknown kind", '{"kind":"destroy-everything"}'],
    ["an unknown field", '{"kind":"drain","force":true}'],
    ["a blank operator name", '{"kind":"confirm-dead","host":"h2","operator":"  "}'],
    ["an overlong name", JSON.stringify({ kind: "claim", guest: "x".repeat(300) })],
    ["a list instead of a string", '{"kind":"claim","guest":["web1"]}'],
    ["eight voters", JSON.stringify({ kind: "change-voters", voters: Array(8).fill({ voter: "v", host: "h" }) })],
    ["no JSON", "{kind:drain}"],
    ["a __proto__ key", '{"__proto__":{"kind":"drain"}}'],
  ])("rejects a request with %s before it reaches the agent", async (_what, body) => {
    const { agent } = await fixture.serve();
    const { status, text } = await fixture.raw("POST", "/v1/operate", body);
    expect({ status, operated: agent.operated }).toEqual({ status: 400, operated: [] });
    expect(JSON.parse(text).error.code).toBe("OPERATION_INVALID");
  });
});

describe("a user without permission", () => {
  it("gets NOT_AUTHORISED, whether the socket's mode or the agent refuses", async () => {
    await fixture.foreign((socket) => socket.end("HTTP/1.1 403 Forbidden\r\nContent-Length: 2\r\n\r\n{}"));
    await expect(agentClient({ socketPath: fixture.socketPath }).status()).rejects.toMatchObject({
      code: "NOT_AUTHORISED",
    });
    chmodSync(fixture.directory, 0o711);
    chmodSync(fixture.socketPath, 0o600);
    expect(await codeOfAnotherUser(fixture.socketPath)).toBe("NOT_AUTHORISED");
  });
});

/** Root drops to `nobody`; any other user removes their own access to the socket. */
async function codeOfAnotherUser(path: string): Promise<string> {
  if (process.getuid?.() !== 0) {
    chmodSync(path, 0o000);
    return await agentClient({ socketPath: path })
      .status()
      .then(
        () => "answered",
        ({ code }) => code,
      );
  }
  const { spawnSync } = await import("node:child_process");
  const client = new URL("../../src/api/client.ts", import.meta.url).href;
  // Import before dropping privileges, because other users may be unable to read the checkout.
  const script = `import(${JSON.stringify(client)}).then(({ agentClient }) => {
    process.setgid(65534);
    process.setuid(65534);
    return agentClient({ socketPath: ${JSON.stringify(path)} }).status();
  }).then(() => console.log("answered"), ({ code }) => console.log(code))`;
  const { stdout } = spawnSync(process.execPath, ["--input-type=module", "-e", script], { encoding: "utf8" });
  return stdout.trim();
}
