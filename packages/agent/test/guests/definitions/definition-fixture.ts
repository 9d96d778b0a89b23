import { chmodSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { defaultConfig } from "@berth/runtime/config/berth-config";
import { type PrivateLibvirtd, startLibvirtd } from "../../../../../test/support/libvirtd.ts";
import { BerthHost } from "../../../src/converge/converge.ts";

export interface DefinitionFixture {
  readonly libvirtd: PrivateLibvirtd;
  readonly berth: BerthHost;
  readonly directory: string;
  close(): Promise<void>;
}

export async function openFixture(start: () => Promise<PrivateLibvirtd> = startLibvirtd): Promise<DefinitionFixture> {
  const libvirtd = await start();
  const directory = mkdtempSync(join(tmpdir(), "berth-definitions-"));
  // QEMU runs unprivileged and must be able to read images in this directory.
  chmodSync(directory, 0o755);
  const config = { ...defaultConfig, uris: { kvm: libvirtd.qemuUri() }, stateDir: join(directory, "state") };
  const berth = new BerthHost({ config: { ...config, shutdownTimeoutMs: 200 } });
  const close = async () => {
    await berth.close();
    await libvirtd.stop();
    rmSync(directory, { recursive: true, force: true });
  };
  return { libvirtd, berth, directory, close };
}
