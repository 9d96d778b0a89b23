/** Promise types of `bundle agent`, `monitor` and `server`, and those that every bundle takes, with their own attributes. */
import { guestRows } from "../guest-environments/guest-rows.ts";
import {
  type AttributeRows,
  anything,
  body,
  bundle,
  condition,
  container,
  filled,
  int,
  integer,
  like,
  listOf,
  name,
  oneOf,
  path,
  real,
  type TypeRow,
  text,
  texts,
  yesNo,
} from "./attribute-type.ts";

/** Attributes of every promise. `meta` and `depends_on` take one string too, as in CFEngine. */
export const commonAttributes: AttributeRows = {
  action: [body, "Whether the promise is carried out or only warned of, and how often."],
  classes: [body, "Classes that the outcome of the promise sets."],
  comment: [text, "Why the promise is made; shown in messages."],
  depends_on: [anything, "Handles of promises that must be kept before this one."],
  handle: [text, "A name for the promise, unlike every other in the policy."],
  if: [text, "The promise is made only where this class expression holds."],
  ifvarclass: [text, "The old name of `if`."],
  meta: [anything, "Tags for inventories and searches, as `key=value` or as words."],
  unless: [text, "The promise is made only where this class expression does not hold."],
  with: [text, "A text that the other attributes use as `$(with)`."],
};

const numbers = int(-99_999_999_999);
const anyReal = real(-9.99999e100, 9.99999e100);
const conditions = listOf(condition);
const signal = like(
  /^(?:hup|int|trap|kill|pipe|cont|abrt|stop|quit|term|child|usr[12]|bus|segv|\d+s?)$/,
  "a signal, or seconds to wait such as 5s",
);

