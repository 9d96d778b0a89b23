/**
 * The rows of `--case commands`, in the order in which they run. Each interface has its own guest, so a row finds its
 * guest as the earlier rows have left it.
 */
import type { GuestCommand } from "@berth/agent/commands/command-table";
import type { Command } from "@berth/agent/operations/command-table";
import { leavesOf, nameOf, wholeProgram } from "../manual/command-reference.ts";
import { nasPath } from "../support/fleet/fleet-host.ts";

export interface RowContext {
  readonly guest: string;
  readonly diskGib: number;
  /** The name of the guest's last backup. */
  readonly backup: string;
  /** The guests on the test driver. */
  readonly others: readonly string[];
}

export type ApiRequest =
  | { readonly path: string; readonly body?: object }
  | { readonly job: GuestCommand }
  | { readonly operation: Command };

export interface CommandRow {
  /** The command, followed by whatever distinguishes this row from its other rows. */
  readonly name: string;
  /** What is typed after `berth`. */
  readonly line: string;
  /** A view changes nothing, and is repeated. */
  readonly isView?: true;
  /** The row boots guestfish, which takes minutes without KVM, so it runs only if `--rows` names it. */
  readonly isSlow?: true;
  readonly api?: ApiRequest;
  /** The path of the status page that shows the same. Cockpit's dialog for a change runs its dry run. */
  readonly page?: string | "dialog";
  /** A script that does the same on a host without Berth. */
  readonly plain?: string;
}

/** These commands have no row, for the reason given. */
export const untimed: Readonly<Record<string, string>> = {
  cancel: "needs a job that is still running",
  console: "lasts until its operator leaves",
  "pool repair": "needs DRBD",
  "pool verify": "needs DRBD",
};

/** Returns the commands of the CLI's table that inspect the fleet or act on guests, such as `backup create`. */
export async function commandsToTime(): Promise<readonly string[]> {
  const { commands } = await wholeProgram();
  return commands
    .filter((command) => /^(Inspection|Guest) /.test(command.helpGroup()))
    .flatMap(leavesOf)
    .map(nameOf);
}

export function missingCommands(commands: readonly string[], rows: readonly CommandRow[]): readonly string[] {
  const hasRow = (command: string) => rows.some(({ line }) => `${line} `.startsWith(`${command} `));
  return commands.filter((command) => !hasRow(command) && untimed[command] === undefined);
}

export function commandRows(context: RowContext): readonly CommandRow[] {
  return [
    ...changeRows(context),
    ...backupRows(context),
    ...viewRows(context).map((row) => ({ ...row, isView: true as const })),
    ...copyRows(context),
    ...fleetRows(context),
  ];
}

const diskOf = (guest: string) => `${nasPath}/${guest}-0.qcow2`;

/** The test guests ignore a request to shut down, and Berth's `shutdown_timeout` is a second. */
const shutDown = (guest: string) => `virsh shutdown ${guest}; sleep 1; virsh destroy ${guest}`;

/** Starts a copy of the guest's definition on the disk that belongs to the new name. */
const startCopy = (guest: string, name: string) =>
  `virsh dumpxml --inactive ${guest} | sed '/<uuid>/d; s/${guest}/${name}/' | virsh define /dev/stdin; virsh start ${name}`;

