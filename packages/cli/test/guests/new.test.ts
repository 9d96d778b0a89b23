import { execFileSync } from "node:child_process";
import { copyFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { importedPolicy } from "@berth/agent/converge/imported-policy";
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
