import { describe, expect, it } from "vitest";
import { connect, type LibvirtError } from "../src/index.ts";
import { goodReply as good, ScriptedServer } from "./scripted-server.ts";

const domain = { name: "web1", uuid: "6695eb01-f6a4-8304-79aa-97f2502e193f", id: 7 };

describe("connecting", () => {
  it.each([
    [[2], "polkit"],
    [[1, 2], "sasl or polkit"],
    [[77], "type 77"],
    [[], "an unspecified method"],
  ])("fails with advice if the daemon offers only the authentication types %j", async (authTypes, named) => {
    await using server = await ScriptedServer.start(() => {}, { authTypes });
    await expect(connect(server.uri)).rejects.toMatchObject({
      code: "AUTH_UNSUPPORTED",
      message: expect.stringMatching(new RegExp(`authentication by ${named}, .*run as root`)),
    });
  });

  it("fails with the socket path if no daemon is listening", async () => {
    await using server = await ScriptedServer.start(() => {});
    await server.close();
    await expect(connect(server.uri)).rejects.toMatchObject({
      code: "CONNECT_FAILED",
      message: expect.stringContaining(server.socketPath),
    });
  });

  it("fails at its deadline if the daemon does not respond", async () => {
    await using server = await ScriptedServer.start(() => {}, { silent: true });
    const attempt = connect(server.uri, { deadlineMs: 2_000 });
    await expect(attempt).rejects.toMatchObject({ code: "DEADLINE", procedure: "AUTH_LIST" });
  });

  it("can be aborted", async () => {
    await using server = await ScriptedServer.start(() => {});
    await expect(connect(server.uri, { signal: AbortSignal.abort() })).rejects.toMatchObject({ code: "ABORTED" });
  });

  it("opens a read-only connection, and rejects calls after it is closed", async () => {
    await using server = await ScriptedServer.start((call, peer) => peer.socket.write(good(call)));
    await using connection = await connect(server.uri, { readOnly: true });
    expect(connection.socketPath).toBe(server.socketPath);
    await connection.close();
    await expect(connection.closed).resolves.toBeUndefined();
    await expect(connection.host.hostname()).rejects.toMatchObject({ code: "CONNECTION_CLOSED", sent: false });
  });

  it("rejects pending calls on close, and reports which were sent", async () => {
    await using server = await ScriptedServer.start(() => {});
    const connection = await connect(server.uri);
    const calls = Array.from({ length: 5 }, () => connection.host.hostname().catch((error: unknown) => error));
    await connection.close();
    const errors = (await Promise.all(calls)) as LibvirtError[];
    expect(errors.map(({ code }) => code)).toEqual(Array(5).fill("CONNECTION_CLOSED"));
    expect(errors.map(({ sent }) => sent)).toEqual([true, true, true, true, false]);
  });
});

describe("invalid arguments", () => {
  it("cause a TypeError and send nothing", async () => {
    await using server = await ScriptedServer.start(() => {});
    await using connection = await connect(server.uri);
    // @ts-expect-error there is no such flag
    await expect(connection.domains.create(domain, { pause: true })).rejects.toThrow(
      /unknown flag pause; valid flags are paused/,
    );
    await expect(connection.domains.setVcpus(domain, -1)).rejects.toThrow(TypeError);
    await expect(connection.domains.lookupByName("web\0evil")).rejects.toThrow(TypeError);
    await expect(connection.domains.lookupByUuid("nonsense")).rejects.toThrow(TypeError);
    expect(server.peer.calls).toEqual([]);
  });

  it("cause an ENCODE error for XML that exceeds libvirt's limit", async () => {
    await using server = await ScriptedServer.start(() => {});
    await using connection = await connect(server.uri);
    await expect(connection.domains.define("x".repeat((4 << 20) + 1))).rejects.toMatchObject({ code: "ENCODE" });
  });
});
