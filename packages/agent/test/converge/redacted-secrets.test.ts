import { join } from "node:path";
import { EmbeddedHypervisor } from "@berth/drivers/embedded/embedded-hypervisor";
import { StateStore } from "@berth/drivers/embedded/index";
import type { Hypervisor } from "@berth/drivers/hypervisor";
import { HypervisorConnections } from "@berth/drivers/hypervisor-connections";
import { defaultConfig } from "@berth/runtime/config/berth-config";
import { beforeEach, expect, test } from "vitest";
import { stepOf } from "../../../../test/support/drivers/contract-host.ts";
import { guestPromise } from "../../../../test/support/guest-promise.ts";
import { testDirectory } from "../../../../test/support/test-directory.ts";
import { ConnectionCaches } from "../../src/converge/connection-caches.ts";
import { Pass } from "../../src/converge/pass.ts";

let stateDir = "";
beforeEach(() => {
  stateDir = testDirectory();
});

const xmlOf = (memoryMib: number, passwd = "") =>
  `<domain type='kvm'><name>web1</name><memory unit='MiB'>${memoryMib}</memory><os><type>hvm</type></os>` +
  `<devices><graphics type='vnc' port='5901'${passwd}/></devices></domain>`;

/** A hypervisor with one guest, whose XML lacks its password until `state.showsSecrets` is set. */
async function hostOf() {
  const hypervisor: Hypervisor = new EmbeddedHypervisor({ store: new StateStore(join(stateDir, "embedded.json")) });
  const xml = xmlOf(32, " passwd='s3cret'");
  await hypervisor.perform(stepOf({ kind: "define-domain", domain: "web1", xml }));
  const state = { showsSecrets: false };
  const redacting: Hypervisor = Object.assign(Object.create(hypervisor) as Hypervisor, {
    observe: () => hypervisor.observe(),
    perform: (...step: Parameters<Hypervisor["perform"]>) => hypervisor.perform(...step),
    volumeBytes: (...args: Parameters<Hypervisor["volumeBytes"]>) => hypervisor.volumeBytes(...args),
    efiImages: (paths: readonly string[]) => hypervisor.efiImages(paths),
    existingVolumes: (paths: readonly string[]) => hypervisor.existingVolumes(paths),
    networkXml: (...args: Parameters<Hypervisor["networkXml"]>) => hypervisor.networkXml(...args),
    domainXml: async (...args: Parameters<Hypervisor["domainXml"]>) => {
      const results = await hypervisor.domainXml(...args);
      if (state.showsSecrets) return results;
      const texts = [...results.texts].map(([name, text]) => [name, text.replace(" passwd='s3cret'", "")] as const);
      return { ...results, texts: new Map(texts), redacted: new Set(results.texts.keys()) };
    },
  });
  const config = { ...defaultConfig, embedded: true, stateDir };
  const connections = new HypervisorConnections({ config, open: async () => redacting });
  const run = async (dryRun: boolean) => {
    const init = { dryRun, explain: false, onEvent: () => {} };
    const pass = new Pass({ config, connections, caches: new ConnectionCaches(config) }, init);
    const position = { file: "fleet.cf", line: 1, column: 1 };
    const spec = { xml: xmlOf(64), attribute: "env_spec", position };
    const wanted = guestPromise("web1", { state: "down", resources: { spec: spec as never } });
    return [...(await pass.run([wanted])).values()][0];
  };
  const definition = async () => (await hypervisor.domainXml(["web1"], "inactive")).texts.get("web1");
  return { run, definition, state };
}

test("a definition is not changed while its password cannot be read", async () => {
  const { run, definition, state } = await hostOf();
  expect(await run(false)).toMatchObject({ outcome: "failed", failure: { code: "XML_NOT_FETCHED" } });
  expect(await definition()).toContain("passwd='s3cret'");
  state.showsSecrets = true;
  expect(await run(false)).toMatchObject({ outcome: "repaired" });
  expect(await definition()).toMatch(/>65536<[\s\S]*passwd='s3cret'/);
});

test("a dry run by a user who cannot read passwords still shows the changes", async () => {
  const { run } = await hostOf();
  const report = await run(true);
  expect(report?.steps.map(({ step }) => step.kind)).toEqual(["define-domain"]);
});
