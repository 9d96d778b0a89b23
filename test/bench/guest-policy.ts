import { hash } from "node:crypto";
import { existsSync, mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fleetPolicy } from "../../packages/agent/test/dead-man/fleet-policy.ts";

export function guestPolicy(directory: string, guests: number): string {
  return fleetPolicy(
    benchGuests(directory, guests).map(({ name, xml }) => ({
      name,
      type: "test",
      state: "running",
      resources: { env_spec: xml },
    })),
  );
}

/** Creates a disk for each guest, so that records and readiness checks have a file to inspect. */
export function benchGuests(directory: string, guests: number) {
  mkdirSync(join(directory, "images"), { recursive: true });
  return Array.from({ length: guests }, (_, index) => {
    const name = `guest-${index}`;
    const image = join(directory, "images", `${name}.img`);
    if (!existsSync(image)) writeFileSync(image, "");
    const uuid = uuidOf(name);
    const disk = `<disk type='file' device='disk'><driver type='raw'/><source file='${image}'/><target dev='vda'/></disk>`;
    const xml = `<domain type='test'><name>${name}</name><uuid>${uuid}</uuid><memory unit='KiB'>65536</memory><vcpu>1</vcpu><os><type arch='i686'>hvm</type></os><devices>${disk}</devices></domain>`;
    return { name, xml };
  });
}

/** Looks random, so that the policy compresses no better than a real one. */
export function uuidOf(name: string): string {
  return hash("md5", name).replace(/(.{8})(.{4})(.{4})(.{4})/, "$1-$2-$3-$4-");
}
