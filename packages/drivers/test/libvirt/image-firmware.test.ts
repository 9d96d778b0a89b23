import { describe, expect, test } from "vitest";
import { diskStart } from "../../../../test/support/drivers/disk-start.ts";
import { isEfiOnly } from "../../src/libvirt/image-firmware.ts";

describe("detection of UEFI-only images", () => {
  test.each([512, 4096])(
    "requires an EFI system partition and no BIOS-bootable partition, with %i-byte sectors",
    (sector) => {
      expect(isEfiOnly(diskStart(["efiSystem", "linux"], sector))).toBe(true);
      expect(isEfiOnly(diskStart(["linux", "biosBoot", "efiSystem"], sector))).toBe(false);
      expect(isEfiOnly(diskStart(["efiSystem"], sector, true))).toBe(false);
      expect(isEfiOnly(diskStart(["linux"], sector))).toBe(false);
    },
  );

  test("returns false for a missing or damaged partition table", () => {
    expect(isEfiOnly(Buffer.alloc(512))).toBe(false);
    const damaged = diskStart(["efiSystem"]);
    damaged.fill(0xff, 512 + 72, 512 + 88);
    expect(isEfiOnly(damaged)).toBe(false);
  });
});
