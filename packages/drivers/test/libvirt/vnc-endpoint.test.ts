import { parseXml } from "@berth/domain-xml";
import { expect, it } from "vitest";
import { vncEndpoint } from "../../src/libvirt/libvirt-console.ts";

const vnc = (attributes: string, listen: string) => `<graphics type='vnc' ${attributes}><listen ${listen}/></graphics>`;

it.each([
  [vnc("port='5901'", "type='address' address='0.0.0.0'"), { host: "127.0.0.1", port: 5901 }],
  [vnc("port='5901'", "type='address' address='::'"), { host: "::1", port: 5901 }],
  [vnc("port='5902'", "type='network' address='192.0.2.1' network='lan'"), { host: "192.0.2.1", port: 5902 }],
  [vnc("", "type='socket' socket='/run/vnc.sock'"), { path: "/run/vnc.sock" }],
  [vnc("port='-1'", "type='none'"), undefined],
  ["<graphics type='spice' port='5900'/>", undefined],
])("finds the VNC server of %s", (graphics, endpoint) => {
  const parsed = parseXml(`<devices>${graphics}</devices>`);
  expect(parsed.ok && vncEndpoint(parsed.root)).toEqual(endpoint);
});
