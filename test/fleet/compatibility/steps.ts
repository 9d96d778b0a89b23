/** What both fleets are told to do. Each line runs in a shell on h1, in the shared storage; `$g` is the guest. */

export const conditions = ["running", "stopped", "held", "pinned", "never run", "no quorum"] as const;
export type Condition = (typeof conditions)[number];

export interface Step {
  /** As typed after `berth`. */
  readonly command: string;
  /** This code's exit code, so that a step cannot pass by failing on both fleets. @default 0 */
  readonly exit?: number;
  /** A shell line to run first. */
  readonly before?: string;
  /** The state to wait for afterwards. @default the guest is in its condition again */
  readonly leaves?: GuestState;
}

export type GuestState = Condition | "on h2" | "off" | "held and stopped" | "deleted";

const refused = 6;
/** The value of `$small`. */
export const smallGuest = "--pxe --bridge br0 --memory 64M --cpus 1 --disk 2M --host h1";
const plainSteps = (...commands: string[]): Step[] => commands.map((command) => ({ command }));

/** Fills the first MiB of the guest's disk, through its QEMU if it has one. */
const mark = (byte: number) =>
  `if [ -e /run/libvirt/qemu/$g.pid ]; then for io in "write -P ${byte} 0 1M" flush; do
    virsh qemu-monitor-command $g --hmp "qemu-io -d /machine/peripheral/virtio-disk0/virtio-backend \\"$io\\""; done
  else qemu-io -c 'write -P ${byte} 0 1M' $(virsh domblklist $g | awk '$1 == "vda" { print $2 }'); fi`;

/** Gives the guest a snapshot, and data that a revert loses. */
export const preparation: readonly Step[] = [
  { command: "snapshot create $g first" },
  { command: "get claims", before: mark(2) },
];

export const unusedVolume = plainSteps("clone $g spare --down --pool tank", "delete spare");
const volumeDeletion = "pool delete-volume tank $(basename tank/berth-spare-vda* .qcow2)";

export const fleetViews = plainSteps(
  ...["get hosts", "get promises", "get holds", "get jobs", "get pools", "get networks", "describe host/h2"],
  ...["events $g", "plan", "policy status", "policy log", "pool volumes tank", "peers", "fleet members", "audit"],
);

export function stepsFor(condition: Condition): Step[] {
  const is = (...some: Condition[]) => some.includes(condition);
  const only = (some: Condition[], ...steps: Step[]) => (is(...some) ? steps : []);
  /** A step that is refused in the given conditions, and then leaves the guest as it is. */
  const unless = (some: Condition[], command: string, more: Partial<Step> = {}): Step =>
    is(...some) ? { command, exit: refused } : { command, ...more };
  const off: Condition[] = ["stopped", "never run"];
  const blocked: Condition[] = ["held", "no quorum"];
  const immovable: Condition[] = [...off, ...blocked, "pinned"];

  const views = plainSteps("status", "get guests --details", "describe $g", "explain $g", "snapshot list $g");
  const policy = [
    { command: "policy push /run/$g --wait", before: "berth policy pull /run/$g; echo '#' >> /run/$g/promises.cf" },
    ...plainSteps("policy edit --wait", "policy rollback --wait"),
    { command: "import $g --push", exit: refused },
  ];
  const placement = [
    { command: "uncordon h2", exit: is("no quorum") ? 3 : 0 },
    { command: "plan --fleet" },
    unless(["held"], "drain h1 --dry-run"),
    unless(["no quorum"], "fleet shutdown --dry-run"),
    unless(immovable, "move $g --to h2", { leaves: "on h2" }),
    ...only(["running"], ...plainSteps("drain h2 --wait", "undrain h2")),
    unless(immovable, "release $g --to h2 --wait", { leaves: "on h2" }),
    ...only(["running"], { command: "move $g --to h1" }),
    ...only(["held", "pinned"], { command: "drain h1", exit: refused }),
    { command: "cordon h2 --anyway" },
  ];
  const power = [
    unless([...off, ...blocked], "reboot $g --force"),
    { command: "console $g --linger 1s", exit: is(...off) ? 1 : 0 },
    unless([...off, "held"], "retry $g"),
    { command: "accept-data $g", exit: refused },
    unless(blocked, "stop $g", { leaves: is("never run") ? "off" : "stopped" }),
    unless(["no quorum"], "start $g", is("stopped") ? { leaves: "running" } : {}),
    ...only(["stopped"], { command: "stop $g --for 1h" }),
  ];
  // The accepted differences come last, because the fleets' policies and jobs differ after them.
  const disks = [
    unless(["no quorum"], "pool repair $g"),
    unless(["no quorum"], "snapshot revert $g first"),
    unless(["no quorum"], "snapshot delete $g first"),
    unless(["no quorum"], "snapshot create $g second"),
    unless(["no quorum"], "snapshot delete $g second"),
    unless(["no quorum"], "clone $g $g-copy --down"),
    unless(["no quorum"], "set $g --disk 6M"),
    // Release 0.4.0 refuses to move a stopped guest, after which every later step would differ.
    ...(is("stopped") ? [] : [unless([...off, "no quorum"], "set $g --pool tank")]),
    unless(blocked, "attach $g --disk 2M"),
    unless(["held"], "set $g --cpus 2 --memory 64M"),
    unless(["held"], "attach $g --bridge br0"),
    unless(["held"], "detach $g --cdrom"),
    unless(blocked, "attach $g --disk $PWD/lent-$g.qcow2"),
    // A running test guest never releases a disk, and the command would wait 20 s for that.
    ...only(off, { command: "detach $g --disk vdb" }),
    { command: "new $g $small --push", exit: refused },
    unless(blocked, "delete $g --disks", { leaves: "deleted" }),
  ];
  return [...views, ...policy, ...placement, ...power, ...disks, ...(furtherSteps[condition] ?? [])];
}

