/** The tutorial's initial machines, and the resulting fleet, which other pages of the manual reuse. */
import { readFileSync } from "node:fs";
import type { MachineRoom } from "../support/transcript/machine-room.ts";
import { Replay } from "../support/transcript/replay.ts";
import { readTranscript } from "../support/transcript/transcript.ts";

export async function openShop(machines: MachineRoom): Promise<void> {
  await machines.open(["h1", "h2", "nas"]);
  machines
    .host("nas")
    .must("systemctl mask --now libvirtd.service libvirtd.socket libvirtd-ro.socket libvirtd-admin.socket");
  for (const guest of ["web1", "db1"]) machines.startGuest("h1", guest);
}

/** Boots the machines and forms a fleet by replaying the tutorial, except for its last section. */
export async function bootstrapShop(machines: MachineRoom): Promise<void> {
  await openShop(machines);
  const sections = readTranscript(readFileSync(new URL("../../docs/tutorial.md", import.meta.url), "utf8"));
  await new Replay("docs/tutorial.md", machines).play(sections.slice(0, -1).flatMap(({ steps }) => steps));
}
