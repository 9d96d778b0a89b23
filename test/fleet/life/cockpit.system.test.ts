/**
 * Drives Debian's Cockpit in Chromium. `BERTH_PICTURES=DIRECTORY` keeps screenshots. The tests depend on their order.
 */

import { afterAll, afterEach, beforeAll, expect, it, vi } from "vitest";
import { seriousFaults } from "../../support/browser/accessibility.ts";
import {
  browser,
  click,
  fill,
  find,
  frame,
  gainAdministrativeAccess,
  logIn,
  password,
  picture,
  proceed,
  soon,
  textOf,
} from "../cockpit/page.ts";
import { Site } from "./site.ts";

vi.setConfig({ testTimeout: 900_000, hookTimeout: 900_000 });

const site = new Site();

const publicKey = `ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAI${"A".repeat(43)} root1`;

/** Checks the page on a phone and in both themes. */
async function inspect(name: string): Promise<void> {
  for (const [variant, view] of Object.entries({ "-dark": { dark: true }, "-phone": { width: 390 }, "": {} })) {
    await browser.view({ width: 1600, height: 1000, ...view });
    await soon(`${find(".pf-v6-theme-dark")} !== null`).toBe(variant === "-dark");
    await soon(`${frame}.contentDocument.getAnimations().length`).toBe(0);
    expect.soft(await seriousFaults(browser, "/berth/"), name + variant).toEqual([]);
    await picture(name + variant);
  }
}

async function typeAndSee(keys: string, answer: string): Promise<void> {
  // The cursor blinks, so only a large change of the lit pixels shows that text has arrived.
  const lit = `${find(".display canvas")}.getContext("2d").getImageData(0, 0, 720, 400).data.filter((value, index) => index % 4 === 0 && value > 99).length`;
  await soon(lit).toBeGreaterThan(1_000);
  const before = await browser.value<number>(lit);
  await browser.value(`${find(".serial textarea")}.focus()`);
  await browser.type(keys);
  await textOf(".serial .xterm-rows").toContain(answer);
  await soon(lit).toBeGreaterThan(before + 60);
}

beforeAll(async () => {
  await site.open(1);
  for (const host of site.hosts)
    site.on(
      host,
      "mknod /dev/fuse c 10 229; mkdir -p /share/nas /srv/nas; bindfs -o attr_timeout=0,entry_timeout=0 /share/nas /srv/nas; systemctl restart berth-agent",
    );
  site.on("h1", "berth fleet key export /media/stick/shop.key");
  await site.succeeds("h1", "berth pool add nas dir:/srv/nas");
  for (const guest of ["web1", "db1", "ldap", "wiki"])
    site.berth(`new ${guest} --pxe --memory 256M --cpus 1 --disk 20G --network lab --push`);
  for (const [user, group] of [
    ["admin1", "berth"],
    ["observer1", "adm"],
    ["other1", "users"],
    ["root1", "sudo"],
  ])
    site.on("h3", `useradd -m -G ${group} ${user} && echo '${user}:${password}' | chpasswd`);
  site.on(
    "h3",
    "echo 'root1 ALL=(ALL) NOPASSWD: ALL' > /etc/sudoers.d/root1; qemu-img create -f qcow2 /srv/guests/cloud.qcow2 64M",
  );
  site.on("h3", "rm -f /run/nologin; systemctl start cockpit.socket");
  await site.succeeds("h3", "printf '\\037' | berth console web1 2> /dev/null | grep ' '");
});

afterEach(({ task }) => (task.result?.state === "fail" ? picture(`failed-${task.id}`) : undefined));

afterAll(async () => {
  await browser?.close();
  await site.machines.close();
});

it("shows an administrator the facts before the checks", async () => {
  await logIn(site.machines.host("h3"), "admin1");
  await click("#guests tbody a", "web1");
  await textOf("#guest").toMatch(/Migrate.*Uptime.*256MiB.*web1.qcow2, 20GiB.*on network lab.*Recent events.*Checks/s);
  await textOf("#hosts").toMatch(/CPUs?.* free/);
  await textOf("#guest .actions").toBe("StopRebootResetMigrateConsoleDisplaySnapshots");
});

it("keeps both consoles open across a migration", async () => {
  const from = await site.ownerOf("web1", "h.");
  await click("[name=Console]");
  await textOf(".serial .xterm-rows").toContain(`Attached to web1 on ${from}`);
  await click("[name=Display]");
  await typeAndSee("adenqd\x1f\t", "before");
  await click("[name=Migrate]");
  await proceed(/web1 .* live/);
  await textOf(".serial .xterm-rows").toMatch(new RegExp(`Reattached to web1 on (?!${from})`));
  await typeAndSee("`esdq", "after");
  await picture("consoles");
  await click(".console button", "Full screen");
  await soon(`${frame}.contentDocument.fullscreenElement?.className`).toBe("display");
  await browser.value(`${frame}.contentDocument.exitFullscreen()`);
  await click(".console:has(.display) [name=Close]");
  await site.succeeds("h3", "! pgrep -f '[c]onsole --vnc'");
  await click(".console [name=Close]");
});

