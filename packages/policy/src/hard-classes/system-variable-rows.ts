/** Evaluation, completion, hover text and the manual all derive from this table of `$(sys.*)` variables. */
import type { JsonObject, JsonValue } from "../evaluate/json-value.ts";
import { canonify } from "./canonify.ts";
import { hostNames } from "./hard-classes.ts";
import type { HostFacts, InterfaceFacts } from "./host-facts.ts";
import { monthName, weekdayName } from "./time-classes.ts";

export interface SystemVariableInput {
  readonly facts: HostFacts;
  /** Absolute path of the policy's entry file. */
  readonly entryFile: string;
  readonly entryDirectory: string;
}

type Elements = (host: SystemVariableInput) => readonly (readonly [index: string, text: string])[];

/** A variable with a scalar, list or data value. `value` returns `undefined` if the host has none. */
export interface ValueRow {
  readonly doc: string;
  readonly type: "string" | "int" | "slist" | "data";
  readonly value: (host: SystemVariableInput) => string | readonly string[] | JsonObject | undefined;
  readonly elements?: Elements;
}

export interface ArrayRow {
  readonly doc: string;
  readonly type: "array";
  readonly elements: Elements;
}

export interface AbsentRow {
  readonly doc: string;
  readonly absent: string;
}

const text = (doc: string, value: (host: SystemVariableInput) => string | undefined): ValueRow => ({
  doc,
  type: "string",
  value,
});
const integer = (doc: string, value: (host: SystemVariableInput) => number | undefined): ValueRow => ({
  doc,
  type: "int",
  value: (host) => value(host)?.toString(),
});
const texts = (doc: string, value: (host: SystemVariableInput) => readonly string[]): ValueRow => ({
  doc,
  type: "slist",
  value,
});
const array = (doc: string, elements: Elements): ArrayRow => ({ doc, type: "array", elements });
const fixed = (doc: string, value: string): ValueRow => text(doc, () => value);
const inWorkDir = (doc: string, path: string): ValueRow => text(doc, ({ facts }) => facts.workDir + path);
const inEntryDirectory = (doc: string, path: string): ValueRow =>
  text(doc, ({ entryDirectory }) => `${entryDirectory}/${path}`);

const program = (name: string): AbsentRow => ({
  doc: `The program ${name}.`,
  absent: "Berth runs none of CFEngine's programs",
});
const windows = (doc: string): AbsentRow => ({ doc, absent: "it exists only on Windows" });
const enterprise = (doc: string): AbsentRow => ({ doc, absent: "only CFEngine Enterprise has it" });
const hub = (doc: string): AbsentRow => ({ doc, absent: "Berth has no policy hub" });
const volatile = (doc: string): AbsentRow => ({ doc, absent: "the value changes too often" });

const isUp = (each: InterfaceFacts) => each.up;
const externalInterfaces = ({ facts }: SystemVariableInput) =>
  facts.interfaces.filter((each) => each.up && each.name !== "lo");
const firstExternalInterface = (host: SystemVariableInput) =>
  externalInterfaces(host).find((each) => each.ipv4.length > 0) ?? externalInterfaces(host)[0];
const system = ({ facts }: SystemVariableInput) => facts.kernel.name.toLowerCase();
const majorVersion = ({ facts }: SystemVariableInput) => facts.distribution?.versionId?.split(".")[0];

const flavor = (host: SystemVariableInput) => {
  const id = host.facts.distribution?.id.toLowerCase();
  return id === undefined ? undefined : [id, majorVersion(host) ?? []].flat().join("_");
};

const dateText = ({ facts: { localTime: time } }: SystemVariableInput) => {
  const clock = [time.hour, time.minute, time.second].map((part) => String(part).padStart(2, "0")).join(":");
  const day = `${weekdayName(time.weekday).slice(0, 3)} ${monthName(time.month).slice(0, 3)}`;
  return `${day} ${String(time.day).padStart(2, " ")} ${clock} ${time.year}`;
};

const addressPrefixes =
  (parts: number): Elements =>
  ({ facts }) =>
    facts.interfaces.filter(isUp).flatMap(({ name, ipv4: [address] }) => {
      return address === undefined ? [] : [[canonify(name), address.split(".").slice(0, parts).join(".")] as const];
    });