function changeRows({ guest, diskGib }: RowContext): readonly CommandRow[] {
  const [image, added] = [`${nasPath}/base/halt.qcow2`, `${nasPath}/${guest}-added.qcow2`];
  const [created, diskMib] = [`${guest}-new`, 1024 * diskGib];
  const definition = { image, disk_mib: diskMib, memory_mib: 64, cpus: 1, bridge: "br0", host_class: "h2" };
  const snapshot = (action: "create" | "revert" | "delete", plain: string): CommandRow => ({
    name: `snapshot ${action}`,
    line: `snapshot ${action} ${guest} one --yes`,
    api: { job: { kind: `${action}-snapshot`, guest, name: "one" } },
    page: "dialog",
    plain: `virsh ${plain} ${guest} one`,
  });
  return [
    {
      name: "new",
      line: `new ${created} --push --image ${image} --ssh-key ${nasPath}/base/key.pub --disk ${diskGib}G --memory 64M --cpus 1 --bridge br0 --host h2`,
      api: { job: { kind: "new", definition: { name: created, keys: [publicKey], ...definition } } },
      page: "dialog",
      plain: `qemu-img create -f qcow2 -b ${image} -F qcow2 ${diskOf(created)} ${diskGib}G; ${startCopy(guest, created)}`,
    },
    {
      name: "delete",
      line: `delete ${created} --disks --yes`,
      api: { job: { kind: "delete", guest: created, disks: true } },
      page: "dialog",
      plain: `${shutDown(created)}; virsh undefine ${created}; rm ${diskOf(created)}`,
    },
    {
      name: "set --note",
      line: `set ${guest} --note timed`,
      api: { job: { kind: "set", guest, note: "timed" } },
      page: "dialog",
      plain: `virsh desc ${guest} --live --config timed`,
    },
    {
      name: "set --disk",
      line: `set ${guest} --disk +1G`,
      api: { job: { kind: "set", guest, disks: [{ size_mib: diskMib + 1024 }] } },
      page: "dialog",
      plain: `virsh blockresize ${guest} vda ${diskGib + 1}G`,
    },
    {
      name: "attach",
      line: `attach ${guest} --disk ${diskGib}G`,
      api: { job: { kind: "attach", guest, device: { kind: "disk", size_mib: diskMib } } },
      page: "dialog",
      plain: `qemu-img create -f qcow2 ${added} ${diskGib}G; virsh attach-disk ${guest} ${added} vdb --subdriver qcow2 --persistent`,
    },
    {
      name: "reboot",
      line: `reboot ${guest} --force --yes`,
      api: { operation: { kind: "reboot", guest, force: true } },
      page: "dialog",
      plain: `virsh reset ${guest}`,
    },
    {
      name: "stop",
      line: `stop ${guest} --yes`,
      api: { operation: { kind: "stop", guest, operator: "bench" } },
      page: "dialog",
      plain: shutDown(guest),
    },
    // Without an operating system, a running guest would not release its disk.
    {
      name: "detach",
      line: `detach ${guest} --disk vdb --yes`,
      api: { job: { kind: "detach", guest, device: { kind: "disk", name: "vdb" } } },
      page: "dialog",
      plain: `virsh detach-disk ${guest} vdb --config`,
    },
    {
      name: "start",
      line: `start ${guest}`,
      api: { operation: { kind: "start", guest, operator: "bench" } },
      page: "dialog",
      plain: `virsh start ${guest}`,
    },
    { name: "retry", line: `retry ${guest}`, api: { operation: { kind: "retry", guest } } },
    snapshot("create", "snapshot-create-as"),
    snapshot("revert", "snapshot-revert"),
    snapshot("delete", "snapshot-delete"),
  ];
}

const publicKey = `ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAI${"B".repeat(43)}`;

function backupRows({ guest, backup }: RowContext): readonly CommandRow[] {
  const fileOf = (name: string) => `${nasPath}/${guest}-${name}.qcow2`;
  const socket = "/var/lib/libvirt/qemu/backup.socket";
  const backUp = (xml: string, checkpoint: string, during = ":") => `cd /run; echo "${xml}" >backup.xml
    echo "<domaincheckpoint><name>${checkpoint}</name></domaincheckpoint>" >checkpoint.xml
    virsh backup-begin ${guest} backup.xml checkpoint.xml; ${during}; while virsh backup-dumpxml ${guest}; do sleep 0.1; done`;
  const disk = (element: string) => `<disks><disk name='vda' type='file'>${element}</disk></disks>`;
  // A full backup in push mode would write the disk's whole virtual size.
  const full = backUp(
    `<domainbackup mode='pull'><server transport='unix' socket='${socket}'/>${disk(`<scratch file='${socket}.scratch'/>`)}</domainbackup>`,
    "full",
    `qemu-img convert -O qcow2 'nbd+unix:///vda?socket=${socket}' ${fileOf("full")}; virsh domjobabort ${guest}`,
  );
  const increment = backUp(
    `<domainbackup><incremental>full</incremental>${disk(`<target file='${fileOf("next")}'/>`)}</domainbackup>`,
    "next",
  );
  const guestfish = `guestfish --ro --format=qcow2 -a ${fileOf("full")} -m /dev/sda`;
  return [
    {
      name: "backup create, full",
      line: `backup create ${guest}`,
      api: { job: { kind: "back-up", guest } },
      page: "dialog",
      plain: full,
    },
    {
      name: "backup create, increment",
      line: `backup create ${guest}`,
      api: { job: { kind: "back-up", guest } },
      page: "dialog",
      plain: `${increment}; virsh checkpoint-delete ${guest} full --children`,
    },
    {
      name: "backup verify",
      line: `backup verify ${guest}`,
      api: { job: { kind: "verify-backups", guest } },
      plain: `sha256sum ${fileOf("full")} ${fileOf("next")}`,
    },
    {
      name: "backup delete",
      line: `backup delete ${guest} ${backup} --yes`,
      api: { job: { kind: "delete-backups", guest, backups: [backup] } },
      plain: `rm ${fileOf("next")}`,
    },
    { name: "backup ls", isSlow: true, line: `backup ls ${guest} / --filesystem /dev/sda`, plain: `${guestfish} ll /` },
    {
      name: "backup copy",
      isSlow: true,
      line: `backup copy ${guest} /note /run/copy --filesystem /dev/sda`,
      plain: `${guestfish} copy-out /note /run`,
    },
    {
      name: "backup test",
      line: `backup test ${guest} --wait 1s`,
      api: { job: { kind: "test-backup", guest, wait_seconds: 1 } },
    },
    {
      name: "restore",
      line: `restore ${guest} --yes`,
      api: { job: { kind: "restore", guest } },
      page: "dialog",
      plain: `qemu-img convert -O qcow2 ${fileOf("full")} ${fileOf("restored")}; ${shutDown(guest)}
        mv ${fileOf("restored")} ${diskOf(guest)}; virsh start ${guest}`,
    },
  ];
}

