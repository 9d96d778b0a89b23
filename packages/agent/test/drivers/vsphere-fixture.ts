import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { openVsphere } from "@berth/drivers/esx/vsphere-hypervisor";
import type { Hypervisor } from "@berth/drivers/hypervisor";
import { defaultConfig } from "@berth/runtime/config/berth-config";
import { startRelay, type VsphereRelay } from "../../../../test/support/vsphere/relay.ts";
import { type SimulatedVsphere, startVsphere } from "../../../../test/support/vsphere/start.ts";
import { BerthHost } from "../../src/converge/converge.ts";
import type { PassReport } from "../../src/converge/pass-report.ts";
import { fleetPolicy, type GuestLine } from "../policy/fleet-policy.ts";

export class VsphereFixture {
  readonly vsphere: SimulatedVsphere;
  readonly relay: VsphereRelay;
  readonly hypervisor: Hypervisor;
  readonly directory = mkdtempSync(join(tmpdir(), "berth-vsphere-guests-"));
  host: BerthHost;

  private constructor(vsphere: SimulatedVsphere, relay: VsphereRelay, hypervisor: Hypervisor) {
    this.relay = relay;
    this.vsphere = vsphere;
    this.hypervisor = hypervisor;
    this.host = this.#newHost();
  }

  #newHost(): BerthHost {
    const config = { ...defaultConfig, stateDir: join(this.directory, "state"), uris: { esx: this.hypervisor.uri } };
    return new BerthHost({ config });
  }

  /** Replaces the host, so that later runs use a new session. */
  async reconnect(): Promise<void> {
    await this.host.close();
    this.host = this.#newHost();
  }

  static async start(kind: "host" | "vcenter", datastore: string, path = ""): Promise<VsphereFixture> {
    const vsphere = await startVsphere(kind);
    const relay = await startRelay(vsphere);
    const uri = `${relay.uri.replace("/?", `/${path}?`)}&datastore=${datastore}`;
    return new VsphereFixture(vsphere, relay, await openVsphere(uri));
  }

  async converge(...lines: readonly Omit<GuestLine, "type">[]): Promise<PassReport> {
    const file = join(this.directory, "policy.cf");
    const typed = lines.map((line) => ({ ...line, type: line.name.endsWith("-net") ? "esx_net" : "esx" }));
    writeFileSync(file, fleetPolicy(typed));
    return this.host.converge({ files: [file], ignoreLocks: true });
  }

  async xmlOf(name: string): Promise<string> {
    return (await this.hypervisor.domainXml([name], "inactive")).texts.get(name) ?? "";
  }

  async stop(): Promise<void> {
    await this.host.close();
    await this.hypervisor.close();
    this.relay.stop();
    await this.vsphere.stop();
    rmSync(this.directory, { recursive: true, force: true });
  }
}

export const machine = (name: string, vcpus: number, devices: string) => `<domain type='vmware'>
  <name>${name}</name><memory unit='MiB'>64</memory><vcpu>${vcpus}</vcpu>
  <os><type arch='x86_64'>hvm</type></os><devices>${devices}</devices></domain>`;
