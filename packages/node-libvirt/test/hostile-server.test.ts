import { setImmediate as turn } from "node:timers/promises";
import { describe, expect, it } from "vitest";
import { text } from "../src/codec.ts";
import { domainLifecycle } from "../src/domain.ts";
import { connect, LibvirtError } from "../src/index.ts";
import {
  eventFrame,
  goodReply as good,
  type Peer,
  type ReceivedCall,
  replyFrame,
  type Script,
  ScriptedServer,
} from "./scripted-server.ts";

const uuid = "6695eb01-f6a4-8304-79aa-97f2502e193f";
const domain = { name: "web1", uuid, id: 7 };

async function outcomeOf(script: Script): Promise<{ value: string } | { code: string; message: string }> {
  await using server = await ScriptedServer.start(script);
  await using connection = await connect(server.uri, { deadlineMs: 2_000 });
  // Without `await`, the connection would be disposed before the reply arrives.
  return await connection.host.hostname().then(
    (value) => ({ value }),
    (error: unknown) => {
      expect(error).toBeInstanceOf(LibvirtError);
      const { code, message } = error as LibvirtError;
      return { code, message };
    },
  );
}

function corrupted(call: ReceivedCall, offset: number, word: number): Buffer {
  const frame = good(call);
  frame.writeUInt32BE(word, offset);
  return frame;
}

describe("an invalid reply", () => {
  const cases: readonly [
    title: string,
    answer: (call: ReceivedCall, peer: Peer) => void,
    code: string,
    message: RegExp,
  ][] = [
    [
      "a frame shorter than a header",
      (call, peer) => peer.socket.write(corrupted(call, 0, 27)),
      "PROTOCOL",
      /claims 27 bytes/,
    ],
    [
      "a frame longer than 32 MiB",
      (call, peer) => peer.socket.write(corrupted(call, 0, 0x7fff_ffff)),
      "PROTOCOL",
      /2147483647/,
    ],
    ["an unknown program", (call, peer) => peer.socket.write(corrupted(call, 4, 0x20008099)), "PROTOCOL", /0x20008099/],
    [
      "the same procedure number in another program",
      (call, peer) => peer.socket.write(corrupted(call, 4, 0x20008087)),
      "PROTOCOL",
      /another procedure/,
    ],
    ["an unknown protocol version", (call, peer) => peer.socket.write(corrupted(call, 8, 2)), "PROTOCOL", /version 2/],
    [
      "another procedure",
      (call, peer) => peer.socket.write(corrupted(call, 12, 7)),
      "PROTOCOL",
      /another procedure, 7/,
    ],
    ["a stream that was not opened", (call, peer) => peer.socket.write(corrupted(call, 16, 3)), "PROTOCOL", /type 3/],
    ["an unexpected serial", (call, peer) => peer.socket.write(corrupted(call, 20, 4711)), "PROTOCOL", /call 4711/],
    ["an unknown status", (call, peer) => peer.socket.write(corrupted(call, 24, 9)), "PROTOCOL", /status 9/],
    ["an unknown keepalive message", (_, peer) => peer.keepAlive(3), "PROTOCOL", /keepalive message 3/],
    [
      "a string longer than the frame",
      (call, peer) => peer.socket.write(corrupted(call, 28, 100)),
      "DECODE",
      /100 bytes are needed/,
    ],
    [
      "a string longer than 4 MiB",
      (call, peer) => peer.socket.write(corrupted(call, 28, 0xffff_ffff)),
      "DECODE",
      /more than/,
    ],
    [
      "trailing bytes after the string",
      (call, peer) => peer.socket.write(lengthened(call)),
      "DECODE",
      /4 bytes are left over/,
    ],
    [
      "a truncated frame",
      (call, peer) => peer.socket.end(good(call).subarray(0, 30)),
      "CONNECTION_LOST",
      /middle of a frame/,
    ],
    ["only an end of stream", (_, peer) => peer.socket.end(), "CONNECTION_LOST", /closed the connection$/],
    ["a malformed error", (call, peer) => peer.socket.write(corrupted(call, 24, 1)), "DECODE", /cannot be read/],
  ];
  it.each(cases)("fails the call for %s", async (_title, script, code, message) => {
    const outcome = await outcomeOf(script);
    expect(outcome).toMatchObject({ code, message: expect.stringMatching(message) });
    expect(outcome).toMatchObject({ message: expect.stringContaining("CONNECT_GET_HOSTNAME") });
  });

  function lengthened(call: ReceivedCall): Buffer {
    const frame = Buffer.concat([good(call), Buffer.alloc(4)]);
    frame.writeUInt32BE(frame.length, 0);
    return frame;
  }

  it("ends the connection if the same reply arrives twice", async () => {
    await using server = await ScriptedServer.start((call, peer) =>
      peer.socket.write(Buffer.concat([good(call), good(call)])),
    );
    await using connection = await connect(server.uri);
    await expect(connection.host.hostname()).resolves.toBe("h1");
    await expect(connection.closed).resolves.toMatchObject({ code: "PROTOCOL" });
    await expect(connection.host.hostname()).rejects.toMatchObject({ code: "PROTOCOL", sent: false });
  });

  it("leaves the connection usable if only the payload is malformed", async () => {
    let corrupt = true;
    await using server = await ScriptedServer.start((call, peer) => {
      peer.socket.write(corrupt ? corrupted(call, 28, 100) : good(call));
      corrupt = false;
    });
    await using connection = await connect(server.uri);
    await expect(connection.host.hostname()).rejects.toMatchObject({ code: "DECODE", sent: true });
    await expect(connection.host.hostname()).resolves.toBe("h1");
  });
});

