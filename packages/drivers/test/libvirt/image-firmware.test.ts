import { describe, expect, test } from "vitest";
import { diskStart } from "../../../../test/support/drivers/disk-start.ts";
import { isEfiOnly } from "../../src/libvirt/image-firmware.ts";

describe("an image boots with UEFI only", () => {
  test.each([512, 4096])("where it has nothing for a BIOS, with sectors of %i bytes", (sector) => {
    expect(isEfiOnly(diskStart(["efiSystem", "linux"], sector))).toBe(true);
    expect(isEfiOnly(diskStart(["linux", "biosBoot", "efiSystem"], sector))).toBe(false);
    expect(isEfiOnly(diskStart(["efiSystem"], sector, true))).toBe(false);
    expect(isEfiOnly(diskStart(["linux"], sector))).toBe(false);
  });

  test("and not where there is no such table, or a damaged one", () => {
    expect(isEfiOnly(Buffer.alloc(512))).toBe(false);
    const damaged = diskStart(["efiSystem"]);
    damaged.fill(0xff, 512 + 72, 512 + 88);
    expect(isEfiOnly(damaged)).toBe(false);
  });
});
