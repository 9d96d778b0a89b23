import { parseXml, portableNetwork, writeXml } from "@berth/domain-xml";
import { expect, it } from "vitest";

function network(content: string) {
  const parse = parseXml(`<network><name>n</name>${content}</network>`);
  if (!parse.ok) throw new Error(parse.problem.message);
  return parse.root;
}

const reservation = "<ip address='10.0.0.1'><dhcp><host mac='52:54:00:00:00:09' ip='10.0.0.9'/></dhcp></ip>";

it.each([
  ["drops the UUID", "<uuid>6d5864b0-4d39-4ed8-94e6-af27b76c5eba</uuid>", ""],
  ["drops the bridge's MAC address but not a guest's", `<mac address='52:54:00:aa:bb:cc'/>${reservation}`, reservation],
  ["drops a generated bridge name", "<bridge name='virbr12' stp='off'/>", "<bridge stp='off'/>"],
  ["keeps a chosen bridge name", "<bridge name='virbr-lab'/>", "<bridge name='virbr-lab'/>"],
  [
    "keeps the name of a bridge that libvirt does not create",
    "<forward mode='bridge'/><bridge name='virbr0'/>",
    "<forward mode='bridge'/><bridge name='virbr0'/>",
  ],
])("a portable network %s", (_, given, expected) => {
  expect(writeXml(portableNetwork(network(given)))).toBe(writeXml(network(expected)));
});
