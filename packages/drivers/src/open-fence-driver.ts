import { adapters, embeddedDriver, type FenceDriverInit, type HypervisorDriver, isEmbedded } from "./driver-table.ts";
import type { FenceDriver } from "./fence-driver.ts";

/** The dead-man's hand on the guests of this host. Connections are made behind it. */
export async function openFenceDriver(init: FenceDriverInit): Promise<FenceDriver> {
  if (isEmbedded(init.uri)) return embeddedDriver.fence(init);
  const { kvm, ...others } = adapters;
  let hand = await kvm.fence(init);
  for (const { fence } of Object.values<HypervisorDriver>(others)) hand = (await fence?.(init, hand)) ?? hand;
  return hand;
}
