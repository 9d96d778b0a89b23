import { diskHost } from "@berth/storage";
import { type Connection, LibvirtError } from "node-libvirt";
import { expect, it } from "vitest";
import { findShortfalls } from "../../src/libvirt/libvirt-host-fit.ts";

it.each([
  ["VIR_ERR_SYSTEM_ERROR", [{ isUnknown: true, why: "libvirt cannot check its network: no response" }]],
  ["VIR_ERR_NO_SUPPORT", []],
])("a requirement whose query fails with %s gives %j", async (code, expected) => {
  const error = new LibvirtError(code, "no response", { libvirt: { code: 0, domain: 0, level: 2 } });
  const connection = { networks: { list: () => Promise.reject(error) } } as unknown as Connection;
  const context = { disks: diskHost(), promisedNetworks: new Set<string>() };
  const found = await findShortfalls(connection, [{ kind: "network", name: "lan" }], context);
  expect([...found.values()]).toMatchObject(expected);
});
