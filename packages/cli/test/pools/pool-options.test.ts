import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, it } from "vitest";
import { testDirectory } from "../../../../test/support/test-directory.ts";
import { listed } from "../../src/core/options.ts";
import { type PoolOptions, readPool } from "../../src/pools/pool-options.ts";
import { run } from "../support/terminal-double.ts";

const [key, otherKey] = ["a", "b"].map((letter) => `AQ${letter.repeat(36)}==`) as [string, string];

function keyFile(content: string | Buffer = key): string {
  const file = join(testDirectory(), "key");
  writeFileSync(file, content);
  return file;
}

function ceph(options: PoolOptions) {
  const warnings: string[] = [];
  const declared = readPool("main", "rbd:vms", { keyFile: keyFile(), ...options }, (text) => warnings.push(text));
  if (declared.pool.type !== "rbd") throw new Error("the pool is not on Ceph");
  return { ...declared.pool, key: declared.key, warnings };
}

describe("--key-file", () => {
  const keyring = `[client.vms]\n\tkey = ${key}\n\tcaps mon = "profile rbd"\n`;
  const two = `[client.admin]\nkey = ${otherKey}\n${keyring}`;

  it.each([
    ["a bare key", `${key}\n`, "libvirt"],
    ["a key in UTF-16", Buffer.from(`\ufeff${key}\r\n`, "utf16le"), "libvirt"],
    ["a keyring", keyring, "vms"],
    ["a keyring in UTF-16", Buffer.from(keyring.replaceAll("\n", "\r\n"), "utf16le"), "vms"],
    ["a keyring with an old key in a comment", `${keyring}# key = ${otherKey}\n`, "vms"],
    ["JSON", JSON.stringify([{ entity: "client.vms", key }]), "vms"],
    ["a list of all users", `osd.0\n\tkey: ${otherKey}\nclient.libvirt\n\tkey: ${key}\n`, "libvirt"],
  ])("gives the key and user of %s", (_, content, user) => {
    expect(ceph({ keyFile: keyFile(content) })).toMatchObject({ key, auth: { user }, warnings: [] });
  });

  it("with several users needs --user", () => {
    expect(ceph({ keyFile: keyFile(two), user: "client.vms" })).toMatchObject({ key, auth: { user: "vms" } });
    expect(() => ceph({ keyFile: keyFile(two) })).toThrow("has keys of admin, vms, but none of libvirt");
  });

  it("yields to --user, with a warning", () => {
    expect(ceph({ keyFile: keyFile(keyring), user: "other" })).toMatchObject({
      auth: { user: "other" },
      warnings: [expect.stringContaining("has the key of vms, but --user names other")],
    });
  });

  it("warns of the administrator's keyring", () => {
    const { warnings } = ceph({ keyFile: keyFile(keyring.replace("vms", "admin")) });
    expect(warnings).toEqual([expect.stringContaining("administrator")]);
  });
});

describe("--monitors", () => {
  it.each([
    ["192.0.2.1, Mon2:6789 mon3", "192.0.2.1 mon2:6789 mon3"],
    [
      "[v2:192.0.2.1:3300/0,v1:192.0.2.1:6789/0] [v1:192.0.2.2:6789, v2:192.0.2.2:3301],192.0.2.3:6789/0",
      "192.0.2.1:3300 192.0.2.2:3301 192.0.2.3:6789",
    ],
    ["[v2:[2001:db8::1]:3300,v1:[2001:db8::1]:6789],[v1:[2001:db8::2]]", "[2001:db8::1]:3300 [2001:db8::2]:6789"],
    ["2001:db8::1;[2001:db8::2]:6789", "[2001:db8::1] [2001:db8::2]:6789"],
    ["v2:mon1,v1:6789", "mon1:3300 v1:6789"],
  ])("reads %s", (text, servers) => {
    expect(ceph({ monitors: listed(text) }).servers.join(" ")).toBe(servers);
  });

  it("gives a pool the UUID of the secret that release 0.5.0 gave it", () => {
    expect(ceph({ monitors: listed("Mon1, mon2") }).auth?.uuid).toBe("8762790d-0801-1521-d930-3898e74e518d");
  });
});

it("takes a volume group by its path, and addresses with their prefix length", () => {
  const hosts = listed("h1=192.0.2.1/30, h2=[2001:db8::2]");
  expect(readPool("main", "drbd:/dev/vg0/", { hosts }, () => {}).pool).toEqual({
    type: "drbd",
    group: "vg0",
    hosts: [
      { host: "h1", address: "192.0.2.1" },
      { host: "h2", address: "2001:db8::2" },
    ],
  });
});

it.each([
  ["a.b dir:/srv", '"a.b" is no name for a pool'],
  ["main dir:/", "dir:/: an absolute path"],
  ["main drbd:/dev/vg0/root --hosts h1,h2", "drbd:/dev/vg0/root does not name a volume group"],
  ["main drbd:vg:0 --hosts h1,h2", "drbd:vg:0: a name of"],
  ["main drbd:vg0 --hosts h1", "--hosts: two hosts are needed"],
  ["main drbd:vg0 --hosts h1,h2 --hosts h3", "--hosts: two hosts are needed"],
  ["main drbd:vg0 --hosts h1,h1", "--hosts: two different hosts"],
  ["main drbd:vg0 --hosts h1=192.0.2.1:7400,h2", '--hosts: "h1=192.0.2.1:7400" is not HOST or HOST=ADDRESS'],
  ["main drbd:vg0 --hosts ,", "The list is empty"],
  ["main rbd:vms --key-file KEY --user a/b", "--user: a name of"],
  ["main rbd:vms --key-file KEY --monitors [v2:mon1:3300", '--monitors: "[v2:mon1:3300" is not the address'],
  ["main rbd:vms --key-file KEY --monitors v1:mon1:6790", "cannot tell Ceph to use v1 on port 6790"],
  ["main rbd:vms --key-file /dev/null", "does not contain exactly one Ceph key"],
])("pool add %s is refused with: %s", async (line, message) => {
  const words = line.split(" ").map((word) => (word === "KEY" ? keyFile() : word));
  expect(await run(["pool", "add", ...words, "--state-dir", testDirectory()])).toMatchObject({
    exitCode: 64,
    stderr: expect.stringContaining(message),
  });
});
