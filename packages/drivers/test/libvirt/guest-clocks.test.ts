import { type Connection, type Domain, LibvirtError } from "node-libvirt";
import { expect, test, vi } from "vitest";
import { GuestClocks, setClock } from "../../src/libvirt/guest-clocks.ts";

const guestXml = (state: string, offset = "utc") =>
  `<domain><clock offset='${offset}'/><devices><channel><target name='org.qemu.guest_agent.0' state='${state}'/></channel></devices></domain>`;

/** A fake host whose guests share one clock, and whose guest agents respond once `gate` resolves. */
function host(xml: string, offsetMs: number, gate = Promise.resolve()) {
  const seen = { offsetMs, read: 0, asked: [] as string[], sets: 0, open: 0 };
  const domains = {
    lookupByName: async (name: string) => ({ name }),
    xml: async () => {
      seen.read += 1;
      return xml;
    },
    time: async ({ name }: Domain) => {
      seen.asked.push(name);
      await gate;
      return { seconds: (Date.now() + seen.offsetMs) / 1e3, nanoseconds: 0 };
    },
    setTime: async (_: Domain, { seconds, nanoseconds }: { seconds: number; nanoseconds: number }) => {
      seen.sets += 1;
      seen.offsetMs = seconds * 1e3 + nanoseconds / 1e6 - Date.now();
    },
  };
  const connection = { domains, [Symbol.asyncDispose]: async () => void seen.open-- } as unknown as Connection;
  const open = async () => {
    seen.open += 1;
    return connection;
  };
  return { seen, clocks: new GuestClocks({ reads: connection, open }) };
}

test.each([
  ["is advanced if it is behind", guestXml("connected"), -40_000, 1],
  ["is left alone if it is nearly right", guestXml("connected"), -200, 0],
  ["is never set back", guestXml("connected"), 40_000, 0],
  ["is left alone without a running agent", guestXml("disconnected"), -40_000, 0],
  [
    "is left alone if the definition makes it independent of the host's clock",
    guestXml("connected", "variable"),
    -40_000,
    0,
  ],
])("a guest's clock %s", async (_title, xml, offsetMs, sets) => {
  const { seen, clocks } = host(xml, offsetMs);
  clocks.correct("db1");
  await new Promise(setImmediate);
  expect(seen).toMatchObject({ read: 1, sets, open: 0 });
  expect(Math.abs(seen.offsetMs - (sets > 0 ? 0 : offsetMs))).toBeLessThan(1_000);
});

test("hung guest agents occupy at most four libvirt workers, and a guest that was resumed again is rechecked", async () => {
  const gate = Promise.withResolvers<void>();
  const { seen, clocks } = host(guestXml("connected"), 0, gate.promise);
  for (const name of "aabcdef") clocks.correct(name);
  await new Promise(setImmediate);
  expect(seen.asked).toEqual([..."abcd"]);
  gate.resolve();
  await vi.waitFor(() => expect(seen.asked.toSorted()).toEqual([..."aabcdef"]));
});

test.each([
  ["VIR_ERR_AGENT_UNRESPONSIVE", true],
  ["VIR_ERR_AGENT_COMMAND_TIMEOUT", true],
  ["VIR_ERR_AGENT_COMMAND_FAILED", false],
])("after %s, setting a clock is tried again: %s", async (code, isRepeated) => {
  const command = vi.fn().mockRejectedValueOnce(new LibvirtError(code, "")).mockResolvedValue("{}");
  const libvirt = { domains: { xml: async () => guestXml("connected") }, guestAgent: { command } };
  const [result] = await Promise.allSettled([setClock(libvirt as unknown as Connection, {} as Domain)]);
  expect(result.status === "fulfilled").toBe(isRepeated);
});

test("setting a clock does not wait for a guest agent that the snapshot lacks", async () => {
  const command = vi.fn().mockRejectedValue(new LibvirtError("VIR_ERR_AGENT_UNRESPONSIVE", ""));
  const libvirt = { domains: { xml: async () => guestXml("disconnected") }, guestAgent: { command } };
  await expect(setClock(libvirt as unknown as Connection, {} as Domain, false)).rejects.toThrow();
  expect(command).toHaveBeenCalledOnce();
});