const furtherSteps: Partial<Record<Condition, readonly Step[]>> = {
  held: [
    { command: "hold guest/$g --end", leaves: "running" },
    { command: "stop $g", leaves: "stopped" },
    { command: "hold guest/$g --for 1h", leaves: "held and stopped" },
    { command: "set $g --cpus 3", leaves: "held and stopped" },
    { command: "start $g", exit: refused, leaves: "held and stopped" },
  ],
  "no quorum": [
    { command: volumeDeletion, exit: refused },
    { command: "new pooled $small --pool tank --push", exit: refused },
    { command: "new late $small --push" },
    { command: "delete idle" },
    { command: "delete $g", exit: refused },
    { command: "hold --for 1h --timeout 5s", exit: refused },
    { command: "drain h2 --anyway", exit: 3 },
    { command: "confirm-dead h2 --i-have-fenced h2", exit: refused },
    { command: "takeover far --from h2 --i-have-fenced h2", exit: refused },
    // The drain keeps the guest that only this code has accepted from starting during the comparison.
    { command: "drain h1 --anyway" },
    {
      command: "reset-quorum --dead h2 --i-have-fenced h2 --reason fire --confirm e2e",
      leaves: "off",
    },
  ],
};

/** Starts a receiver on h1, and gives that host a proxy which refuses every request. */
const receiverAndProxy = `echo http_proxy=http://127.0.0.1:3128 > /run/environment
  mount --bind /run/environment /etc/environment; mkfifo /run/listening
  "${process.execPath}" -e 'const server = (status) => http.createServer((_, response) => response.writeHead(status).end());
    server(403).listen(3128, () => server(200).listen(8080, () => console.log()))' > /run/listening 2>&1 &
  read line < /run/listening`;

/** Commands whose result does not depend on a guest's condition. */
export const fleetSteps: readonly Step[] = [
  ...unusedVolume,
  ...fleetViews,
  { command: "cancel $(berth get jobs -o name | tail -1)", exit: refused },
  { command: "converge", exit: refused },
  { command: "maintain -- true", exit: refused },
  ...plainSteps(volumeDeletion, "reload", "policy pull /run/site"),
  ...plainSteps("check /run/site/promises.cf", "promises /run/site/promises.cf", "fmt /run/site"),
  // A deployment job pushes each commit from a new directory.
  ...["one", "two"].map((name) => ({
    before: `echo '# ${name}' >> /run/site/promises.cf; cp -r /run/site /run/${name}`,
    command: `policy push /run/${name} --wait`,
  })),
  { command: "policy rollback --wait" },
  { command: "policy push /run/two --wait", before: "echo '# corrected' >> /run/two/promises.cf" },
  ...plainSteps("policy diff", "balance", "fleet voters"),
  { command: "describe nobody", exit: 4 },
  { command: "set $g --cpus many", exit: 64 },
  {
    before: `echo "<domain type='qemu'><name>old</name><memory>32768</memory><os><type>hvm</type></os></domain>" |
      virsh define /dev/stdin`,
    command: "import old --push --dry-run",
  },
  { command: "import old --push" },
  { command: "policy push /run/two", exit: refused },
  { command: "delete old" },
  { command: "config set notify.webhook http://10.77.0.1:8080/ --fleet", before: receiverAndProxy },
  { command: "notify --test" },
  { command: "pool add extra dir:$PWD/extra", before: "mkdir extra" },
  { command: "pool remove extra" },
  { command: "fleet shutdown", leaves: "off" },
  { command: "fleet shutdown --cancel" },
  ...["firmware=ours", "libvirt_firmware=bios"].map((tag, index) => ({
    before: `echo 'body common control { bundlesequence => { "site" }; }
      body environment_resources small { env_memory => "65536"; }
      bundle agent site { guest_environments: "tagged" environment_type => "kvm", environment_host => "any",
        environment_state => "running", environment_resources => small, meta => { "${tag}" }; }' > /run/tag${index}.cf`,
    command: `converge /run/tag${index}.cf --embedded --state-dir /run/tag${index}`,
  })),
];

/** The life of a guest that Berth builds, up to the reuse of its name. */
export const newGuestSteps: readonly Step[] = [
  { command: "new $g $small --pool tank --push" },
  { command: "delete $g", leaves: "deleted" },
  { command: "new $g $small --pool tank --push --dry-run", leaves: "deleted" },
  { command: "clone db $g --down --dry-run", leaves: "deleted" },
  { command: "delete $g --disks", leaves: "deleted" },
];
