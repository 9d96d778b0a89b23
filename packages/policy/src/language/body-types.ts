import { guestRows } from "../guest-environments/guest-rows.ts";
import {
  type AttributeRows,
  anything,
  between,
  body,
  bundle,
  codes,
  int,
  integer,
  like,
  listOf,
  name,
  nonEmpty,
  oneOf,
  path,
  type TypeRow,
  text,
  texts,
  yesNo,
} from "./attribute-type.ts";
import { fileBodyRows } from "./file-body-types.ts";

export const bodyCommonAttributes: AttributeRows = {
  inherit_from: [body, "A body of the same type that supplies the attributes not set here."],
  meta: [anything, "Tags for inventories and searches."],
};

const names = listOf(name);
const logFile = like(/^(?:stdout|udp_syslog|"?[a-zA-Z]:\\.*|\/.*)$/, "stdout, udp_syslog or an absolute path");
const logLevel = oneOf("inform", "verbose", "error", "log");
const processParts = "process_owner|pid|ppid|pgid|rsize|vsize|status|command|ttime|stime|tty|priority|threads";

export const bodyTypeRows = {
  ...fileBodyRows,
  action: {
    doc: "How the promise is applied and logged.",
    attributes: {
      ...guestRows("action"),
      audit: [yesNo, "Whether the promise is recorded in an audit log."],
      background: [yesNo, "Whether the promise runs in the background."],
      log_failed: [logFile, "Destination of log_string when the promise fails."],
      log_kept: [logFile, "Destination of log_string when the promise is kept."],
      log_level: [logLevel, "Verbosity of the log."],
      log_priority: [
        oneOf("emergency", "alert", "critical", "error", "warning", "notice", "info", "debug"),
        "The priority for syslog.",
      ],
      log_repaired: [logFile, "Destination of log_string when the promise is repaired."],
      log_string: [text, "The message to log."],
      measurement_class: [text, "Name under which the promise's run time is recorded."],
      report_level: [logLevel, "Verbosity of the output."],
    },
  },
  classes: {
    doc: "Classes that the outcome of a promise sets or cancels.",
    attributes: {
      cancel_kept: [names, "Classes to undefine when the promise is kept."],
      cancel_notkept: [names, "Classes to undefine when the promise is not kept."],
      cancel_repaired: [names, "Classes to undefine when the promise is repaired."],
      failed_returncodes: [codes, "Exit codes that count as failed."],
      kept_returncodes: [codes, "Exit codes that count as kept."],
      persist_time: [int(), "Minutes for which the classes persist across runs."],
      promise_kept: [names, "Classes to define when the promise is kept."],
      promise_repaired: [names, "Classes to define when the promise is repaired."],
      repair_denied: [names, "Classes to define when the repair is denied permission."],
      repair_failed: [names, "Classes to define when the repair fails."],
      repair_timeout: [names, "Classes to define when the repair times out."],
      repaired_returncodes: [codes, "Exit codes that count as repaired."],
      scope: [
        oneOf("namespace", "bundle"),
        "Whether the classes are visible in the whole namespace or only in this bundle.",
      ],
      timer_policy: [oneOf("absolute", "reset"), "Whether persist_time restarts each time the classes are defined."],
    },
  },
  contain: {
    doc: "The execution environment of a command.",
    attributes: {
      chdir: [path, "Working directory."],
      chroot: [path, "Root directory."],
      exec_group: [text, "Group to run the command as."],
      exec_owner: [text, "User to run the command as."],
      exec_timeout: [int(1, 3600), "Seconds after which the command is terminated."],
      no_output: [yesNo, "Whether the command's output is discarded."],
      preview: [yesNo, "Whether the command also runs in a dry run."],
      umask: [text, "The umask for files that the command creates."],
      useshell: [
        oneOf("noshell", "useshell", "powershell", "true", "false", "yes", "no", "on", "off"),
        "Whether the command runs in a shell.",
      ],
    },
  },
  database_server: {
    doc: "Connection settings of a database server.",
    attributes: {
      db_server_connection_db: [text, "Database for the initial connection."],
      db_server_host: [text, "Server host name; empty for the local host."],
      db_server_owner: [text, "The user."],
      db_server_password: [text, "The password."],
      db_server_type: [oneOf("postgres", "mysql"), "The kind of server."],
    },
  },
  environment_interface: { doc: "The network interface of a guest.", attributes: guestRows("environment_interface") },
  environment_resources: {
    doc: "The size or the definition of a guest.",
    attributes: guestRows("environment_resources"),
  },
  match_value: {
    doc: "How to extract a measured value from text.",
    attributes: {
      extraction_regex: [text, "Regular expression whose capture group is the value."],
      select_line_matching: [text, "Regular expression that selects the line."],
      select_line_number: [int(), "The number of the line."],
      select_multiline_policy: [
        oneOf("average", "sum", "first", "last"),
        "How values from several lines are combined.",
      ],
      track_growing_file: [yesNo, "Whether reading resumes at the previous position."],
    },
  },
  mount: {
    doc: "Where a file system is mounted from.",
    attributes: {
      edit_fstab: [yesNo, "Whether the mount is recorded in fstab."],
      mount_options: [texts, "Mount options."],
      mount_server: [text, "The server."],
      mount_source: [path, "The directory on the server."],
      mount_type: [oneOf("nfs", "nfs2", "nfs3", "nfs4", "panfs", "cifs"), "The protocol."],
      unmount: [yesNo, "Whether to unmount the file system."],
    },
  },
  package_method: {
    doc: "Commands of a package manager, as CFEngine used them before package modules.",
    attributes: {
      package_add_command: [nonEmpty, "Adds packages."],
      package_arch_regex: [text, "Extracts the architecture from the promiser."],
      package_changes: [oneOf("individual", "bulk"), "Whether packages are changed one by one or in a single command."],
      package_commands_useshell: [yesNo, "Whether the commands run in a shell."],
      package_default_arch_command: [path, "Prints the architecture of this host."],
      package_delete_command: [nonEmpty, "Deletes packages."],
      package_delete_convention: [text, "Format of package names in the delete command."],
      package_file_repositories: [texts, "Directories with package files."],
      package_installed_regex: [text, "Matches the lines of installed packages in the package list."],
      package_list_arch_regex: [text, "Extracts the architecture from a line of the package list."],
      package_list_command: [nonEmpty, "Lists installed packages."],
      package_list_name_regex: [text, "Extracts the name from a line of the package list."],
      package_list_update_command: [text, "Fetches the list of available packages."],
      package_list_update_ifelapsed: [integer, "Minimum minutes between updates of the list of available packages."],
      package_list_version_regex: [text, "Extracts the version from a line of the package list."],
      package_multiline_start: [text, "Matches the first line of a multi-line entry."],
      package_name_convention: [text, "Format of package names in the commands."],
      package_name_regex: [text, "Extracts the name from the promiser."],
      package_noverify_regex: [text, "Matches output that indicates a failed verification."],
      package_noverify_returncode: [integer, "Exit code that indicates a failed verification."],
      package_patch_arch_regex: [text, "Extracts the architecture from a line of the patch list."],
      package_patch_command: [nonEmpty, "Applies patches."],
      package_patch_installed_regex: [text, "Matches the lines of applied patches in the patch list."],
      package_patch_list_command: [nonEmpty, "Lists patches."],
      package_patch_name_regex: [text, "Extracts the name from a line of the patch list."],
      package_patch_version_regex: [text, "Extracts the version from a line of the patch list."],
      package_update_command: [nonEmpty, "Updates packages."],
      package_verify_command: [nonEmpty, "Verifies an installed package."],
      package_version_equal_command: [nonEmpty, "Tests whether two versions are equal."],
      package_version_less_command: [nonEmpty, "Tests whether one version is older than another."],
      package_version_regex: [text, "Extracts the version from the promiser."],
    },
  },
  package_module: {
    doc: "A module that drives a package manager.",
    attributes: {
      default_options: [texts, "Default options for the module."],
      interpreter: [text, "Interpreter that runs the module."],
      module_path: [text, "Path of the module."],
      query_installed_ifelapsed: [integer, "Minutes for which the list of installed packages is cached."],
      query_updates_ifelapsed: [integer, "Minutes for which the list of updates is cached."],
    },
  },
  password: {
    doc: "The password of an account.",
    attributes: {
      data: [text, "The password or its hash."],
      format: [oneOf("plaintext", "hash"), "Whether `data` is plain text or a hash."],
    },
  },
  printfile: {
    doc: "Lines of a file that a report prints.",
    attributes: {
      file_to_print: [path, "The file."],
      number_of_lines: [integer, "Number of lines to print; if negative, from the end of the file."],
    },
  },
  process_count: {
    doc: "The expected number of matching processes.",
    attributes: {
      in_range_define: [texts, "Classes to define when the count is in range."],
      match_range: [between(), "Minimum and maximum count."],
      out_of_range_define: [texts, "Classes to define when the count is out of range."],
    },
  },
  process_select: {
    doc: "Criteria that select processes.",
    attributes: {
      command: [text, "Regular expression for the whole command line."],
      pgid: [between(), "Range of process group IDs."],
      pid: [between(), "Range of process IDs."],
      ppid: [between(), "Range of parent process IDs."],
      priority: [between(-20, 20), "Nice value."],
      process_owner: [texts, "Regular expressions for the owner's user name."],
      process_result: [
        like(new RegExp(`^(?:${processParts}|[!*|&.()])*$`), "a logical expression of this body's attribute names"),
        "Logical expression that combines the criteria, such as `pid.!status`.",
      ],
      rsize: [between(), "Resident memory in KiB."],
      status: [text, "Regular expression for the process state."],
      stime_range: [between(0, 2_147_483_647), "Range of start times."],
      threads: [between(), "Number of threads."],
      ttime_range: [between(), "Range of CPU time used."],
      tty: [text, "Regular expression for the terminal."],
      vsize: [between(), "Virtual memory in KiB."],
    },
  },
  report_data_select: {
    doc: "Which reports a hub collects.",
    attributes: {
      metatags_exclude: [texts, "Tag patterns of variables and classes to exclude."],
      metatags_include: [texts, "Tag patterns of variables and classes to include."],
      monitoring_exclude: [texts, "Patterns of measurements to exclude."],
      monitoring_include: [texts, "Patterns of measurements to include."],
      promise_handle_exclude: [texts, "Patterns of promise handles to exclude."],
      promise_handle_include: [texts, "Patterns of promise handles to include."],
    },
  },
  service_method: {
    doc: "How a service is managed.",
    attributes: {
      service_args: [text, "Arguments for the service."],
      service_autostart_policy: [oneOf("none", "boot_time", "on_demand"), "When the service starts automatically."],
      service_bundle: [bundle, "Bundle that manages the service. Default: standard_services."],
      service_dependence_chain: [
        oneOf("ignore", "start_parent_services", "stop_child_services", "all_related"),
        "Whether related services are started or stopped with it.",
      ],
      service_type: [oneOf("windows", "generic"), "The kind of service."],
    },
  },
  volume: {
    doc: "Checks on a file system's space and contents.",
    attributes: {
      check_foreign: [yesNo, "Whether remote file systems are checked too."],
      freespace: [like(/^\d+[MBkKgGmb%]$/, "a size such as 10G or a percentage such as 5%"), "Minimum free space."],
      scan_arrivals: [yesNo, "Whether statistics of file change times are collected."],
      sensible_count: [int(), "Minimum number of files expected on the mounted file system."],
      sensible_size: [int(), "Minimum number of bytes expected on the mounted file system."],
    },
  },
} as const satisfies Readonly<Record<string, TypeRow>>;
