import { Duplex } from "node:stream";
import { afterEach, expect, it } from "vitest";
import { consoleLimits } from "../../../src/guests/console/console-calls.ts";
import { ConsoleServer, type ConsoleServerDependencies } from "../../../src/guests/console/console-server.ts";

const { sessions, windowBytes } = consoleLimits;
const request = { guest: "web1", operator: "ann" };
let server: ConsoleServer;

/** Creates a server whose guests print endlessly and never read their input. */
function setUp(changes: Partial<ConsoleServerDependencies> = {}) {
  const seen = { streams: [] as Duplex[], printedBytes: 0, acts: [] as string[], owns: true };
  server = new ConsoleServer({
    self: "h1",
    acceptsRemoteCommands: true,
    owns: () => seen.owns,
    isActive: () => true,
    audit: async ({ act }) => void seen.acts.push(act),
    async open() {
      const stream = new Duplex({
        highWaterMark: 1_024,
        write() {},
        read() {
          seen.printedBytes += 1_024;
          this.push(Buffer.alloc(1_024));
        },
      });
      seen.streams.push(stream);
      return stream;
    },
    ...changes,
  });
  return seen;
}

afterEach(() => server.stop());

it("buffers one window for a client that does not read, then closes the idle session", async () => {
  const seen = setUp({ idleMs: 100 });
  const session = await server.open("h2", request);
  await expect.poll(() => seen.streams[0]?.destroyed).toBe(true);
  expect(seen.printedBytes).toBeGreaterThanOrEqual(windowBytes);
  expect(seen.printedBytes).toBeLessThan(windowBytes + 4_096);
  expect(await server.read("h2", session)).toEqual({ data: "", end: { reason: "expired" } });
  await server.open("h3", request);
});

it("accepts no more input than the guest reads", async () => {
  setUp();
  const session = await server.open("h2", request);
  const write = () => server.write("h2", { ...session, data: Buffer.alloc(2_048).toString("base64") });
  expect(await write()).toEqual({ accepted: true });
  const waiting = write();
  await new Promise(setImmediate);
  server.close("h2", session);
  expect(await waiting).toEqual({ accepted: false });
});

it("limits its sessions, and shares one window among them", async () => {
  setUp();
  const open = (at: number) => server.open("h2", { ...request, guest: `web${at}` });
  const all = await Promise.all(Array.from({ length: sessions }, (_, at) => open(at)));
  await expect(open(sessions)).rejects.toThrow(`already serves ${sessions}`);
  const replies = await Promise.all(all.map((session) => server.read("h2", session)));
  const bytes = replies.reduce((sum, { data }) => sum + Buffer.byteLength(data, "base64"), 0);
  expect(bytes).toBeGreaterThan(0);
  expect(bytes).toBeLessThanOrEqual(windowBytes);
});

it("serves a session only to the host that opened it, which may replace it", async () => {
  const seen = setUp();
  const first = await server.open("h2", request);
  expect(await server.read("h3", first)).toEqual({ data: "", end: { reason: "expired" } });
  expect(await server.write("h3", { ...first, data: "YQ==" })).toEqual({ accepted: false });
  await expect(server.open("h3", { ...request, replaces: first.session })).rejects.toMatchObject({ code: "REFUSED" });
  await server.open("h2", { ...request, replaces: first.session });
  expect(seen.streams.map(({ destroyed }) => destroyed)).toEqual([true, false]);
});

it("serves a guest's console only while this host owns the guest", async () => {
  const seen = setUp();
  const session = await server.open("h2", request);
  seen.owns = false;
  expect(await server.write("h2", { ...session, data: "YQ==" })).toEqual({ accepted: false });
  expect(seen.streams[0]?.destroyed).toBe(true);
  await expect(server.open("h2", request)).rejects.toThrow("h1 does not own web1");
});

it("opens no console if the audit entry cannot be written", async () => {
  const seen = setUp({ audit: () => Promise.reject(new Error("disk full")) });
  await expect(server.open("h2", request)).rejects.toThrow("disk full");
  expect(seen.streams).toEqual([]);
});
