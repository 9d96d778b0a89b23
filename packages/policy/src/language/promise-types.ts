import { guestRows } from "../guest-environments/guest-rows.ts";
import {
  type AttributeRows,
  anything,
  body,
  bundle,
  condition,
  container,
  int,
  integer,
  like,
  listOf,
  name,
  nonEmpty,
  oneOf,
  path,
  real,
  type TypeRow,
  text,
  texts,
  yesNo,
} from "./attribute-type.ts";

/** Attributes common to all promises. As in CFEngine, `meta` and `depends_on` also accept a single string. */
export const commonAttributes: AttributeRows = {
  action: [body, "Whether the promise is enforced or only warns, and how often it is evaluated."],
  classes: [body, "Classes that the outcome of the promise sets."],
  comment: [text, "Why the promise is made; shown in messages."],
  depends_on: [anything, "Handles of promises that must be kept before this one."],
  handle: [text, "A unique identifier for the promise."],
  if: [text, "The promise applies only if this class expression is true."],
  ifvarclass: [text, "The old name of `if`."],
  meta: [anything, "Tags for inventories and searches, as `key=value` or as words."],
  unless: [text, "The promise applies only if this class expression is false."],
  with: [text, "A string that other attributes can use as `$(with)`."],
};

const numbers = int(-99_999_999_999);
const anyReal = real(-9.99999e100, 9.99999e100);
const conditions = listOf(condition);
const signal = like(
  /^(?:hup|int|trap|kill|pipe|cont|abrt|stop|quit|term|child|usr[12]|bus|segv|\d+s?)$/,
  "a signal, or seconds to wait such as 5s",
);

