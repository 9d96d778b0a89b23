import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { beforeEach, expect, test } from "vitest";
import { testDirectory } from "../../../../test/support/test-directory.ts";
import { defaultAgentConfig } from "../../src/config/agent-config.ts";
import { agentFileShape } from "../../src/config/agent-config-file.ts";
import { readAgentConfig } from "../../src/config/config-reader.ts";

let directory: string;
let file: string;

beforeEach(() => {
  directory = testDirectory();
  file = join(directory, "config.yaml");
  mkdirSync(join(directory, "conf.d"));
});

test("maps every agent key in the file to its setting", async () => {
  writeFileSync(
    file,
    `state_dir: /srv/berth
run_dir: /run/other
socket_group: libvirt
observer_group: adm
operator_group: helpdesk
listen: [/ip4/192.0.2.7/tcp/7946]
peer_addresses: { h2: [/dns/h2.example.org/tcp/7946] }
mdns: true
network_key: /etc/berth/network.key
watchdog: /dev/watchdog1
disk_fence: /usr/sbin/fence-disk --pdu 3
http_listen: "127.0.0.1:9000"
http_names: [berth.example.org]
pass_period: 10
guest_defaults: { mode: gossip, on_isolated: run }
guests: { db1: { mode: quorum, on_isolated: "pause_then_down:60", keep: newest_epoch } }
log_level: debug
weight: 2.5
parallel_starts: 5
memory_overcommit: 1.5
moves: { bandwidth: 80, max_pause: 50, auto_converge: false, post_copy_after: 9, address: 192.0.2.7, direct: true, at_shutdown: 60 }
remote_orders: false
power_up_wait: 0
storage_failover_after: 0
scsi_reservations: true
restart_grace: 90
standby: false
shutdown_grace: 30
fleet_poweroff: false
sign_for_members: true
notify: { mail: root, command: /bin/page "on call" }
balance: auto
sample_load: false
`,
  );
  const { config, agent } = await readAgentConfig({ file, env: {} });
  expect(config.stateDir).toBe("/srv/berth");
  expect(agent).toEqual({
    runDir: "/run/other",
    socketPath: "/run/other/agent.sock",
    socketGroup: "libvirt",
    observerGroup: "adm",
    operatorGroup: "helpdesk",
    listen: ["/ip4/192.0.2.7/tcp/7946"],
    peerAddresses: { h2: ["/dns/h2.example.org/tcp/7946"] },
    mdns: true,
    networkKeyFile: "/etc/berth/network.key",
    watchdog: "/dev/watchdog1",
    diskFence: "/usr/sbin/fence-disk --pdu 3",
    httpListen: "127.0.0.1:9000",
    httpNames: ["berth.example.org"],
    passPeriodSeconds: 10,
    guestDefaults: { mode: "gossip", onIsolated: { kind: "run" }, keep: "longest_running" },
    guestRules: {
      db1: { mode: "quorum", onIsolated: { kind: "pause-then-down", afterMs: 60_000 }, keep: "newest_epoch" },
    },
    logLevel: "debug",
    weight: 2.5,
    parallelStarts: 5,
    memoryOvercommit: 1.5,
    moves: {
      bandwidth: 80,
      maxPauseMs: 50,
      autoConverge: false,
      postCopyAfter: 9,
      port: 7949,
      address: "192.0.2.7",
      direct: true,
      atShutdown: 60,
    },
    remoteOrders: false,
    powerUpWaitSeconds: 0,
    storageFailoverSeconds: 0,
    scsiReservations: true,
    restartGraceSeconds: 90,
    standby: false,
    shutdownGraceSeconds: 30,
    fleetPoweroff: false,
    signForMembers: true,
    notify: { mail: ["root"], command: ["/bin/page", "on call"] },
    balance: "auto",
    sampleLoad: false,
  });
});

test("uses the defaults if no source sets anything", async () => {
  writeFileSync(file, "");
  expect((await readAgentConfig({ file, env: {} })).agent).toEqual(defaultAgentConfig());
});

test("applies the precedence flag, environment, conf.d, main file", async () => {
  writeFileSync(file, "run_dir: /file\npass_period: 1\nlog_level: warn\nweight: 1\n");
  writeFileSync(join(directory, "conf.d", "10.yaml"), "pass_period: 2\nlog_level: error\nweight: 2\n");
  const env = { BERTH_LOG_LEVEL: "debug", BERTH_WEIGHT: "3", BERTH_HTTP_LISTEN: "off" };
  const { agent } = await readAgentConfig({ file, env, agentFlags: { weight: 4 } });
  expect(agent).toMatchObject({
    runDir: "/file",
    socketPath: "/file/agent.sock",
    passPeriodSeconds: 2,
    logLevel: "debug",
    weight: 4,
    httpListen: "",
  });
});

test.each([
  [
    "guests: { web1: { on_isolated: later } }",
    "one of pause, run_if_pinned, hold, down, pause_then_down:SECONDS, run is needed",
  ],
  ["listen: [192.0.2.7:7946]", "an address such as /ip4/192.0.2.7/tcp/7946 is needed"],
  ["run_dir: run", "an absolute path is needed"],
  ["pass_period: 0", "pass_period"],
  ["sockets: /run/x", 'unknown key "sockets"'],
])("rejects %s and reports its position", async (text, finding) => {
  writeFileSync(file, text);
  const reading = readAgentConfig({ file, env: {} });
  await expect(reading).rejects.toMatchObject({ code: "CONFIG_INVALID" });
  await expect(reading).rejects.toThrow(`${file}:1:`);
  await expect(reading).rejects.toThrow(finding);
});

test("names an environment variable that has an invalid value", async () => {
  writeFileSync(file, "");
  await expect(readAgentConfig({ file, env: { BERTH_WEIGHT: "much" } })).rejects.toThrow("BERTH_WEIGHT");
});

test("docs/configuration.md lists exactly the supported keys and variables", () => {
  const read = (path: string) => readFileSync(new URL(path, import.meta.url), "utf8");
  const all = (text: string, pattern: RegExp) => [...text.matchAll(pattern)].map(([, name]) => name);
  const document = read("../../../../docs/configuration.md");
  const schema = read("../../src/config/config-file.ts").split("strictObject({")[1]?.split("\n});")[0] ?? "";
  const sources = read("../../src/config/config-sources.ts") + read("../../src/config/agent-config-sources.ts");
  const keys = [...Object.keys(agentFileShape), ...all(schema, /^ {2}(\w+):/gm)];
  expect(all(document, /^\| `(\w+)`/gm).toSorted()).toEqual(keys.toSorted());
  expect(all(document, /\| `(BERTH_\w+)`/g).toSorted()).toEqual(all(sources, /^ {2}(BERTH_\w+):/gm).toSorted());
});
