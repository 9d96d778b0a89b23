import { execFileSync } from "node:child_process";
import { copyFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { gunzipSync, gzipSync } from "node:zlib";
import { importedPolicy } from "@berth/agent/converge/imported-policy";
import { clonedDefinition, cloudSeedOf, parseXml } from "@berth/domain-xml";
import { redact } from "@berth/model";
import { beforeEach, describe, expect, it } from "vitest";
import { testDirectory } from "../../../../test/support/test-directory.ts";
import { run } from "../support/terminal-double.ts";

const key = `ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAI${"C".repeat(43)} "ada" $(at) home`;

let directory = "";
let here: string[] = [];
beforeEach(() => {
  directory = testDirectory();
  here = ["--embedded", "--state-dir", join(directory, "state")];
  file("base.img", emptyImage());
  file("half.pub", key.replace("CCCC", ""));
  file("putty.pub", "---- BEGIN SSH2 PUBLIC KEY ----\n");
  file("page.raw", "<!DOCTYPE html><title>404 Not Found</title>");
  file("short.raw", Buffer.concat([Buffer.alloc(458), Buffer.from([9]), Buffer.alloc(51), Buffer.from([0x55, 0xaa])]));
  file("broken", "#cloud-config\na: 1\n- b\n");
  file("users", "#cloud-config\nusers: [ada]\n");
  file("key.pub", `${key}\r\n`);
  file("key", "-----BEGIN OPENSSH PRIVATE KEY-----\nsecret\n");
  file("config.yaml", `policy: ${directory}/promises.cf\nvolume_dir: ${directory}\nstate_dir: ${directory}/state\n`);
});

/** A qcow2 image of 3 GiB, whose four clusters are the header, the two levels of reference counts and the L1 table. */
function emptyImage(): Buffer {
  const cluster = 65_536;
  const image = Buffer.alloc(4 * cluster);
  image.write("QFI\xfb", "latin1");
  const fields = {
    4: 2,
    20: 16,
    28: 3 * 2 ** 30,
    36: 6,
    44: 3 * cluster,
    52: cluster,
    56: 1,
    [cluster + 4]: 2 * cluster,
  };
  for (const [offset, value] of Object.entries(fields)) image.writeUInt32BE(value, Number(offset));
  image.write("0001".repeat(4), 2 * cluster, "hex");
  return image;
}

function file(name: string, content: string | Buffer): string {
  writeFileSync(join(directory, name), content, { mode: 0o600 });
  return join(directory, name);
}

function create(name: string, ...more: string[]) {
  const files = [
    "--image",
    `${directory}/base.img`,
    "--ssh-key",
    `${directory}/key.pub`,
    "--config",
    `${directory}/config.yaml`,
  ];
  return run(["new", name, ...files, ...more.map((word) => word.replace("DIR", directory))]);
}

async function promised(path: string): Promise<string[]> {
  const { stdout, stderr } = await run(["promises", path, "-o", "json"]);
  expect(stderr).not.toContain("error");
  return JSON.parse(stdout)
    .items.map(({ name }: { name: string }) => name)
    .sort();
}

function imported(name: string): string {
  const xml = `<domain type='kvm'><name>${name}</name><memory>65536</memory><os><type>hvm</type></os></domain>`;
  const lan = { name: "lan", type: "kvm_net", state: "create", xml: "<network><name>lan</name></network>" } as const;
  return importedPolicy({ existing: [lan, { name, type: "kvm", state: "create", xml }], environmentHost: "any" });
}

describe("berth new", () => {
  it("prints valid, formatted policy and warns that a local disk cannot fail over", async () => {
    const { stdout, stderr } = await create("web1", "--memory", "1.5G");
    expect(stdout).toContain('"1572864"');
    expect(stderr).toContain("web1 cannot fail over");
    const path = file("web1.cf", stdout);
    expect(await run(["fmt", "--check", path])).toMatchObject({ exitCode: 0 });
    expect(Object.values(await run(["check", path])).join()).toContain("no findings");
  });

  it("defines a guest with a cloud-init seed, and updates it when the SSH key changes", async () => {
    const { stdout } = await create("web1", "--network", "lan");
    const path = file("site.cf", imported("db1") + stdout);
    const definition = async () => {
      const pass = await run(["converge", path, ...here]);
      expect(pass, pass.stdout + pass.stderr).toMatchObject({ exitCode: 0 });
      return JSON.parse((await run(["import", "web1", "-o", "json", ...here])).stdout).items.at(-1).xml;
    };
    expect(await definition()).toMatch(/\$\(at\) home[\s\S]*seeds\/web1\.iso[\s\S]*vnc/);
    expect(await run(["plan", path, "--detailed-exitcode", ...here])).toMatchObject({ exitCode: 0 });
    file("site.cf", imported("db1") + stdout.replace(" home", " work"));
    expect(await definition()).toContain("$(at) work");
  });

  it.each([
    [["--ssh-key", "DIR/key"], "is a private key"],
    [["--ssh-key", "DIR/config.yaml"], "line 1 is not an SSH public key"],
    [["--image", "DIR/none"], "no such file"],
    [["--image", "DIR/key.pub"], "is not a qcow2 image"],
    [["--ssh-key", "DIR/half.pub"], "only a part of one"],
    [["--ssh-key", "DIR/putty.pub"], "ssh-keygen -i"],
    [["--image", "DIR/page.raw"], "is a web page"],
    [["--image", "DIR/short.raw"], "it has 512 of 4608 bytes"],
    [["--image", "DIR/$(date).raw"], "cannot be written in policy"],
    [["--operator", "one\ntwo"], "must be one line"],
    [["--pxe"], "exactly one of --image, --iso, --pxe"],
    [["--bridge", "br 0"], "not an interface name"],
    [["--password-file", "DIR/key"], "must contain one line"],
    [["--user-data", "DIR/config.yaml"], "none of cloud-init's formats"],
    [["--user-data", "DIR/broken"], "line 3 is not valid YAML"],
    [["--user-data", "DIR/users"], "would replace the login"],
    [["--address", "192.0.2.5"], "with a prefix length"],
    [["--address", "192.0.2.05/24"], "with a prefix length"],
    [["--address", "192.0.2.0/24"], "network or broadcast address"],
    [["--address", "192.0.2.5/24", "--gateway", "192.0.3.1"], "is outside 192.0.2.5/24"],
    [["--address", "192.0.2.5/24", "--gateway", "192.0.2.5"], "own address"],
    [["--address", "192.0.2.5/24", "--gateway", "192.0.2.1,192.0.2.2"], "only one gateway"],
    [["--address", "192.0.2.5/24", "--dns", "ns1"], "not an IP address"],
    [["--dns", "192.0.2.1"], "needs a static address"],
    [["--vlan", "4095"], "from 1 to 4094"],
    [["--memory", "+1G"], "there is none yet"],
    [["--disk", "2G"], "at least 3072M"],
    [["--memory", "2048"], "M, G or T"],
    [["--cpus", "0"], "from 1 to"],
    [["--user", "Ada L"], "not a user name"],
    [["--host", "a b("], "not a class expression"],
  ])("refuses %j", async (options, message) => {
    expect(await create("web1", ...options)).toMatchObject({
      exitCode: 64,
      stdout: "",
      stderr: expect.stringContaining(message),
    });
  });

  it.each([
    ["4Gi", 4096],
    ["4 GB", 4096],
    ["4gib", 4096],
    ["+1G", 4096],
  ])("reads the size %s", async (size, mib) => {
    expect((await create("web1", "--disk", size)).stdout).toMatch(new RegExp(`env_disk +=> "${mib}"`));
  });

  it("accepts a gateway outside an address that has no subnet", async () => {
    const { stdout, stderr } = await create("web1", "--address", "192.0.2.5/32", "--gateway", "198.51.100.1");
    expect(stdout).toContain("cloud_gateway=198.51.100.1");
    expect(stderr).toContain("needs cloud-init 23.1");
    expect(Object.values(await run(["check", file("web1.cf", stdout)])).join()).toContain("no findings");
  });

  it("warns of an address that another guest has on the same network, and so does berth check", async () => {
    const address = ["--address", "192.0.2.5/24"];
    const first = (await create("web1", ...address)).stdout;
    file("promises.cf", first);
    const second = await create("web2", ...address);
    expect(second.stderr).toContain("warning: 192.0.2.5 is also an address of web1.");
    expect(await run(["check", file("site.cf", first + second.stdout)])).toMatchObject({
      exitCode: 0,
      stdout: expect.stringContaining("web2 and web1 are promised with the same IP address, 192.0.2.5"),
    });
    const apart = await create("web2", ...address, "--network", "other");
    expect(apart.stderr).not.toContain("also an address");
    expect(Object.values(await run(["check", file("site.cf", first + apart.stdout)])).join()).toContain("no findings");
  });

  it("reads a key in UTF-16", async () => {
    const path = file("wide.pub", Buffer.from(`\ufeff${key}\r\n`, "utf16le"));
    expect((await create("web1", "--ssh-key", path)).stdout).toBe((await create("web1")).stdout);
  });

  it("puts user data into the policy and the definition, but into no plan or redacted text", async () => {
    const script = (word: string) => `#!/bin/sh\necho ${word}\n`;
    const policy = async (word: string) =>
      imported("db1") + (await create("web1", "--network", "lan", "--user-data", file("script", script(word)))).stdout;
    await run(["converge", file("site.cf", await policy("one")), ...here]);
    const definition = (await run(["import", "web1", ...here])).stdout;
    for (const text of [await policy("one"), definition]) {
      expect(text).toContain(btoa(script("one")));
      expect(redact(text)).not.toContain(btoa(script("one")));
    }
    const plan = (await run(["plan", file("site.cf", await policy("two")), ...here])).stdout;
    expect(plan).toContain("setup:cloud-init");
    expect(plan).not.toContain(btoa("#!/bin/sh"));
  });

  it("refuses a name that is already promised or whose disk exists", async () => {
    file("promises.cf", imported("db1"));
    file("old.qcow2", "data");
    expect(await create("db1")).toMatchObject({ exitCode: 6, stderr: expect.stringContaining("already promised") });
    expect(await create("old")).toMatchObject({ exitCode: 6, stderr: expect.stringContaining("already exists") });
  });

  it("refuses an image that another guest writes to, but not one that it only reads", async () => {
    const { stdout } = await create("web1");
    file("promises.cf", stdout);
    copyFileSync(join(directory, "base.img"), join(directory, "web1.qcow2"));
    const refused = { exitCode: 6, stderr: expect.stringContaining("is the disk of web1") };
    expect(await create("web2", "--image", "DIR/web1.qcow2")).toMatchObject(refused);
    expect(await create("web2")).toMatchObject({ exitCode: 0 });
    const disk = `<devices><disk type='file'><source file='${directory}/base.img'/><target dev='vda'/></disk></devices>`;
    file("promises.cf", imported("web1").replace("</domain>", `${disk}</domain>`));
    expect(await create("web2")).toMatchObject(refused);
  });

  it("generates policy in which a corrupted SSH key is an error", async () => {
    const path = file("web1.cf", (await create("web1")).stdout.replace("AAAA", ""));
    expect(await run(["check", path])).toMatchObject({ exitCode: 1 });
  });
});

describe("the options of berth new", () => {
  /** Converges the new guest on the embedded hypervisor. */
  async function built(...options: string[]) {
    const { stdout: policy } = await create("web1", "--network", "lan", ...options);
    await run(["converge", file("site.cf", imported("db1") + policy), ...here]);
    const { xml } = JSON.parse((await run(["import", "web1", "-o", "json", ...here])).stdout).items.at(-1);
    const parse = parseXml(xml);
    if (!parse.ok) throw new Error(parse.problem.message);
    return { policy, xml, domain: parse.root, seed: cloudSeedOf(parse.root)?.files ?? {} };
  }

  it("need no newer host and add nothing to the guest unless they are given", async () => {
    const { policy, xml, seed } = await built();
    expect(policy).toContain("berth_cloud_init::");
    expect(xml).not.toMatch(/firmware|<tpm/);
    expect(Object.keys(seed)).toEqual(["meta-data", "user-data", "vendor-data"]);
  });

  it("give UEFI and a TPM, on hosts that know the tags", async () => {
    const { policy, xml } = await built("--uefi");
    expect(policy).toContain("berth_guest_tags_2::");
    expect(xml).toMatch(/firmware=.efi.*<tpm/s);
  });

  it("give static addresses, which a clone does not inherit", async () => {
    const options = "--address 192.0.2.5/24 --address 2001:db8::5/64 --gateway fe80::1,192.0.2.1 --dns 192.0.2.53";
    const { policy, xml, domain, seed } = await built(...options.split(" "));
    expect(policy).toContain("berth_guest_tags_2::");
    const [nic] = JSON.parse(seed["network-config"] ?? "").config;
    expect(xml).toContain(nic.mac_address);
    expect(nic.subnets).toEqual([
      { type: "static", address: "192.0.2.5/24", gateway: "192.0.2.1", dns_nameservers: ["192.0.2.53"] },
      { type: "static6", address: "2001:db8::5/64", gateway: "fe80::1" },
    ]);
    const clone = clonedDefinition(domain, { name: "web2", uuid: "u", disks: new Map(), nvram: "" });
    expect(cloudSeedOf(clone)?.files).not.toHaveProperty("network-config");
  });

  it.each([
    ["<virtualport type='openvswitch'/>", { exitCode: 0, stdout: expect.stringMatching(/<vlan><tag id=\W+7/) }],
    ["", { exitCode: 64, stdout: "" }],
  ])("give a VLAN only if the network can tag it: %s", async (port, result) => {
    file("config.yaml", `embedded: true\npolicy: ${directory}/none.cf\nstate_dir: ${directory}/state\n`);
    const policy = imported("db1").replace(
      "</network>",
      `<forward mode='bridge'/><bridge name='br0'/>${port}</network>`,
    );
    await run(["converge", file("site.cf", policy), ...here]);
    expect(await create("web1", "--network", "lan", "--vlan", "7")).toMatchObject(result);
  });

  it("keep every --ssh-key, and warn of any other value that is dropped", async () => {
    const second = file("second.pub", key.replace("CCCC", "CDDD"));
    const { stdout, stderr } = await create("web1", "--ssh-key", second, "--cpus", "3", "--cpus=5");
    expect(stdout).toMatch(/AICCCC.*AICDDD.*env_cpus +=> "5"/s);
    expect(stderr.match(/--\S+(?= takes one value)/g)).toEqual(["--cpus"]);
  });

  const settings = "#cloud-config\npassword: grüß\n";

  it.each([
    ["a byte order mark", Buffer.from(`\ufeff${settings.replaceAll("\n", "\r\n")}`)],
    ["UTF-16", Buffer.from(`\ufeff${settings}`, "utf16le")],
    ["a byte order mark inside gzip", gzipSync(`\ufeff${settings}`)],
  ])("convert user data with %s", async (what, bytes) => {
    const { stdout } = await create("web1", "--user-data", file("data", bytes));
    const sent = Buffer.from(/cloud_user_data=([^"]+)/.exec(stdout)?.[1] ?? "", "base64");
    expect(String(what.endsWith("gzip") ? gunzipSync(sent) : sent)).toBe(settings);
  });

  it("keep the image's default user if the user data sets its password", async () => {
    const { seed } = await built("--user-data", file("data", settings));
    expect(seed["vendor-data"]).toMatch(/users\W+default\W+name\W+berth/);
  });

  it.each([
    ["ssh-ed25519", "ssh-rsa", "not a complete ssh-rsa key"],
    ["5/24", "5/33", "cloud_address cannot be used"],
  ])("lead to a warning of berth check if %s is edited to %s", async (before, after, message) => {
    const { stdout } = await create("web1", "--address", "192.0.2.5/24");
    const result = await run(["check", file("web1.cf", stdout.replace(before, after))]);
    expect(result).toMatchObject({ exitCode: 0, stdout: expect.stringContaining(message) });
  });
});

describe("generated policy", () => {
  const joined = async () => imported("db-1") + imported("db.1") + (await create("web1")).stdout;

  it("can be concatenated even if two imports promise the same network", async () => {
    expect(await promised(file("site.cf", await joined()))).toEqual(["db-1", "db.1", "lan", "web1"]);
  });

  it("is accepted by cf-promises when concatenated", { tags: "cfengine" }, async () => {
    const path = file("site.cf", await joined());
    expect(execFileSync("cf-promises", ["--full-check", "--file", path], { encoding: "utf8" })).not.toContain("error");
  });

  it("keeps the main bundle of a policy that it is appended to", async () => {
    const main = 'bundle agent main { guest_environments: "old" environment_host => "any"; }\n';
    expect(await promised(file("site.cf", main + imported("db1")))).toEqual(["db1", "lan", "old"]);
  });

  it("is combined from files next to promises.cf, ignoring other files", async () => {
    file("web1.cf", (await create("web1")).stdout);
    file("second.cf", imported("db2"));
    file("draft.cf", "not policy");
    expect(await promised(file("promises.cf", imported("db1")))).toEqual(["db1", "db2", "lan", "web1"]);
    expect(await promised(join(directory, "second.cf"))).toEqual(["db2", "lan"]);
  });
});
