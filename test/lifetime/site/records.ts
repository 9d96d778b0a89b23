/** Reads the hosts' state records, but only to learn when a change outside Berth has reached them. */
import { globSync, readFileSync } from "node:fs";
import { gunzipSync } from "node:zlib";
import { nasPath } from "../../support/fleet/fleet-host.ts";
import { until } from "../../support/until.ts";
import { writesInFirmware } from "../oracle/firmware.ts";
import type { Guest, Model } from "../oracle/model.ts";
import type { Site } from "./site.ts";

/**
 * Waits until every hypervisor has the running guests' last firmware state. Berth copies that shortly after a change,
 * and a guest whose host fails in between rightly waits for that host.
 */
export async function awaitRecordedFirmware(site: Site, model: Model): Promise<void> {
  const guests = [...model.guests.values()].filter(({ firmware, isRunning }) => firmware && isRunning);
  if (guests.length === 0) return;
  const isRecorded = () =>
    globSync(`${nasPath}/**/*.berth-switch`).length === 0 &&
    model.hypervisors.every((host) => {
      const states = statesOn(site.host(host).root);
      return guests.every((guest) => hasLastWrites(site, states, guest));
    });
  await until("the hosts have the firmware state of all guests", isRecorded, site.timeoutMs, 200);
}

/** Whether every hypervisor has a record in which a guest writes to the image. */
export function isImageRecorded(site: Site, model: Model, path: string): boolean {
  return model.hypervisors.every((host) =>
    recordsOn(site.host(host).root).some((text) => text.includes(`"place":"${path}"`)),
  );
}

function recordsOn(root: string): string[] {
  return globSync(`${root}/var/lib/berth/definitions/*.definition`).map((file) => readFileSync(file, "utf8"));
}

/** A record has each file of the firmware state in base64, compressed with gzip. */
function statesOn(root: string): Buffer[] {
  return recordsOn(root)
    .flatMap((text) => text.match(/(?<=")H4sI[^"]+/g) ?? [])
    .map((text) => gunzipSync(Buffer.from(text, "base64")));
}

/** A clone has its UEFI variables on the share, and so needs no copy of them. */
function hasLastWrites(site: Site, states: readonly Buffer[], { name, firmware }: Guest): boolean {
  const isShared = site.runningCopy(name)?.firmware?.variables.includes(nasPath);
  return (isShared ? (["tpm"] as const) : (["variables", "tpm"] as const)).every((kind) =>
    states.some((state) => firmware?.[kind].isSubsetOf(writesInFirmware[kind](state))),
  );
}
