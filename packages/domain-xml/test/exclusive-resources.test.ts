import { expect, test } from "vitest";
import { exclusiveResources, parseXml } from "../src/index.ts";

test.each([
  ["<os><nvram>/vars/a.fd</nvram></os>", ["NVRAM file, /vars/a.fd"]],
  ["<os><nvram template='/t'/></os>", []],
  [
    "<devices><interface type='bridge'><mac address='52:54:00:AA:00:01'/><target dev='web'/></interface></devices>",
    ["MAC address, 52:54:00:aa:00:01", "tap device, web"],
  ],
  ["<devices><graphics port='5901'/><graphics port='5900' autoport='yes'/></devices>", ["port, 5901"]],
  [
    "<devices><serial type='file'><source path='/log/a'/><log file='/dev/null'/></serial></devices>",
    ["log or socket, /log/a"],
  ],
  ["<devices><vsock><cid address='3'/></vsock></devices>", ["vsock address, 3"]],
  ["<devices><hostdev><source><address bus='1' slot='2'/></source></hostdev></devices>", ["host device, 1:2"]],
])("%s takes %j for itself", (inner, expected) => {
  const parse = parseXml(`<domain>${inner}</domain>`);
  expect(parse.ok && exclusiveResources(parse.root).map(({ what }) => what)).toEqual(expected);
});
