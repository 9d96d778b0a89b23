import { mkdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { beforeEach, expect, test } from "vitest";
import { testDirectory } from "../../../../test/support/test-directory.ts";
import { defaultConfig, uriOf } from "../../src/config/berth-config.ts";
import { readAgentConfig, readAgentPaths, readConfig } from "../../src/config/config-reader.ts";
import { parseUriSettings } from "../../src/config/config-sources.ts";

let directory: string;
let file: string;

beforeEach(() => {
  directory = testDirectory();
  file = join(directory, "config.yaml");
  mkdirSync(join(directory, "conf.d"));
});

const findingsOf = (text: string) => {
  writeFileSync(file, text);
  return readConfig({ file, env: {} }).then(
    () => "accepted",
    (error: { code: string; message: string }) => `${error.code} ${error.message}`.replaceAll(directory, ""),
  );
};

test("maps every key in the file to its setting", async () => {
  writeFileSync(
    file,
    `uris: { kvm: "qemu:///session", esx: "esx://vc.example.com/" }
clouds: { ec2: { region: eu-central-1, profile: berth, subnet: web, key: ops } }
classes: [site_a, rack_3]
policy: /srv/policy.cf
state_dir: /srv/berth
shutdown_timeout: 5
not_owned_state: suspended
identity_seed: fleet-7
volume_dir: /srv/guest disks/
allow_execresult: true
allow_network: true
embedded: false
`,
  );
  expect(await readConfig({ file, env: {} })).toEqual({
    uris: { kvm: "qemu:///session", esx: "esx://vc.example.com/" },
    clouds: { ec2: { region: "eu-central-1", profile: "berth", subnet: "web", key: "ops" } },
    classes: ["site_a", "rack_3"],
    policyPath: "/srv/policy.cf",
    stateDir: "/srv/berth",
    shutdownTimeoutMs: 5000,
    notOwnedState: "suspended",
    identitySeed: "fleet-7",
    volumeDir: "/srv/guest disks",
    allowExecresult: true,
    allowNetwork: true,
    embedded: false,
  });
});

test("an empty file and an absent conf.d leave the defaults", async () => {
  writeFileSync(file, "# nothing yet\n");
  rmSync(join(directory, "conf.d"), { recursive: true });
  expect(await readConfig({ file, env: {} })).toEqual(defaultConfig);
});

test("applies the precedence flag, environment, conf.d in name order, main file, and merges classes", async () => {
  writeFileSync(file, "shutdown_timeout: 1\nstate_dir: /file\npolicy: /file\nclasses: [from_file]\n");
  writeFileSync(join(directory, "conf.d", "10-a.yaml"), "shutdown_timeout: 2\nstate_dir: /a\npolicy: /a\n");
  writeFileSync(
    join(directory, "conf.d", "20-b.yaml"),
    "shutdown_timeout: 3\nuris: { kvm: 'qemu:///b', xen: 'xen:///b' }\n",
  );
  writeFileSync(join(directory, "conf.d", "30-c.yaml.off"), "nonsense: true\n");
  const env = { BERTH_STATE_DIR: "/env", BERTH_CLASSES: "from_env, other", BERTH_URIS: "kvm=qemu:///env" };
  const config = await readConfig({ file, env, flags: { policyPath: "/flag", classes: ["from_flag"] } });
  expect(config).toMatchObject({ shutdownTimeoutMs: 3000, stateDir: "/env", policyPath: "/flag" });
  expect(config.classes).toEqual(["from_file", "from_env", "other", "from_flag"]);
  expect(config.uris).toEqual({ kvm: "qemu:///env", xen: "xen:///b" });
});

test.each([
  ["- a\n", "CONFIG_INVALID /config.yaml:1:1: the file: "],
  ["shutdwn_timeout: 5\n", 'CONFIG_INVALID /config.yaml:1:1: unknown key "shutdwn_timeout"'],
  ["classes: []\nuris:\n  kvm: a\n  qemu: b\n", "CONFIG_INVALID /config.yaml:4:3: "],
  ["policy: relative.cf\n", "CONFIG_INVALID /config.yaml:1:1: policy: an absolute path is needed"],
  ["volume_dir: images\n", "CONFIG_INVALID /config.yaml:1:1: volume_dir: an absolute path"],
  ["volume_dir: /srv/../images\n", "CONFIG_INVALID /config.yaml:1:1: volume_dir: an absolute path"],
  ["classes: [ok, 'not ok']\n", "CONFIG_INVALID /config.yaml:1:"],
  ["shutdown_timeout: -1\n", "CONFIG_INVALID /config.yaml:1:1: shutdown_timeout: "],
  ["embedded: 'yes'\n", "CONFIG_INVALID /config.yaml:1:1: embedded: "],
  ["policy: /a\npolicy: /b\n", "CONFIG_INVALID /config.yaml:2:1: Map keys must be unique"],
  ["uris: [\n", "CONFIG_INVALID /config.yaml:"],
])("reports the error in %j with its position", async (text, expected) => {
  expect(await findingsOf(text)).toContain(expected);
});

test("reports the errors of all files together", async () => {
  writeFileSync(join(directory, "conf.d", "a.yaml"), "\nwrong: 1\n");
  expect(await findingsOf("also_wrong: 2\n")).toBe(
    'CONFIG_INVALID /config.yaml:1:1: unknown key "also_wrong"\n/conf.d/a.yaml:2:1: unknown key "wrong"',
  );
});

test("fails if an explicitly named file does not exist", async () => {
  await expect(readConfig({ file: join(directory, "absent.yaml"), env: {} })).rejects.toMatchObject({
    code: "CONFIG_INVALID",
  });
  await expect(readConfig({ env: { BERTH_CONFIG: join(directory, "absent.yaml") } })).rejects.toThrow("absent.yaml");
});

test.each([
  [{ BERTH_SHUTDOWN_TIMEOUT: "soon" }, "BERTH_SHUTDOWN_TIMEOUT"],
  [{ BERTH_EMBEDDED: "maybe" }, "BERTH_EMBEDDED"],
  [{ BERTH_NOT_OWNED_STATE: "off" }, "BERTH_NOT_OWNED_STATE"],
  [{ BERTH_CLASSES: "a-b" }, "BERTH_CLASSES"],
  [{ BERTH_URIS: "qemu:///system" }, "type=URI"],
])("rejects an invalid environment variable and names it: %j", async (env, named) => {
  writeFileSync(file, "");
  await expect(readConfig({ file, env })).rejects.toThrow(named);
});

test.each([",", " ", ", "])("reads lists in variables and keys that are separated by %j", async (separator) => {
  const uris = { kvm: "qemu+libssh://h1/system?sshauth=agent,privkey", test: "test:///default" };
  const listen = ["/ip4/192.0.2.1/tcp/7946", "/ip6/2001:db8::1/tcp/7946"];
  const expected = { config: { classes: ["a", "b"] }, agent: { listen, httpNames: ["a.test", "b.test"] } };
  const [classes, names, addresses] = [["a", "b"], ["a.test", "b.test"], listen].map((list) => list.join(separator));
  writeFileSync(file, `classes: ${classes}\nhttp_names: ${names}\nlisten: ${addresses}\n`);
  expect(await readAgentConfig({ file, env: {} })).toMatchObject(expected);

  writeFileSync(file, "");
  const env = { BERTH_CLASSES: classes, BERTH_HTTP_NAMES: names, BERTH_LISTEN: addresses };
  expect(await readAgentConfig({ file, env })).toMatchObject(expected);
  expect(parseUriSettings(`kvm=${uris.kvm}${separator}test=${uris.test}`)).toEqual(uris);
});

test.each([
  ["classes: { a: b }", "classes: a list such as [a, b] is needed"],
  ["fencing: { devices: {}, levels: [{ a: b }] }", "fencing.levels.0: a list such as"],
  ["fencing: { devices: { a b: {} } }", "a device's name has letters"],
])("says what `%s` should be", async (text, message) => {
  expect(await findingsOf(text)).toContain(message);
});

test("splits --uri at the first equals sign", () => {
  expect(parseUriSettings("test=test+unix:///default?socket=/a=b")).toEqual({
    test: "test+unix:///default?socket=/a=b",
  });
  for (const wrong of ["kvm", "kvm=", "=x", "vmware=esx://h/"]) expect(() => parseUriSettings(wrong)).toThrow(wrong);
});

test("maps each type to its default or configured URI; esx has no default", () => {
  const uris = (["kvm", "test", "xen", "vbox", "esx"] as const).map((type) => uriOf(type, defaultConfig));
  expect(uris).toEqual(["qemu:///system", "test:///default", "xen:///system", "vbox:///session", undefined]);
  expect(uriOf("kvm", { ...defaultConfig, uris: { kvm: "qemu:///session" } })).toBe("qemu:///session");
  expect(uriOf("esx", { ...defaultConfig, embedded: true })).toBe("embedded:///");
});

test("reads UTF-16 and CR line endings, and refuses a code page", async () => {
  const text = "# Zürich\r\nclasses: [rack_a]\r\n";
  const classes = { classes: ["rack_a"] };
  for (const bytes of [Buffer.from(`\uFEFF${text}`, "utf16le"), text.replaceAll("\n", "")]) {
    writeFileSync(file, bytes);
    expect(await readConfig({ file, env: {} })).toMatchObject(classes);
  }
  writeFileSync(file, Buffer.from(text, "latin1"));
  expect(await readConfig({ file, env: {} }).catch((error: Error) => error.message)).toMatch(
    /config\.yaml: line 1 is not valid UTF-8/,
  );
});

test("supports merge keys and an anchor shared by many guests", async () => {
  const guests = Array.from({ length: 1000 }, (_, index) => `  web${index}: *usual\n`).join("");
  writeFileSync(
    file,
    `guest_defaults: &usual { mode: quorum }\nguests:\n  db: { <<: *usual, on_isolated: pause }\n${guests}`,
  );
  const { agent } = await readAgentConfig({ file, env: {} });
  expect(agent.guestRules.web999).toEqual({ mode: "quorum" });
  expect(agent.guestRules.db).toEqual({ mode: "quorum", onIsolated: { kind: "pause" } });
});

test("reports unknown anchors and exponential alias expansion", async () => {
  expect(await findingsOf("guests:\n  web1: *usual\n")).toBe(
    "CONFIG_INVALID /config.yaml:2:9: alias *usual has no preceding anchor &usual",
  );
  const levels = Array.from({ length: 12 }, (_, at) => `a${at + 1}: &a${at + 1} [${`*a${at},`.repeat(9)}]\n`).join("");
  expect(await findingsOf(`a0: &a0 [1]\n${levels}`)).toMatch(/config\.yaml:1:1: anchors are used within each other/);
});

test("preserves guest names that look like numbers", async () => {
  writeFileSync(file, "guests:\n  007: { mode: gossip }\n  1e3: { mode: quorum }\n");
  const { agent } = await readAgentConfig({ file, env: {} });
  expect(Object.keys(agent.guestRules)).toEqual(["007", "1e3"]);
});

test.each([
  ["socket_group: berth\n# run_dir: /elsewhere\n", "/run/berth/agent.sock", "/var/lib/berth"],
  ["run_dir: /run/b\n", "/run/b/agent.sock", "/var/lib/berth"],
  ["socket: /run/s\nstate_dir: /srv/b\n", "/run/s", "/srv/b"],
  ['{ "run\\u005fdir": "/run/b" }', "/run/b/agent.sock", "/var/lib/berth"],
])("readAgentPaths agrees with the full configuration for %j", async (text, socketPath, stateDir) => {
  writeFileSync(file, text);
  expect(await readAgentPaths({ file, env: {} })).toMatchObject({ socketPath, stateDir });
  const { agent, config } = await readAgentConfig({ file, env: {} });
  expect({ socketPath: agent.socketPath, stateDir: config.stateDir }).toEqual({ socketPath, stateDir });
});

test("readAgentPaths uses the environment, and ignores errors in files that set no path", async () => {
  writeFileSync(file, "classes: 7\n");
  const paths = await readAgentPaths({ file, env: { BERTH_RUN_DIR: "/run/b", BERTH_STATE_DIR: "/srv/b" } });
  expect(paths).toEqual({ runDir: "/run/b", socketPath: "/run/b/agent.sock", stateDir: "/srv/b" });
  writeFileSync(file, "run_dir: 7\n");
  await expect(readAgentPaths({ file, env: {} })).rejects.toMatchObject({ code: "CONFIG_INVALID" });
});
