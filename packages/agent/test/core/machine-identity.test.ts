import { mkdirSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { expect, it } from "vitest";
import { testDirectory } from "../../../../test/support/test-directory.ts";
import { machineIdentity } from "../../src/core/machine-identity.ts";

it("names a machine by its firmware, or else by a permanent MAC address", () => {
  const sys = testDirectory();
  const write = (path: string, text: string) => {
    mkdirSync(dirname(join(sys, path)), { recursive: true });
    writeFileSync(join(sys, path), `${text}\n`);
  };
  write("class/net/vnet0/address", "00:00");
  expect(machineIdentity(sys)).toBe("");
  for (const [name, text] of Object.entries({ address: "52:54", addr_assign_type: "0", device: "" }))
    write(`class/net/eth0/${name}`, text);
  expect(machineIdentity(sys)).toBe("52:54");
  write("class/dmi/id/product_uuid", "4c4c");
  expect(machineIdentity(sys)).toBe("4c4c");
});
