/** Each host has the receivers on its own loopback, and all of them write to the same files. */
import { copyFileSync, writeFileSync } from "node:fs";
import { expect, test, vi } from "vitest";
import { hosts, Site } from "./site.ts";

vi.setConfig({ testTimeout: 900_000 });

const site = new Site();
const kinds = ["mail", "webhook", "command"];
const received = (kind: string): { subject: string; text: string; host: string }[] =>
  site
    .read(kind)
    .split("\n")
    .filter(Boolean)
    .map((line) => JSON.parse(line));
const allGot = (text: string) =>
  site.until(`a message with "${text}"`, () =>
    kinds.every((kind) => received(kind).some((message) => message.text.includes(text))),
  );
const forget = () => site.on("h2", "cd /share; rm -f mail webhook command heartbeat");

function prepare(host: string): void {
  copyFileSync(new URL("./receivers.py", import.meta.url), site.path("receivers.py"));
  const notify = {
    mail: "root@localhost",
    webhook: "http://berth:hunter2@127.0.0.1:8080/hooks/T0KEN",
    command: ["/bin/sh", "-c", '[ -n "$BERTH_SUBJECT" ] && cat >> /share/command'],
    heartbeat: "http://127.0.0.1:8080/ping/T0KEN",
  };
  writeFileSync(site.path("notify.yaml"), JSON.stringify({ notify }));
  for (const group of ["smtpd", "msmtp"]) site.install(host, group);
  site.on(
    host,
    `set -e; cp /share/notify.yaml /etc/berth/conf.d/
    printf '%s\\n' 'account default' 'host 127.0.0.1' 'port 2525' 'from berth@${host}' > /etc/msmtprc
    printf '%s\\n' '[Service]' 'ExecStart=/usr/bin/python3 /share/receivers.py' > /etc/systemd/system/receivers.service
    systemctl add-wants multi-user.target receivers.service; systemctl start receivers`,
  );
}

/** The heartbeat comes every 50 seconds, so by the second one every host's turn to repeat a message is over. */
async function turnsAreOver(): Promise<void> {
  const wanted = received("heartbeat").length + 2;
  await site.until("two heartbeats", () => received("heartbeat").length >= wanted);
}

test("a test message reaches every receiver", async () => {
  await site.open([{ name: "db1", host: "h1" }], prepare);
  expect(site.on("h2", "berth notify --test").match(/ sent$/gm)).toHaveLength(4);
  await allGot("This is a test");
  await turnsAreOver();
});

test("a power cut of the host that would send is one message, with the timeline of `berth events`", async () => {
  forget();
  await site.machines.powerCut("h1");
  const { host } = await site.writes("db1");
  await allGot(`db1 runs on ${host}`);
  await turnsAreOver();
  const subject = "[berth shop] Failover: h1 became unreachable; 1 guest started again";
  for (const kind of kinds)
    expect(received(kind), kind).toMatchObject([{ subject, text: expect.stringContaining("HOST_SILENT") }]);
  const timeline = site
    .on(received("webhook")[0]?.host ?? "", "berth events --incidents")
    .split("\n\n")
    .at(-1);
  expect(received("mail")[0]?.text).toContain(timeline);
});

test("the return of the host clears the findings", async () => {
  forget();
  await site.powerOn("h1");
  await allGot("Cleared: Unreachable hosts");
  expect(received("mail")).toMatchObject([
    { subject: expect.stringContaining("] Cleared: "), text: expect.stringContaining("h1 returned after a power cut") },
  ]);
});

test("a script's failure is reported", async () => {
  site.on("h3", "berth notify --failure 'The backup of db1 has failed'");
  await allGot("The backup of db1 has failed (reported by h3)");
});

test("each side of a partition reports", async () => {
  forget();
  site.on("h3", "ip link set eth0 down");
  await allGot("h3 lost the lease");
  await allGot("h3 became unreachable");
  await allGot("h3 could no longer reach a quorum");
  site.on("h3", "ip link set eth0 up");
});

test("Debian's default mail server delivers too", async () => {
  site.on("h2", "dpkg -P msmtp-mta");
  site.install("h2", "exim");
  site.on("h2", "berth notify --test");
  await site.until("the mail is in a mailbox", () => site.run("h2", "grep -r 'Test message' /var/mail").status === 0);
});

test("a receiver that is down fails the test, and its secrets appear nowhere", () => {
  const { status, output } = site.run("h2", "systemctl stop receivers; berth notify --test");
  expect([status, output]).toEqual([1, expect.stringContaining("ECONNREFUSED")]);
  const shown = hosts.map((host) =>
    site.on(host, "berth config show; berth events; berth status -o json; journalctl -u berth-agent"),
  );
  expect([output, ...shown].join("")).not.toMatch(/hunter2|T0KEN/);
});