function viewRows({ guest }: RowContext): readonly CommandRow[] {
  const view = (name: string, path?: string, more: Partial<CommandRow> = {}): CommandRow => ({
    name,
    line: name,
    ...(path !== undefined && { api: { path: `/v1/${path}` } }),
    ...more,
  });
  const lists = ["hosts", "networks", "claims", "promises", "holds", "jobs", "pools", "former-guests"];
  const backups = (body: object) => ({ path: "/v1/backups/list", body });
  const snapshots = { path: "/v1/guest-calls/h2", body: { call: "snapshots", request: { guest } } };
  return [
    view("status", "status", { page: "/" }),
    view("get guests", "guests", { page: "/", plain: "virsh -c test+unix:///default list --all" }),
    view("get guests --details", "details", { page: "/?guests=CPU", plain: "virsh -c test+unix:///default domstats" }),
    ...lists.map((kind) => view(`get ${kind}`, kind)),
    view("get moves"),
    view("top", "load", { page: "/?guests=Disk", plain: "virsh -c test+unix:///default domstats" }),
    view("describe", `guests/${guest}`, {
      line: `describe ${guest}`,
      page: `/?guest=${guest}`,
      plain: `virsh dominfo ${guest}`,
    }),
    view("explain", `explain?guest=${guest}`, { line: `explain ${guest}` }),
    view("events", "events"),
    view("events --incidents", "incidents"),
    view("peers", "peers"),
    ...["config show", "config check", "version", "audit"].map((name) => view(name)),
    { name: "snapshot list", line: `snapshot list ${guest}`, api: snapshots, plain: `virsh snapshot-list ${guest}` },
    { name: "backup list", line: "backup list", api: backups({}) },
    { name: "backup list GUEST", line: `backup list ${guest}`, api: backups({ guest }) },
    view("pool volumes", "pools/p/volumes", { line: "pool volumes p" }),
  ];
}

function copyRows({ guest }: RowContext): readonly CommandRow[] {
  const [clone, moved] = [`${guest}-clone`, `${nasPath}/${guest}-moved.qcow2`];
  return [
    {
      name: "clone",
      line: `clone ${guest} ${clone}`,
      api: { job: { kind: "clone", guest, name: clone } },
      page: "dialog",
      plain: `qemu-img convert -U -O qcow2 ${diskOf(guest)} ${diskOf(clone)}; ${startCopy(guest, clone)}`,
    },
    {
      name: "set --pool",
      line: `set ${guest} --pool p`,
      api: { job: { kind: "set", guest, pool: "p" } },
      page: "dialog",
      plain: `virsh blockcopy ${guest} vda ${moved} --format qcow2 --transient-job --wait --pivot`,
    },
    {
      name: "stop, a second guest",
      line: `stop ${clone} --yes`,
      api: { operation: { kind: "stop", guest: clone, operator: "bench" } },
      plain: shutDown(clone),
    },
    {
      name: "rename",
      line: `rename ${clone} ${guest}-renamed`,
      api: { job: { kind: "rename", guest: clone, name: `${guest}-renamed` } },
      page: "dialog",
      plain: `virsh domrename ${clone} ${guest}-renamed`,
    },
  ];
}

/** These rows concern the whole fleet, so only the CLI runs them. */
function fleetRows({ others }: RowContext): readonly CommandRow[] {
  const each = (action: string) =>
    `virsh -c test+unix:///default '${others.map((name) => `${action} ${name}`).join("; ")}'`;
  return [
    { name: "stop, all guests", line: `stop ${others.join(" ")} --yes`, plain: each("shutdown") },
    { name: "start, all guests", line: `start ${others.join(" ")}`, plain: each("start") },
    { name: "pool delete-volume", line: `pool delete-volume p ${spareVolume} --unknown-owner --yes` },
    { name: "pool add", line: `pool add second dir:${nasPath}/second` },
    { name: "pool remove", line: "pool remove second" },
    { name: "config set", line: "config set --fleet shutdown_timeout 1" },
    { name: "config unset", line: "config unset --fleet shutdown_timeout" },
    { name: "backup setup", line: `backup setup ${nasPath}/backup --keep-days 7` },
    { name: "backup disable", line: "backup disable" },
  ];
}

export const spareVolume = "berth-spare-vda-00000000";
