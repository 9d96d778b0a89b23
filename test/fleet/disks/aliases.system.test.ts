import { expect, test, vi } from "vitest";
import { nasPath } from "../../support/fleet/fleet-host.ts";
import { diskSite, diskXml, soon } from "./site.ts";

const { fleet, on, run, sh } = diskSite(
  3,
  [
    { name: "db", devices: diskXml("db.raw") },
    { name: "web", devices: diskXml("web.qcow2") },
  ],
  `truncate -s 4M db.raw template.raw base.raw; ln -s template.raw current.raw
  qemu-img create -f qcow2 -F raw -b current.raw web.qcow2; ln db.raw second.raw`,
);

const promises = (guest: string) => () => run(`get promises ${guest} -o json`);
const running = async () =>
  (
    await Promise.all(
      fleet()
        .hosts.filter(({ isUp }) => isUp)
        .map(({ name }) => on(name).sh("virsh list --name")),
    )
  )
    .join(" ")
    .split(/\s+/);

async function pushDisk(guest: string, file: string) {
  await sh("rm -rf /run/site");
  await run("policy pull /run/site");
  await sh(`sed -i "/<name>${guest}</ s|</devices>|${diskXml(file, "", "vdb")}&|" /run/site/*.cf`);
  await run("policy push /run/site --wait --yes");
}

const site = (guest: string, host: string) => ({
  ...fleet().promises[0],
  name: guest,
  host,
  devices: diskXml(`${guest}.raw`),
});

test.each([
  ["symbolic", "ln -s"],
  ["hard", "ln"],
])("of two new guests that reach one image by different %s links, only one starts", async (kind, link) => {
  await sh(`truncate -s 4M ${kind}.raw; ${link} ${kind}.raw ${kind}-h1.raw; ${link} ${kind}.raw ${kind}-h2.raw`);
  fleet().setPolicy([...fleet().promises, site(`${kind}-h1`, "h1"), site(`${kind}-h2`, "h2")]);
  const reasons = async () => (await run(`explain ${kind}-h1`)) + (await on("h2").run(`explain ${kind}-h2`));
  await expect.poll(reasons, soon).toMatch(/has not released the disk|is the same image as/);
  await expect.poll(async () => (await running()).filter((name) => name.startsWith(kind)), soon).toHaveLength(1);
});

test("a guest stays off while its link points to another guest's disk", async () => {
  await sh("truncate -s 4M own.raw; ln -s own.raw linked.raw");
  fleet().setPolicy([...fleet().promises, site("linked", "h2")]);
  await on("h2").runs("linked");
  await run("stop linked --yes");
  await sh("ln -sfn db.raw linked.raw");
  await run("start linked --no-wait");
  await expect.poll(() => on("h2").run("explain linked"), soon).toContain(`is the same image as ${nasPath}/db.raw`);
  expect(await running()).not.toContain("linked");
  await sh("ln -sfn own.raw linked.raw");
  await expect.poll(running, soon).toContain("linked");
});

test("a guest stays off if its disk is another's through a second mount of the share", async () => {
  await on("h2").sh(`mkdir /run/again; bindfs -o attr_timeout=0,entry_timeout=0 ${nasPath} /run/again`);
  const devices = diskXml("db.raw").replace(nasPath, "/run/again");
  const { promises } = fleet();
  fleet().setPolicy([...promises, { ...site("again", "h2"), devices }]);
  await expect.poll(() => on("h2").run("explain again"), soon).toContain(`is the same image as ${nasPath}/db.raw`);
  expect(await running()).not.toContain("again");
  expect(await sh("ls -A")).not.toContain("berth-probe");
  fleet().setPolicy(promises);
});

test("a base is not attached if its overlay names it by a link", async () => {
  await sh("ln -s base.raw named.raw; touch -d '1 hour ago' base.raw");
  await sh("qemu-img create -f qcow2 -F raw -b named.raw top.qcow2");
  expect(await run(`attach db --disk ${nasPath}/base.raw`, 6)).toContain(`base of the overlay ${nasPath}/top.qcow2`);
});

test("a policy gives a guest no hard link to another guest's disk", async () => {
  await run("policy push /etc/berth/policy --wait --yes");
  await pushDisk("web", "second.raw");
  await expect.poll(promises("web"), soon).toContain(`is the same image as ${nasPath}/db.raw`);
  expect(await sh("virsh domblklist web")).not.toContain("second.raw");
  expect(await run("detach web --disk vdb")).toContain("loses its disk vdb");
});

test("a guest with a withheld disk fails over once that disk is detached, although its host is dead", async () => {
  await run("move db --to h3");
  await on("h3").runs("db");
  await pushDisk("db", "template.raw");
  await expect.poll(() => run("explain db"), soon).toContain("berth detach db --disk vdb");
  await expect.poll(() => on("h3").run("get promises db -o json"), soon).toContain("is a backing image of web");
  await expect
    .poll(() => sh("cat /var/lib/berth/definitions/db*"), soon)
    .toMatch(/"stated":"(?:[^"\\]|\\.)*template\.raw/);
  await fleet().host("h3").powerCut();
  await expect.poll(() => run("get hosts h3"), soon).not.toMatch(/h3 +voter +up/);
  const explanation = await run("explain db");
  expect(explanation).toContain(`${nasPath}/current.raw is a backing image of web`);
  expect(explanation).not.toContain("accept-data");
  expect(await run("detach db --disk vdb")).toContain("h3 is unreachable");
  await vi
    .waitFor(async () => expect(await running()).toContain("db"), soon)
    .catch(async () => expect.fail(await run("explain db")));
});
