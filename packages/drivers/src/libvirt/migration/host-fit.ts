import { childNamed, childrenNamed, withChild, type XmlElement } from "@berth/domain-xml";
import { diskHost } from "@berth/storage";
import type { Connection } from "node-libvirt";
import type { Obstacle } from "../../migration-driver.ts";
import { isDaemonError } from "../libvirt-failure.ts";
import { findShortfalls } from "../libvirt-host-fit.ts";
import { hostRequirements, machineOf } from "../requirements.ts";
import { childAttribute, rootOf } from "./running-disks.ts";

export async function hostObstacle(connection: Connection, root: XmlElement): Promise<Obstacle | undefined> {
  // Nothing starts a network for an incoming migration.
  const context = { disks: diskHost(), promisedNetworks: new Set<string>() };
  const found = [...(await findShortfalls(connection, hostRequirements(root), context)).values()];
  const all = (part: keyof Obstacle) => [...new Set(found.map((each) => each[part]))].join("; ");
  return found.length === 0 ? undefined : { why: all("why"), remedy: all("remedy") };
}

export async function obstacleOf(call: Promise<unknown>, remedy: string): Promise<Obstacle | undefined> {
  try {
    await call;
    return undefined;
  } catch (error) {
    if (!isDaemonError(error)) throw error;
    return { why: error.message, remedy };
  }
}

/** The modes host-passthrough and maximum mean a different CPU on each host, so this host's model replaces them. */
export async function withExplicitCpu({ host }: Connection, root: XmlElement): Promise<XmlElement> {
  if (!["host-passthrough", "maximum"].includes(childAttribute(root, "cpu", "mode") ?? "")) return root;
  const offered = childNamed(rootOf(await host.domainCapabilities(machineOf(root))), "cpu");
  const model =
    offered && childrenNamed(offered, "mode").find(({ attributes }) => attributes.get("name") === "host-model");
  if (model === undefined) return root;
  return withChild(root, {
    ...model,
    name: "cpu",
    attributes: new Map([
      ["mode", "custom"],
      ["match", "exact"],
    ]),
  });
}
