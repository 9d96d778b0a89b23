import { expect, test } from "vitest";
import { metaTags, parseMetaTag } from "../../src/guest-environments/meta-tags.ts";

/** This list is closed, because a site may use any other name without the prefix. */
const released =
  `priority apart with prefer up agent_timeout mode on_isolated on_shutdown keep data cloud_user cloud_key
  cloud_password cloud_user_data cloud_hotplug cloud_default_user cloud_address cloud_gateway cloud_dns
  libvirt_firmware libvirt_device`.split(/\s+/);

test("every tag that release 0.4.0 did not read begins with berth_", () => {
  expect([...metaTags.keys()].filter((tag) => !tag.startsWith("berth_")).sort()).toEqual(released.toSorted());
});

test("only the tags of the table are read", () => {
  expect(parseMetaTag(" mode = gossip ")).toEqual({ tag: "mode", value: "gossip" });
  expect(parseMetaTag("cloud_region=north").tag).toBeUndefined();
});