/** CFEngine's display names for distributions, where they are not just the capitalized `ID`. */
const humanNames: Readonly<Record<string, string>> = { rhel: "RHEL", centos: "CentOS", sles: "SUSE", opensuse: "SUSE" };

const humanName = ({ facts }: SystemVariableInput) => {
  const id = facts.distribution?.id.toLowerCase();
  return id === undefined ? undefined : (humanNames[id] ?? id.charAt(0).toUpperCase() + id.slice(1));
};

export const systemVariableRows = {
  host: text("The kernel's host name.", ({ facts }) => facts.hostName),
  fqhost: text("The host's name with its domain.", ({ facts }) => hostNames(facts).fqhost),
  uqhost: text("The host's name without its domain.", ({ facts }) => hostNames(facts).uqhost),
  domain: text("The host's domain.", ({ facts }) => hostNames(facts).domain),
  os: text("The kernel's name: `linux`.", system),
  class: text("The same as `sys.os`.", system),
  arch: text("The CPU architecture.", ({ facts }) => facts.arch),
  ostype: text("Kernel and architecture.", (host) => `${system(host)}_${host.facts.arch}`),
  long_arch: text("Kernel, architecture and version in one word.", (host) => {
    const { arch, kernel } = host.facts;
    return canonify(`${system(host)}_${arch}_${kernel.release}_${kernel.version}`);
  }),
  release: text("The kernel's release.", ({ facts }) => facts.kernel.release),
  version: text("The kernel's version.", ({ facts }) => facts.kernel.version),
  cpus: text("The number of CPUs.", ({ facts }) => String(facts.cpus)),
  flavor: text("The distribution and its major version: `debian_12`.", flavor),
  flavour: text("The same as `sys.flavor`.", flavor),
  os_name_human: text("The distribution's display name.", humanName),
  os_version_major: text("The distribution's major version.", majorVersion),
  os_release: {
    doc: "The fields of os-release.",
    type: "data",
    value: ({ facts }) => facts.distribution?.values,
  },
  date: text("Date and time of the evaluation.", dateText),
  cdate: text("`sys.date`, canonified.", (host) => canonify(dateText(host))),
  systime: integer("Seconds since 1970.", ({ facts }) => facts.epochSeconds),
  sysday: integer("Days since 1970.", ({ facts }) => Math.floor(facts.epochSeconds / 86_400)),
  uptime: integer("Minutes since boot.", ({ facts }) =>
    facts.bootSeconds === undefined ? undefined : Math.floor((facts.epochSeconds - facts.bootSeconds) / 60),
  ),
  user_data: {
    doc: "The user that runs the agent: `username`, `uid`, `gid`, `home_dir`, `shell`, `description`.",
    type: "data",
    value: ({ facts: { user } }) =>
      user &&
      new Map<string, JsonValue>([
        ["description", user.description],
        ["gid", { kind: "number", text: String(user.gid) }],
        ["home_dir", user.homeFolder],
        ["shell", user.shell],
        ["uid", { kind: "number", text: String(user.uid) }],
        ["username", user.name],
      ]),
  },

  interface: text("The first non-loopback interface.", (host) => firstExternalInterface(host)?.name),
  interfaces: texts("The interfaces that are up, without `lo`.", (host) =>
    externalInterfaces(host).map(({ name }) => name),
  ),
  ipv4: {
    ...text(
      "The first non-loopback address; with a key, that interface's address.",
      (host) => firstExternalInterface(host)?.ipv4[0],
    ),
    elements: addressPrefixes(4),
  },
  ipv4_1: array("The first octet of each interface's address.", addressPrefixes(1)),
  ipv4_2: array("The first two octets of each interface's address.", addressPrefixes(2)),
  ipv4_3: array("The first three octets of each interface's address.", addressPrefixes(3)),
  ip2iface: array("The interface of each address.", ({ facts }) =>
    facts.interfaces.filter(isUp).flatMap(({ name, ipv4 }) => ipv4.map((address) => [address, name] as const)),
  ),
  ip_addresses: texts("All addresses of the host.", ({ facts }) =>
    facts.interfaces.filter(isUp).flatMap(({ ipv4, ipv6 }) => [...ipv4, ...ipv6.filter((one) => one !== "::1")]),
  ),
  hardware_addresses: texts("All MAC addresses.", (host) => externalInterfaces(host).flatMap(({ mac }) => mac ?? [])),
  hardware_mac: array("The MAC address of each interface.", (host) =>
    externalInterfaces(host).flatMap(({ name, mac }) => (mac === undefined ? [] : [[canonify(name), mac] as const])),
  ),
  inet: {
    doc: "Routing data: `default_gateway`.",
    type: "data",
    value: ({ facts: { gatewayIpv4 } }) =>
      gatewayIpv4 === undefined ? undefined : new Map([["default_gateway", gatewayIpv4]]),
  },
  inet6: volatile("IPv6 addresses and routes."),
  interfaces_data: volatile("Traffic counters of each interface."),
  interface_flags: volatile("Each interface's flags: `up broadcast running`."),

  workdir: text("Where Berth keeps its state.", ({ facts }) => facts.workDir),
  statedir: inWorkDir("The directory `state` in `sys.workdir`.", "/state"),
  masterdir: inWorkDir("The directory `masterfiles` in `sys.workdir`.", "/masterfiles"),
  bindir: inWorkDir("The directory `bin` in `sys.workdir`.", "/bin"),
  logdir: inWorkDir("The same as `sys.workdir`.", ""),
  piddir: inWorkDir("The same as `sys.workdir`.", ""),
  inputdir: text("The policy's directory.", ({ entryDirectory }) => entryDirectory),
  libdir: inEntryDirectory("The directory `lib` beside the policy.", "lib"),
  local_libdir: fixed("The string `lib`, for `inputs`.", "lib"),
  default_policy_path: inEntryDirectory("The file `promises.cf` beside the policy.", "promises.cf"),
  failsafe_policy_path: inEntryDirectory("The file `failsafe.cf` beside the policy.", "failsafe.cf"),
  update_policy_path: inEntryDirectory("The file `update.cf` beside the policy.", "update.cf"),
  policy_entry_filename: text("The path of the policy's entry file.", ({ entryFile }) => entryFile),
  policy_entry_dirname: text("The entry file's directory.", ({ entryDirectory }) => entryDirectory),
  policy_entry_basename: text("The entry file's name.", ({ entryFile }) =>
    entryFile.slice(entryFile.lastIndexOf("/") + 1),
  ),

  cf_version: fixed("The CFEngine version that Berth implements.", "3.21.0"),
  cf_version_major: fixed("Its major number.", "3"),
  cf_version_minor: fixed("Its minor number.", "21"),
  cf_version_patch: fixed("Its patch number.", "0"),
  cf_version_release: fixed("Its package release.", "1"),
  crontab: fixed("The path of root's crontab.", "/var/spool/cron/crontabs/root"),
  doc_root: fixed("The web server's document root.", "/var/www"),
  exports: fixed("The NFS exports file.", "/etc/exports"),
  fstab: fixed("The path of fstab.", "/etc/fstab"),
  maildir: fixed("The mail spool directory.", "/var/spool/mail"),
  resolv: fixed("The resolver's configuration.", "/etc/resolv.conf"),

  cf_agent: program("cf-agent"),
  cf_execd: program("cf-execd"),
  cf_hub: program("cf-hub"),
  cf_key: program("cf-key"),
  cf_monitord: program("cf-monitord"),
  cf_promises: program("cf-promises"),
  cf_runagent: program("cf-runagent"),
  cf_serverd: program("cf-serverd"),
  cf_twin: program("cf-twin"),
  key_digest: {
    doc: "The digest of the host's key.",
    absent: "Berth does not use CFEngine's key",
  },
  last_policy_update: hub("When the policy last changed."),
  policy_hub: hub("The host that the policy comes from."),
  policy_hub_port: hub("Its port."),
  enterprise_version: enterprise("The version of CFEngine Enterprise."),
  expires: enterprise("When the licence ends."),
  windir: windows("The Windows directory."),
  winprogdir: windows("The directory of programs."),
  winprogdir86: windows("The directory of 32-bit programs."),
  winsysdir: windows("The Windows system directory."),
} satisfies Readonly<Record<string, ValueRow | ArrayRow | AbsentRow>>;

export const systemVariableTable: ReadonlyMap<string, ValueRow | ArrayRow | AbsentRow> = new Map(
  Object.entries(systemVariableRows),
);