export const promiseTypeRows = {
  access: {
    doc: "Access rules of cf-serverd.",
    attributes: {
      admit: [texts, "Addresses, networks or host names that may read this."],
      admit_hostnames: [texts, "Host names or domains that may read this."],
      admit_ips: [texts, "Addresses or networks that may read this."],
      admit_keys: [texts, "Digests of the keys of hosts that may read this."],
      deny: [texts, "Addresses, networks or host names that may not read this."],
      deny_hostnames: [texts, "Host names or domains that may not read this."],
      deny_ips: [texts, "Addresses or networks that may not read this."],
      deny_keys: [texts, "Digests of the keys of hosts that may not read this."],
      ifencrypted: [yesNo, "Whether access requires an encrypted connection."],
      maproot: [texts, "Hosts whose root may read files of every owner."],
      report_data_select: [body, "Which parts of the reports a hub may collect."],
      resource_type: [
        oneOf("path", "literal", "context", "query", "variable", "bundle"),
        "The type of resource that the promiser names.",
      ],
      shortcut: [text, "An alias that clients can request instead of the path."],
    },
  },
  classes: {
    doc: "Defines a class if its condition is true.",
    attributes: {
      and: [conditions, "Defines the class if all of these are true."],
      dist: [listOf(anyReal), "Weights for choosing one of several classes at random."],
      expression: [condition, "Defines the class if this expression is true."],
      not: [condition, "Defines the class if this expression is false."],
      or: [conditions, "Defines the class if any of these is true."],
      persistence: [int(), "Minutes for which the class persists across runs."],
      scope: [
        oneOf("namespace", "bundle"),
        "Whether the class is visible in the whole namespace or only in this bundle.",
      ],
      select_class: [conditions, "Defines one of these classes, always the same one on a given host."],
      xor: [conditions, "Defines the class if an odd number of these are true."],
    },
  },
  commands: {
    doc: "Runs a program.",
    attributes: {
      arglist: [texts, "Arguments as a list; each element is passed unchanged."],
      args: [text, "Arguments as one string, split at whitespace."],
      contain: [body, "The command's user, working directory, shell and timeout."],
      inform: [yesNo, "Whether the command is logged at the inform level."],
      module: [yesNo, "Whether the output is parsed as variable and class definitions."],
    },
  },
  databases: {
    doc: "Tables of a database.",
    attributes: {
      database_columns: [texts, "Columns as `name,type,size`."],
      database_operation: [
        oneOf("create", "delete", "drop", "cache", "verify", "restore"),
        "The operation to perform.",
      ],
      database_rows: [listOf(like(/^.*,.*$/, "comma-separated values")), "Rows of comma-separated values."],
      database_server: [body, "The server and how to reach it."],
      database_type: [oneOf("sql", "ms_registry"), "The kind of database."],
      registry_exclude: [texts, "Patterns of registry keys to exclude."],
    },
  },
  defaults: {
    doc: "Default values for variables and parameters.",
    attributes: {
      if_match_regex: [text, "The default also replaces a value that matches this regular expression."],
      slist: [texts, "The default list."],
      string: [text, "The default string."],
    },
  },
  files: {
    doc: "Manages the existence, content and attributes of files and directories.",
    attributes: {
      acl: [body, "Access control list."],
      changes: [body, "Change detection for the file."],
      content: [text, "The whole content of the file."],
      copy_from: [body, "Where the file is copied from."],
      create: [yesNo, "Whether the file is created if missing."],
      delete: [body, "Deletes the file."],
      depth_search: [body, "Applies the promise recursively to a directory."],
      edit_defaults: [body, "Backup and size settings for edits."],
      edit_line: [bundle, "The edit_line bundle that edits the file."],
      edit_template: [path, "Path of a template for the file's content."],
      edit_template_string: [text, "An inline template for the file's content."],
      edit_xml: [bundle, "The edit_xml bundle that edits the file."],
      file_select: [body, "Criteria that select files."],
      file_type: [oneOf("regular", "fifo"), "Type of file to create."],
      link_from: [body, "Makes the file a link."],
      move_obstructions: [yesNo, "Whether a file that blocks the promise is moved aside."],
      pathtype: [oneOf("literal", "regex", "guess"), "Whether the promiser is a literal path or a regular expression."],
      perms: [body, "Owner, group and mode."],
      rename: [body, "Renames, disables or rotates the file."],
      repository: [path, "The directory for backups."],
      template_data: [container, "Data container for a Mustache template."],
      template_method: [oneOf("cfengine", "inline_mustache", "mustache"), "The language of the template."],
      touch: [yesNo, "Whether the file's timestamps are updated."],
      transformer: [path, "A command to run on each matching file."],
    },
  },
  guest_environments: {
    doc: "A guest or a virtual network, and the host that runs it.",
    attributes: guestRows("promise"),
  },
  measurements: {
    doc: "Values that cf-monitord samples.",
    attributes: {
      data_type: [oneOf("counter", "int", "real", "string", "slist"), "The type of the value."],
      history_type: [oneOf("weekly", "scalar", "static", "log"), "How the samples are stored."],
      match_value: [body, "How to extract the value from the text."],
      stream_type: [oneOf("pipe", "file"), "Whether the promiser is a command or a file."],
      units: [text, "The unit to display."],
    },
  },
  meta: {
    doc: "Metadata about the bundle.",
    attributes: {
      data: [container, "A container."],
      slist: [texts, "A list of strings."],
      string: [text, "A string."],
    },
  },
  methods: {
    doc: "Runs a bundle.",
    attributes: {
      inherit: [yesNo, "Whether the called bundle inherits the caller's classes."],
      usebundle: [bundle, "The bundle, with its arguments."],
      useresult: [name, "Array that receives the bundle's return values."],
    },
  },
  packages: {
    doc: "Installs, updates or removes software packages.",
    attributes: {
      additional_packages: [texts, "More packages to handle in the same command."],
      architecture: [text, "The package's architecture."],
      options: [texts, "Options for the package module."],
      package_architectures: [texts, "Architectures, for package_method."],
      package_method: [body, "Commands of the package manager."],
      package_module: [body, "The module that drives the package manager."],
      package_policy: [
        oneOf("add", "delete", "reinstall", "update", "addupdate", "patch", "verify"),
        "The action to perform, for package_method.",
      ],
      package_select: [oneOf(">", "<", "==", "!=", ">=", "<="), "How package_version compares."],
      package_version: [text, "The version, for package_method."],
      policy: [oneOf("absent", "present"), "Whether the package should be installed."],
      version: [text, "The version, or `latest`."],
    },
  },
  processes: {
    doc: "Manages processes whose command line matches the promiser.",
    attributes: {
      process_count: [body, "The expected number of processes, and the classes to define."],
      process_select: [body, "Criteria that select processes."],
      process_stop: [path, "A command that stops the processes."],
      restart_class: [name, "Class to define if no matching process is running."],
      signals: [listOf(signal), "Signals to send, in order."],
    },
  },
  reports: {
    doc: "A line of output.",
    attributes: {
      bundle_return_value_index: [name, "Returns the promiser to the calling bundle under this key."],
      friend_pattern: [text, "Pattern of hosts to exclude from last-seen reports."],
      intermittency: [real(0, 1), "Threshold for reporting intermittently reachable hosts."],
      lastseen: [int(), "Hours without contact after which a host is reported."],
      printfile: [body, "Lines of a file that are printed."],
      report_to_file: [path, "File to append the report to."],
      showstate: [texts, "States of cf-monitord that are shown."],
    },
  },
  roles: {
    doc: "Classes that users may set through cf-runagent.",
    attributes: { authorize: [texts, "Users that may set the classes."] },
  },
  services: {
    doc: "Starts and stops services.",
    attributes: {
      service_dependencies: [listOf(name), "Services that this service depends on."],
      service_method: [body, "How the service is managed."],
      service_policy: [text, "The desired state, such as `start` or `stop`."],
    },
  },
  storage: {
    doc: "Mounts and checks file systems.",
    attributes: {
      mount: [body, "Where the file system is mounted from."],
      volume: [body, "How much space must be free."],
    },
  },
  users: {
    doc: "Manages local user accounts.",
    attributes: {
      description: [text, "The full name."],
      group_primary: [text, "The primary group."],
      groups_secondary: [texts, "The supplementary groups."],
      home_bundle: [bundle, "Bundle that populates a new home directory."],
      home_bundle_inherit: [yesNo, "Whether home_bundle inherits the caller's classes."],
      home_dir: [path, "The home directory."],
      password: [body, "The password."],
      policy: [oneOf("present", "absent", "locked"), "Whether the account is present, absent or locked."],
      shell: [path, "The login shell."],
      uid: [integer, "The numeric user ID."],
    },
  },
  vars: {
    doc: "Variables.",
    attributes: {
      data: [container, "A data container, from JSON, YAML or a function."],
      ilist: [listOf(numbers), "A list of whole numbers."],
      int: [numbers, "A whole number; `k`, `m`, `g` multiply by 1000, `K`, `M`, `G` by 1024."],
      policy: [oneOf("free", "overridable", "constant", "ifdefined"), "Whether a later promise may change the value."],
      real: [anyReal, "A number."],
      rlist: [listOf(anyReal), "A list of numbers."],
      slist: [texts, "A list of strings."],
      string: [text, "A string."],
    },
  },
} as const satisfies Readonly<Record<string, TypeRow>>;

export const promiseBlockRows: AttributeRows = {
  interpreter: [nonEmpty, "Interpreter that runs the module."],
  path: [nonEmpty, "Path of the module that implements this promise type."],
};
