import { expect, test } from "vitest";
import { parseConfigFile } from "../../src/config/config-file.ts";

const read = (fencing: string) => parseConfigFile("c.yaml", `fencing:\n  ${fencing}\n`);
const withParameters = (parameters: string) => `devices: { a: { agent: fence_apc, hosts: { h1: { ${parameters} } } } }`;

test("a host's parameters override the common ones, and all devices that stop writes form one level", () => {
  const result = read(`devices:
    bmc:
      agent: fence_ipmilan
      parameters: { lanplus: true, ipport: 623, password: { file: /etc/berth/bmc } }
      hosts: { h1: { ip: 192.0.2.1, ipport: 624 } }
    lun: { agent: fence_scsi, hosts: { h1: { key: 1 } } }
    nas: { agent: /opt/fence_nfsd, hosts: { h1: { plug: 192.0.2.7 } } }`);
  const h1 = { lanplus: "1", ipport: "624", password: { file: "/etc/berth/bmc" }, ip: "192.0.2.1" };
  expect(result.ok && result.agent.fencing).toEqual({
    action: "off",
    devices: [
      { name: "bmc", agent: "/usr/sbin/fence_ipmilan", cuts: "power", hosts: { h1 } },
      { name: "lun", agent: "/usr/sbin/fence_scsi", cuts: "san", hosts: { h1: { key: "1" } } },
      { name: "nas", agent: "/opt/fence_nfsd", cuts: "nfs-locks", hosts: { h1: { plug: "192.0.2.7" } } },
    ],
    levels: [["bmc", "lun"]],
  });
});

test.each([
  [withParameters('plug: "1\\naction=on"'), "plug: a value must be one line"],
  [withParameters('plug: "1\\raction=on"'), "plug: a value must be one line"],
  [withParameters('"action=on\\nplug": 1'), "a parameter's name has letters"],
  [withParameters("action: reboot"), "Berth sets the action"],
  [withParameters("pcmk_host_map: x"), "a setting of Pacemaker"],
  [withParameters("password: hunter2"), "password: put the secret in a file"],
  [withParameters("snmp_priv_passwd: hunter2"), "put the secret in a file"],
  [withParameters("password: { file: relative }"), "password"],
  ["devices: { a: { agent: ipmilan, hosts: { h1: {} } } }", "a fence agent such as fence_ipmilan"],
  ["devices: { a: { agent: fence_apc, hosts: {} } }", "at least one host"],
  [`${withParameters("")}\n  levels: [[a, b]]`, 'no device is named "b"'],
  [`${withParameters("")}\n  levels: []`, "a is in no level"],
  ["devices: { a: { agent: /opt/fence_nfsd, hosts: { h1: {} } } }\n  levels: [a]", "always runs last"],
])("rejects %s and reports its position", (fencing, why) => {
  const result = read(fencing);
  const findings = result.ok ? "" : result.findings.join("\n");
  expect(findings).toMatch(/^c\.yaml:\d+:\d+: fencing/);
  expect(findings).toContain(why);
  expect(findings).not.toContain("hunter2");
});