/** Promise types by name. */
export const promiseTypeRows = {
  access: {
    doc: "What cf-serverd gives to whom.",
    attributes: {
      admit: [texts, "Addresses, networks or host names that may read this."],
      admit_hostnames: [texts, "Host names or domains that may read this."],
      admit_ips: [texts, "Addresses or networks that may read this."],
      admit_keys: [texts, "Digests of the keys of hosts that may read this."],
      deny: [texts, "Addresses, networks or host names that may not read this."],
      deny_hostnames: [texts, "Host names or domains that may not read this."],
      deny_ips: [texts, "Addresses or networks that may not read this."],
      deny_keys: [texts, "Digests of the keys of hosts that may not read this."],
      ifencrypted: [yesNo, "Only over encrypted connections."],
      maproot: [texts, "Hosts whose root may read files of every owner."],
      report_data_select: [body, "Which parts of the reports a hub may collect."],
      resource_type: [oneOf("path", "literal", "context", "query", "variable", "bundle"), "What the promiser names."],
      shortcut: [text, "A short name that clients may ask for."],
    },
  },
  classes: {
    doc: "Defines a class where its condition holds.",
    attributes: {
      and: [conditions, "The class is set where all of these hold."],
      dist: [listOf(anyReal), "Weights by which one of several classes is chosen."],
      expression: [condition, "The class is set where this holds."],
      not: [condition, "The class is set where this does not hold."],
      or: [conditions, "The class is set where one of these holds."],
      persistence: [int(), "Minutes for which the class stays set in later runs."],
      scope: [oneOf("namespace", "bundle"), "Whether the class counts in the whole namespace or in this bundle only."],
      select_class: [conditions, "One of these classes is set, always the same one on a host."],
      xor: [conditions, "The class is set where an odd number of these holds."],
    },
  },
  commands: {
    doc: "Runs a program.",
    attributes: {
      arglist: [texts, "Arguments, one an element, taken as they are."],
      args: [text, "Arguments in one text, parted at blanks."],
      contain: [body, "The user, directory, shell and time that the program gets."],
      inform: [yesNo, "Whether the run is told at the level inform."],
      module: [yesNo, "Whether what the program prints defines variables and classes."],
    },
  },
  databases: {
    doc: "Tables of a database.",
    attributes: {
      database_columns: [texts, "Columns as `name,type,size`."],
      database_operation: [
        oneOf("create", "delete", "drop", "cache", "verify", "restore"),
        "What is done to the table.",
      ],
      database_rows: [
        listOf(like(/^.*,.*$/, "values with commas between them")),
        "Rows, each with commas between its values.",
      ],
      database_server: [body, "The server and how to reach it."],
      database_type: [oneOf("sql", "ms_registry"), "The kind of database."],
      registry_exclude: [texts, "Patterns of registry keys that are left out."],
    },
  },
  defaults: {
    doc: "Values for variables and parameters that have none.",
    attributes: {
      if_match_regex: [text, "The value is also replaced where it fits this pattern."],
      slist: [texts, "The list that is taken."],
      string: [text, "The text that is taken."],
    },
  },
  files: {
    doc: "What a file or directory is and holds.",
    attributes: {
      acl: [body, "Access control list."],
      changes: [body, "Whether changes are watched for."],
      content: [text, "The whole content of the file."],
      copy_from: [body, "Where the file is copied from."],
      create: [yesNo, "Whether a missing file is made."],
      delete: [body, "The file is deleted."],
      depth_search: [body, "How far below a directory the promise goes."],
      edit_defaults: [body, "Backups and limits of edits."],
      edit_line: [bundle, "The bundle edit_line that edits the file."],
      edit_template: [path, "A template that becomes the file's content."],
      edit_template_string: [text, "The template itself."],
      edit_xml: [bundle, "The bundle edit_xml that edits the file."],
      file_select: [body, "Which of the files found are meant."],
      file_type: [oneOf("regular", "fifo"), "What a missing file is made as."],
      link_from: [body, "The file is a link."],
      move_obstructions: [yesNo, "Whether what is in the way is moved aside."],
      pathtype: [oneOf("literal", "regex", "guess"), "Whether the promiser is a path or a pattern of paths."],
      perms: [body, "Owner, group and mode."],
      rename: [body, "The file gets another name."],
      repository: [path, "The directory for backups."],
      template_data: [container, "The container that a mustache template is filled from."],
      template_method: [oneOf("cfengine", "inline_mustache", "mustache"), "The language of the template."],
      touch: [yesNo, "Whether the file's times are set to now."],
      transformer: [path, "A command that works on the file."],
    },
  },
  guest_environments: {
    doc: "A guest or a virtual network, and the host that runs it.",
    attributes: guestRows("promise"),
  },
  measurements: {
    doc: "Values that cf-monitord takes.",
    attributes: {
      data_type: [oneOf("counter", "int", "real", "string", "slist"), "The type of the value."],
      history_type: [oneOf("weekly", "scalar", "static", "log"), "How the values are kept."],
      match_value: [body, "Where in the text the value stands."],
      stream_type: [oneOf("pipe", "file"), "Whether the promiser is a command or a file."],
      units: [text, "The unit, as it is shown."],
    },
  },
  meta: {
    doc: "Variables that tell of the bundle itself.",
    attributes: {
      data: [container, "A container."],
      slist: [texts, "A list of texts."],
      string: [text, "A text."],
    },
  },
  methods: {
    doc: "Runs a bundle.",
    attributes: {
      inherit: [yesNo, "Whether the bundle sees the classes of this one."],
      usebundle: [bundle, "The bundle, with its arguments."],
      useresult: [name, "The array that takes what the bundle returns."],
    },
  },
  packages: {
    doc: "Software that is there or is not.",
    attributes: {
      additional_packages: [texts, "Further packages of the same command."],
      architecture: [text, "The package's architecture."],
      options: [texts, "Options for the package module."],
      package_architectures: [texts, "Architectures, for package_method."],
      package_method: [body, "Commands of the package manager."],
      package_module: [body, "The module that knows the package manager."],
      package_policy: [
        oneOf("add", "delete", "reinstall", "update", "addupdate", "patch", "verify"),
        "What is done, for package_method.",
      ],
      package_select: [oneOf(">", "<", "==", "!=", ">=", "<="), "How package_version compares."],
      package_version: [text, "The version, for package_method."],
      policy: [oneOf("absent", "present"), "Whether the package is there."],
      version: [text, "The version, or `latest`."],
    },
  },
  processes: {
    doc: "Processes by a pattern of their command line.",
    attributes: {
      process_count: [body, "How many there should be, and the classes that tell."],
      process_select: [body, "Which of them are meant."],
      process_stop: [path, "A command that stops them."],
      restart_class: [name, "The class that is set where none runs."],
      signals: [listOf(signal), "Signals that they get, in this order."],
    },
  },
  reports: {
    doc: "A line of output.",
    attributes: {
      bundle_return_value_index: [name, "The text goes back to the caller under this key."],
      friend_pattern: [text, "Hosts that a report of hosts seen leaves out."],
      intermittency: [real(0, 1), "The threshold of a report of hosts that come and go."],
      lastseen: [int(), "Hours after which a host counts as gone."],
      printfile: [body, "Lines of a file that are printed."],
      report_to_file: [path, "The file that the line is added to."],
      showstate: [texts, "States of cf-monitord that are shown."],
    },
  },
  roles: {
    doc: "Classes that users may set through cf-runagent.",
    attributes: { authorize: [texts, "Users that may set the classes."] },
  },
  services: {
    doc: "A service that runs or does not.",
    attributes: {
      service_dependencies: [listOf(name), "Services that must run before."],
      service_method: [body, "The bundle that looks after it."],
      service_policy: [text, "The state of the service, `start` or `stop` above all."],
    },
  },
  storage: {
    doc: "File systems.",
    attributes: {
      mount: [body, "Where it is mounted from."],
      volume: [body, "How much space must be free."],
    },
  },
  users: {
    doc: "Accounts of the host.",
    attributes: {
      description: [text, "The full name."],
      group_primary: [text, "The primary group."],
      groups_secondary: [texts, "All further groups."],
      home_bundle: [bundle, "The bundle that fills a new home directory."],
      home_bundle_inherit: [yesNo, "Whether that bundle sees the classes of this one."],
      home_dir: [path, "The home directory."],
      password: [body, "The password."],
      policy: [oneOf("present", "absent", "locked"), "Whether the account is there."],
      shell: [path, "The login shell."],
      uid: [integer, "The number of the user."],
    },
  },
  vars: {
    doc: "Variables.",
    attributes: {
      data: [container, "A container: JSON, YAML, or what a function gives."],
      ilist: [listOf(numbers), "A list of whole numbers."],
      int: [numbers, "A whole number; `k`, `m`, `g` multiply by 1000, `K`, `M`, `G` by 1024."],
      policy: [oneOf("free", "overridable", "constant", "ifdefined"), "Whether a later promise may change the value."],
      real: [anyReal, "A number."],
      rlist: [listOf(anyReal), "A list of numbers."],
      slist: [texts, "A list of texts."],
      string: [text, "A text."],
    },
  },
} as const satisfies Readonly<Record<string, TypeRow>>;

/** Attributes of `promise agent name { ... }`. */
export const promiseBlockRows: AttributeRows = {
  interpreter: [filled, "The program that runs the module."],
  path: [filled, "The module that carries out such promises."],
};