it("creates, reverts to and deletes a snapshot, and gives a name to no shell", async () => {
  await click("[name=Snapshots]");
  await browser.value(`(${find(":modal input")}).value = "$(touch marker)"`);
  await click(":modal button", "Create");
  await textOf(":modal").toMatch(/"\$\(touch marker\)" cannot be a snapshot's name.*This cannot be done now/s);
  await click(":modal [name=Close]");
  for (const [label, dryRun] of [
    ["Create", /disks and memory/],
    ["Revert", /loses everything/],
    ["Delete", /keeps its current data/],
  ] as const) {
    await site.ownerOf("web1", "h.");
    await click("[name=Snapshots]");
    await click(":modal button", label);
    await proceed(dryRun);
  }
});

it("reboots, stops, starts and drains as the user who logged in", async () => {
  for (const [name, dryRun] of Object.entries({
    Reboot: /will be rebooted/,
    Stop: /will be shut down/,
    Start: /will start/,
  })) {
    await click(`#guest [name=${name}]`);
    await proceed(dryRun);
  }
  const host = await site.ownerOf("web1", "h.");
  await click(`[name=Drain][value=${host}]`);
  await proceed(/web1 .* live/);
  await site.ownerOf("web1", `h[^${host}]`);
  await click("[name=Undrain]");
  await proceed(/will end/);
  expect(site.berth("audit")).toMatch(/admin1.*stop web1/);
});

it("creates, changes and clones a guest with administrative access", async () => {
  await logIn(site.machines.host("h3"), "root1");
  await gainAdministrativeAccess();
  const size = { "--memory": "256M", "--cpus": "1", "--disk": "1G" };
  await fill("Create", {
    guest: "mail",
    "--image": "/srv/guests/cloud.qcow2",
    key: publicKey,
    "--pool": "nas",
    "--network": "lab",
    ...size,
  });
  await textOf(":modal").toContain("Nothing has changed yet");
  await soon(`${find(':modal [name="--bridge"]')}.checkVisibility()`).toBe(false);
  await inspect("create");
  await proceed(/mail/);
  await site.ownerOf("mail", "h.");
  await click("#guests tbody a", "mail");
  await fill("Change", { "--disk": "2G" });
  await proceed(/grows from 1GiB to 2GiB/);
  await fill("Attach", { "--disk": "3G" });
  await proceed(/vdb/);
  await textOf("#guest").toMatch(/Disk vda.*2GiB.*Disk vdb.*3GiB/s);
  await fill("Clone", { clone: "mail2" });
  await proceed(/mail2/);
  await textOf("#jobs tbody tr").toMatch(/berth clone mail mail2done/);
  await site.ownerOf("mail2", "h.");
  await textOf("#verdict").toMatch(/All \d+ guests running.*All \d+ would survive/s);
  await click("#guests tbody a", "db1");
  await textOf("#guest").toContain("Uptime");
  await browser.value(`${frame}.contentWindow.scrollTo(0, 0); ${frame}.contentDocument.activeElement.blur()`);
  await inspect("cockpit");
});

it("deletes a guest with its disks, in the name of the user", async () => {
  await click("#guests tbody a", "mail2");
  await textOf("#guest h2").toBe("mail2");
  await fill("Delete", { "--disks": true });
  await proceed(/mail2/);
  await textOf("#guests").not.toContain("mail2");
  expect(site.on("h3", "ls /srv/nas")).not.toContain("mail2");
  expect(site.berth("audit")).toMatch(/root1.*delete disks .* of mail2/);
});

it("shows an observer the facts, and allows no action", async () => {
  await logIn(site.machines.host("h3"), "observer1");
  await click("#guests tbody a", "web1");
  await textOf("#guest").toContain("256MiB");
  await picture("observer");
  expect(await browser.value(`${find(".actions button")} === null`)).toBe(true);
  const stop = `${frame}.contentWindow.cockpit.spawn(${frame}.contentWindow.Array.of("berth", "stop", "web1"), { err: "message" }).catch((error) => error.message)`;
  expect(await browser.value(`(async () => await ${stop})()`)).toContain("read-only");
});

it("tells any other user which group is needed", async () => {
  await logIn(site.machines.host("h3"), "other1");
  await textOf("main").toContain("neither in the group berth");
});