describe("the byte stream", () => {
  it("is reassembled when it arrives byte by byte", async () => {
    const outcome = await outcomeOf(async (call, peer) => {
      peer.socket.setNoDelay(true);
      for (const byte of good(call)) {
        peer.socket.write(Buffer.of(byte));
        await turn();
      }
    });
    expect(outcome).toEqual({ value: "h1" });
  });

  it("may have several replies and events in one chunk, with replies out of order", async () => {
    const held: ReceivedCall[] = [];
    await using server = await ScriptedServer.start((call, peer) => {
      held.push(call);
      if (held.length < 3) return;
      const pieces = held.toReversed().map(({ header }) => replyFrame(header, text, `call ${header.serial}`));
      const noise = eventFrame(domainLifecycle.number, domainLifecycle.message, {
        callbackId: 1,
        domain,
        event: 2,
        detail: 0,
      });
      peer.socket.write(Buffer.concat([noise, ...pieces, noise]));
    });
    await using connection = await connect(server.uri);
    const names = await Promise.all([1, 2, 3].map(() => connection.host.hostname()));
    expect(names).toEqual(held.map(({ header }) => `call ${header.serial}`));
  });
});

describe("a libvirt error", () => {
  it("keeps its number, domain, level and message, and has libvirt's name as its code", async () => {
    await using server = await ScriptedServer.start((call, peer) => {
      peer.refuse(call, { code: 42, domain: 10, message: "Domain not found: no domain with matching name 'web1'" });
    });
    await using connection = await connect(server.uri);
    const error = await connection.domains.lookupByName("web1").catch((reason: unknown) => reason);
    expect(error).toBeInstanceOf(LibvirtError);
    expect(error).toMatchObject({
      code: "VIR_ERR_NO_DOMAIN",
      libvirt: { code: 42, domain: 10, level: 2 },
      message: "Domain not found: no domain with matching name 'web1'",
      procedure: "DOMAIN_LOOKUP_BY_NAME",
      sent: true,
    });
  });

  it.each([
    [111, "VIR_ERR_NO_NETWORK_METADATA"],
    [112, "VIR_ERR_AGENT_COMMAND_TIMEOUT"],
    [113, "VIR_ERR_AGENT_COMMAND_FAILED"],
  ])("has a name for the number %i of a newer libvirt", async (code, name) => {
    await using server = await ScriptedServer.start((call, peer) =>
      peer.refuse(call, { code, domain: 10, message: "" }),
    );
    await using connection = await connect(server.uri);
    await expect(connection.host.uri()).rejects.toMatchObject({ code: name });
  });

  it("gets a numeric code if its number is unknown, and a default message if it has none", async () => {
    await using server = await ScriptedServer.start((call, peer) =>
      peer.refuse(call, { code: 4711, domain: 0, message: null }),
    );
    await using connection = await connect(server.uri);
    await expect(connection.host.uri()).rejects.toMatchObject({
      code: "VIR_ERR_4711",
      message: "libvirt gave no reason",
    });
  });
});
