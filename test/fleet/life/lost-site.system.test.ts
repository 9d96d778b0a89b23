/** A fire destroys every machine and every disk. The fleet and its database come back as docs/failures.md says. */
import { copyFileSync, mkdirSync, readFileSync, rmSync } from "node:fs";
import { afterAll, beforeAll, expect, it, vi } from "vitest";
import { cloudImage } from "../../support/linux-guest/cloud-image.ts";
import { Site } from "./site.ts";

vi.setConfig({ testTimeout: 1_200_000, hookTimeout: 900_000 });

const site = new Site();
const variable = "/sys/firmware/efi/efivars/Note-5afe0000-0000-4000-8000-000000000001";
const psql = (sql: string) => `runuser -u postgres -- psql -qAtc "${sql}" 2> /dev/null`;
const startDatabase = "pg_isready -q || pg_ctlcluster 15 main start";
/** The public key of the TPM, which swtpm creates once. This sends TPM2_ReadPublic for its handle 0x81010001. */
const tpmKey = String.raw`exec 3<> /dev/tpm0; printf "\200\1\0\0\0\16\0\0\1\163\201\1\0\1" >&3; dd bs=4096 count=1 status=none <&3 | od -vAn -tx1 | tr -d " \n"`;
let before: { readonly rows: number; readonly tpmKey: string };

function mountStorage(host: string): void {
  site.machines.mountAsNas(host);
  site.on(host, "mkdir -p /srv/backup && mount --bind /share/backup /srv/backup");
}

beforeAll(async () => {
  await site.open();
  for (const folder of ["backup", "guests/main"]) mkdirSync(site.file(folder));
  for (const host of site.hosts) {
    mountStorage(host);
    // Mounts do not propagate to the units of these hosts.
    site.on(host, "systemctl restart berth-agent");
  }
  copyFileSync(cloudImage(), site.file("debian.qcow2"));
  site.on("h1", "ssh-keygen -q -t ed25519 -N '' -f /share/key");
  await site.succeeds("h1", "berth pool add main dir:/srv/guests/main");
});

afterAll(() => site.machines.close());

it("backs up a Debian guest with UEFI and a TPM while its PostgreSQL commits rows", async () => {
  const hardware = "--uefi --memory 512M --cpus 1 --disk 2G --network lab --host 'h1|h2'";
  site.on(
    "h1",
    `berth new db1 --pool main --image /share/debian.qcow2 --user root --ssh-key /share/key.pub ${hardware} --push`,
  );
  await site.inGuest("db1", String.raw`[ -e ${variable} ] || printf "\7\0\0\0kept" > ${variable}`);
  await site.inGuest("db1", `${startDatabase}; ${psql("create table if not exists orders (id int primary key)")}`);
  site.on("h1", "berth backup setup /srv/backup --key-file /media/stick/recovery.key && berth backup create db1");

  const writer = `seq -f "insert into orders values (%.0f);select pg_sleep(0.1);" 99999 | psql`;
  await site.inGuest(
    "db1",
    `echo "${writer.replaceAll('"', '\\"')}" > /tmp/writer; systemd-run --uid postgres sh /tmp/writer`,
  );
  const committed = async () => Number(await site.inGuest("db1", psql("select count(*) from orders")));
  await expect.poll(committed, { timeout: 300_000 }).toBeGreaterThan(50);
  before = { tpmKey: await site.inGuest("db1", tpmKey), rows: await committed() };
  expect(before.tpmKey).toMatch(/^8001\w{8}00000000\w{512}/);
  site.berth("backup create db1");
  expect(site.berth("backup list db1")).toMatch(/ full .* incremental /s);
  await site.succeeds("h1", "[ $(ls /srv/backup/*/hosts | wc -l) = 3 ]");
});

it("restores the fleet on new machines and empty storage, with every row that was committed before", async () => {
  const [pool, image] = [site.file("guests/main"), site.file("debian.qcow2")];
  for (const host of site.hosts) await site.machines.lose(host);
  for (const path of [pool, image]) rmSync(path, { recursive: true });
  mkdirSync(pool);
  for (const host of site.hosts) {
    await site.machines.replace(host);
    mountStorage(host);
    site.on(host, "dpkg -i /share/*.deb");
  }

  const manual = readFileSync(new URL("../../../docs/failures.md", import.meta.url), "utf8");
  const section = manual.split("\n## ").find((text) => text.startsWith("All machines are lost")) ?? "";
  const steps = [...section.replaceAll(/\bnas\b/g, "h3").matchAll(/^(\w+)# (?!berth status)(.*?)(?: +# soon)?$/gm)];
  expect(steps).toHaveLength(5);
  // The agents need a moment before they accept the reset, and before every member has reported its guests.
  for (const [, host = "", command] of steps)
    await vi.waitFor(() => site.on(host, `cd /media/stick; USER=root ${command}`), {
      timeout: 90_000,
      interval: 2_000,
    });

  const rows = await site.inGuest(
    "db1",
    `${startDatabase}; ${psql(`select count(*) from orders where id <= ${before.rows}`)}`,
  );
  expect(Number(rows)).toBe(before.rows);
  expect(await site.inGuest("db1", tpmKey)).toBe(before.tpmKey);
  expect(await site.inGuest("db1", `tail -c 4 ${variable}`)).toBe("kept");
});
