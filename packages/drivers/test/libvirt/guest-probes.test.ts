import { type Connection, LibvirtError } from "node-libvirt";
import { expect, test } from "vitest";
import { LibvirtGuestProbes } from "../../src/libvirt/libvirt-guest-probes.ts";
import { arpAddresses, usableAddresses } from "../../src/libvirt/reported-addresses.ts";

const nic = (mac: string, ...addresses: string[]) => ({ mac, addresses: addresses.map((address) => ({ address })) });

test("keeps only well-formed, routable addresses, without duplicates and IPv4 first", () => {
  const unroutable = ["127.0.0.1", "::1", "::", "0.0.0.0", "169.254.3.4", "FE80::1", "ff02::1", "::ffff:127.0.0.1"];
  const malformed = ["", "<b>", "192.0.2.1\u001b[2J", "2001:db8::2%eth0", "1.2.3.999", "1".repeat(9_999)];
  const reported = nic("a", ...unroutable, ...malformed, "2001:DB8:0::1", "2001:db8::1", "192.0.2.1");
  expect(usableAddresses([reported], ["a"])).toEqual(["192.0.2.1", "2001:db8::1"]);
});

test("reports at most eight addresses per guest", () => {
  const many = Array.from({ length: 2_000 }, (_, index) => `2001:db8::${index + 1}`);
  expect(usableAddresses([nic("a", ...many)], ["a"])).toEqual(many.slice(0, 8));
});

test("uses interfaces that are not in the definition only if no defined interface has an address", () => {
  expect(usableAddresses([nic("b", "172.17.0.1"), nic("A", "192.0.2.1")], ["a"])).toEqual(["192.0.2.1"]);
  expect(usableAddresses([nic("b", "192.0.2.2"), nic("a", "fe80::1")], ["a"])).toEqual(["192.0.2.2"]);
});

test("reads the resolved ARP entries of the guest's own interfaces", () => {
  const table = [
    "IP address  HW type  Flags  HW address         Mask  Device",
    "192.0.2.1   0x1      0x2    52:54:00:00:00:01  *     br0",
    "192.0.2.2   0x1      0x0    52:54:00:00:00:01  *     br0",
    "192.0.2.3   0x1      0x2    52:54:00:00:00:02  *     br0",
  ].join("\n");
  expect(arpAddresses(table, ["52:54:00:00:00:01"])).toEqual(["192.0.2.1"]);
});

test.each([
  ["VIR_ERR_AGENT_UNRESPONSIVE", "Guest agent not available for now", "silent"],
  ["VIR_ERR_AGENT_UNRESPONSIVE", "QEMU guest agent is not available due to an error", "unknown"],
  ["VIR_ERR_AGENT_COMMAND_TIMEOUT", "guest agent didn't respond to command within '5' seconds", "silent"],
  ["VIR_ERR_AGENT_COMMAND_FAILED", "unable to execute QEMU agent command 'guest-ping'", "unknown"],
  ["VIR_ERR_OPERATION_TIMEOUT", "cannot acquire state change lock", "unknown"],
  ["VIR_ERR_OPERATION_INVALID", "domain is not running", "unknown"],
  ["CONNECTION_LOST", "the daemon is gone", "unknown"],
])("a ping that fails with %s (%s) is %s", async (code, message, result) => {
  const connection = {
    domains: { lookupByName: async () => ({}) },
    guestAgent: { command: () => Promise.reject(new LibvirtError(code, message)) },
    [Symbol.asyncDispose]: async () => {},
  } as unknown as Connection;
  expect(await new LibvirtGuestProbes(connection, async () => connection).ping("g")).toBe(result);
});

test("reads the guest agent's addresses with a timeout, and rejects a malformed response", async () => {
  const read = (response: string) => {
    const connection = {
      domains: { lookupByName: async () => ({}) },
      guestAgent: { command: async (_domain: unknown, _line: string, seconds: number) => seconds === 5 && response },
      [Symbol.asyncDispose]: async () => {},
    } as unknown as Connection;
    return new LibvirtGuestProbes(connection, async () => connection).addresses("g", "agent", ["a"]);
  };
  const nic = (mac: string, ip: string) => ({ "hardware-address": mac, "ip-addresses": [{ "ip-address": ip }] });
  const nics = [{ name: "sit0" }, nic("b", "172.17.0.1"), nic("a", "192.0.2.1")];
  expect(await read(JSON.stringify({ return: nics }))).toEqual(["192.0.2.1"]);
  await expect(read('{"return":[null]}')).rejects.toThrow();
});
