import { execFileSync } from "node:child_process";
import { existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { cloudSeedOf, parseXml, seedDisk, writeXml } from "@berth/domain-xml";
import { expect, it } from "vitest";
import { testDirectory } from "../../../test/support/test-directory.ts";

const [former, present] = ["52:54:00:aa:00:01", "52:54:00:bb:00:02"];

function seedWith(mac: string) {
  const devices = `${writeXml(seedDisk("web"))}<interface><mac address='${mac}'/></interface>`;
  const parse = parseXml(`<domain><name>web</name><uuid>u</uuid><devices>${devices}</devices></domain>`);
  return (parse.ok && cloudSeedOf(parse.root)?.files) || {};
}

/** Runs the seed's hook on a guest's files, and returns them with the network commands that it has run. */
function boot(files: Readonly<Record<string, string>>, macs: readonly string[] = [present]) {
  const root = testDirectory();
  const write = (path: string, text: string) => {
    mkdirSync(dirname(join(root, path)), { recursive: true });
    writeFileSync(join(root, path), text, { mode: 0o700 });
  };
  for (const [path, text] of Object.entries(files)) write(path, text);
  for (const [index, mac] of macs.entries()) write(`sys/class/net/eth${index}/address`, `${mac}\n`);
  for (const tool of ["netplan", "systemctl", "nmcli", "udevadm", "ifup"])
    write(`bin/${tool}`, `#!/bin/sh\necho ${tool} >> ${root}/calls\n`);
  const [hook] = JSON.parse(seedWith(present)["vendor-data"]?.replace("#cloud-config-archive", "") ?? "");
  write("hook", hook.content);
  execFileSync("sh", [join(root, "hook"), root], { env: { PATH: `${root}/bin:/usr/bin:/bin` } });
  const read = (path: string) => (existsSync(join(root, path)) ? readFileSync(join(root, path), "utf8") : "");
  return { files: Object.fromEntries(Object.keys(files).map((path) => [path, read(path)])), calls: read("calls") };
}

const netplanPath = "etc/netplan/50-cloud-init.yaml";
const netplan = (mac: string) => `addresses: [2001:db8:10:20:30:40:50:60/64]\nmatch:\n  macaddress: ${mac}\n`;

it("keeps the instance ID and the user data when the MAC address changes", () => {
  const [{ "vendor-data": _, ...before }, after] = [seedWith(former), seedWith(present)];
  expect(after).toMatchObject(before);
});

it.each<[string, string, (mac: string) => string]>([
  [netplanPath, "netplan", netplan],
  ["etc/systemd/network/10-cloud-init-eth0.network", "systemctl", (mac) => `[Match]\nMACAddress=${mac}\n`],
  ["etc/NetworkManager/system-connections/cloud-init-eth0.nmconnection", "nmcli", (mac) => `mac-address=${mac}\n`],
  ["etc/sysconfig/network-scripts/ifcfg-eth0", "nmcli", (mac) => `# Created by cloud-init\nHWADDR=${mac}\n`],
  ["etc/udev/rules.d/70-persistent-net.rules", "udevadm", (mac) => `ATTR{address}=="${mac}", NAME="eth0"\n`],
])("binds %s to the present MAC address once, and tells %s", (path, tool, text) => {
  const { files, calls } = boot({ [path]: text(former.toUpperCase()) });
  expect(files).toEqual({ [path]: text(present) });
  expect(calls).toContain(tool);
  expect(boot(files)).toEqual({ files, calls: "" });
});

it.each([
  ["the former interface still exists", { [netplanPath]: netplan(former) }, [present, former]],
  ["the seed's interface is missing", { [netplanPath]: netplan(former) }, []],
  ["the file names two interfaces", { [netplanPath]: netplan(former) + netplan("52:54:00:cc:00:03") }, [present]],
  [
    "the operator has configured the new interface",
    { [netplanPath]: netplan(former), "etc/netplan/60-own.yaml": netplan(present) },
    [present],
  ],
])("changes nothing if %s", (_, files, macs) => {
  expect(boot(files, macs)).toEqual({ files, calls: "" });
});
