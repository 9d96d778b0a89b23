import { GuestFileSystems } from "@berth/drivers/libvirt/guest-file-systems";
import type { Connection, Domain } from "node-libvirt";
import { expect, test } from "vitest";
import { thaw, withFrozenFileSystems } from "../../src/commands/shared/freeze.ts";

const channel = "<channel><target name='org.qemu.guest_agent.0' state='connected'/></channel>";

/** Imitates a guest agent that fails each thaw, as that of Windows does after 10 s, and then has this status. */
function guestThatFailsToThaw(statusAfterThaw: "thawed" | "frozen" | "silent") {
  const guest = { status: "thawed", mark: "", warnings: [] as string[] };
  const domains = {
    isActive: async () => true,
    xml: async () => `<domain><metadata>${guest.mark}</metadata><devices>${channel}</devices></domain>`,
    setMetadata: async (...[, , xml, , uri]: unknown[]) => {
      guest.mark = xml === null ? "" : String(uri);
    },
  };
  const command = async (_: Domain, line: string) => {
    if (guest.status === "silent") throw new Error("the guest agent is not responding");
    if (line.includes("fsfreeze-freeze")) guest.status = "frozen";
    if (!line.includes("fsfreeze-thaw")) return JSON.stringify({ return: guest.status });
    guest.status = statusAfterThaw;
    throw new Error("couldn't hold writes");
  };
  const connection = { domains, guestAgent: { command } } as unknown as Connection;
  const images = { fileSystems: new GuestFileSystems(connection, { name: "win" } as Domain) };
  const warn = (text: string) => void guest.warnings.push(text);
  return { guest, images, warn, capture: () => withFrozenFileSystems(images, warn, async () => guest.status) };
}

test("a failed thaw of a guest that has thawed only warns that the capture may be crash-consistent", async () => {
  const { guest, images, warn, capture } = guestThatFailsToThaw("thawed");
  expect(await capture()).toBe("frozen");
  await thaw(images, warn);
  expect(guest.warnings).toEqual([expect.stringMatching(/only crash-consistent.*couldn't hold writes/)]);
  expect(guest.mark).toBe("");
});

test.each(["frozen", "silent"] as const)("a failed thaw of a %s guest rejects, and can be repeated", async (status) => {
  const { guest, capture } = guestThatFailsToThaw(status);
  await expect(capture()).rejects.toThrow("may still be frozen: couldn't hold writes");
  expect(guest.mark).not.toBe("");
});
