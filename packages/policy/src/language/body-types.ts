/** Body types that promises of several kinds use, those of guests among them. */
import { guestRows } from "../guest-environments/guest-rows.ts";
import {
  type AttributeRows,
  anything,
  between,
  body,
  bundle,
  codes,
  filled,
  int,
  integer,
  like,
  listOf,
  name,
  oneOf,
  path,
  type TypeRow,
  text,
  texts,
  yesNo,
} from "./attribute-type.ts";
import { fileBodyRows } from "./file-body-types.ts";

/** Attributes of every body that is no control body. */
export const bodyCommonAttributes: AttributeRows = {
  inherit_from: [body, "Another body of the same type, whose attributes hold where this one says nothing."],
  meta: [anything, "Tags for inventories and searches."],
};

const names = listOf(name);
const logFile = like(/^(?:stdout|udp_syslog|"?[a-zA-Z]:\\.*|\/.*)$/, "stdout, udp_syslog or an absolute path");
const logLevel = oneOf("inform", "verbose", "error", "log");
const processParts = "process_owner|pid|ppid|pgid|rsize|vsize|status|command|ttime|stime|tty|priority|threads";

/** Body types by name. */
export const bodyTypeRows = {
  ...fileBodyRows,
  action: {
    doc: "How a promise is carried out.",
    attributes: {
      ...guestRows("action"),
      audit: [yesNo, "Whether the promise is kept in a log of its own."],
      background: [yesNo, "Whether the agent goes on meanwhile."],
      log_failed: [logFile, "Where log_string goes when the promise could not be kept."],
      log_kept: [logFile, "Where log_string goes when nothing had to be done."],
      log_level: [logLevel, "How much is written to the log."],
      log_priority: [
        oneOf("emergency", "alert", "critical", "error", "warning", "notice", "info", "debug"),
        "The priority for syslog.",
      ],
      log_repaired: [logFile, "Where log_string goes when something was done."],
      log_string: [text, "The line that is written."],
      measurement_class: [text, "A name under which the time that the promise takes is measured."],
      report_level: [logLevel, "How much is printed."],
    },
  },
  classes: {
    doc: "Classes that the outcome of a promise sets or cancels.",
    attributes: {
      cancel_kept: [names, "Cancelled when nothing had to be done."],
      cancel_notkept: [names, "Cancelled when the promise could not be kept."],
      cancel_repaired: [names, "Cancelled when something was done."],
      failed_returncodes: [codes, "Exit codes of a command that mean failure."],
      kept_returncodes: [codes, "Exit codes of a command that mean that nothing had to be done."],
      persist_time: [int(), "Minutes for which the classes stay set in later runs."],
      promise_kept: [names, "Set when nothing had to be done."],
      promise_repaired: [names, "Set when something was done and worked."],
      repair_denied: [names, "Set when the agent was not allowed to do it."],
      repair_failed: [names, "Set when it did not work."],
      repair_timeout: [names, "Set when it took too long."],
      repaired_returncodes: [codes, "Exit codes of a command that mean that something was done."],
      scope: [oneOf("namespace", "bundle"), "Whether the classes count in the whole namespace or in this bundle only."],
      timer_policy: [oneOf("absolute", "reset"), "Whether persist_time starts anew each time."],
    },
  },
  contain: {
    doc: "The surroundings of a command.",
    attributes: {
      chdir: [path, "The directory that it runs in."],
      chroot: [path, "The directory that it sees as the root."],
      exec_group: [text, "The group that it runs as."],
      exec_owner: [text, "The user that it runs as."],
      exec_timeout: [int(1, 3600), "Seconds after which it is ended."],
      no_output: [yesNo, "Whether its output is thrown away."],
      preview: [yesNo, "Whether it runs in a dry run too."],
      umask: [text, "Mode bits that its new files lack."],
      useshell: [
        oneOf("noshell", "useshell", "powershell", "true", "false", "yes", "no", "on", "off"),
        "Whether a shell reads the command.",
      ],
    },
  },
  database_server: {
    doc: "The server of a database.",
    attributes: {
      db_server_connection_db: [text, "The database that is connected to first."],
      db_server_host: [text, "The host; empty for this one."],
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
    doc: "Where a measured value stands.",
    attributes: {
      extraction_regex: [text, "A pattern whose group is the value."],
      select_line_matching: [text, "The pattern of the line."],
      select_line_number: [int(), "The number of the line."],
      select_multiline_policy: [oneOf("average", "sum", "first", "last"), "What is made of several values."],
      track_growing_file: [yesNo, "Whether reading goes on where it ended."],
    },
  },
  mount: {
    doc: "Where a file system is mounted from.",
    attributes: {
      edit_fstab: [yesNo, "Whether it is written into fstab."],
      mount_options: [texts, "Options of mount."],
      mount_server: [text, "The server."],
      mount_source: [path, "The directory on the server."],
      mount_type: [oneOf("nfs", "nfs2", "nfs3", "nfs4", "panfs", "cifs"), "The protocol."],
      unmount: [yesNo, "Whether it is to be unmounted."],
    },
  },
  package_method: {
    doc: "Commands of a package manager, as CFEngine used them before package modules.",
    attributes: {
      package_add_command: [filled, "Adds packages."],
      package_arch_regex: [text, "Takes the architecture from the promiser."],
      package_changes: [oneOf("individual", "bulk"), "Whether one command takes all packages."],
      package_commands_useshell: [yesNo, "Whether a shell reads the commands."],
      package_default_arch_command: [path, "Prints the architecture of this host."],
      package_delete_command: [filled, "Deletes packages."],
      package_delete_convention: [text, "How a package is named to be deleted."],
      package_file_repositories: [texts, "Directories with package files."],
      package_installed_regex: [text, "Lines of the list that stand for installed packages."],
      package_list_arch_regex: [text, "Takes the architecture from a line of the list."],
      package_list_command: [filled, "Lists installed packages."],
      package_list_name_regex: [text, "Takes the name from a line of the list."],
      package_list_update_command: [text, "Fetches the list of available packages."],
      package_list_update_ifelapsed: [integer, "Minutes between two such fetches."],
      package_list_version_regex: [text, "Takes the version from a line of the list."],
      package_multiline_start: [text, "The first line of an entry of several lines."],
      package_name_convention: [text, "How a package is named to the commands."],
      package_name_regex: [text, "Takes the name from the promiser."],
      package_noverify_regex: [text, "Output that tells that a package is damaged."],
      package_noverify_returncode: [integer, "The exit code that tells that a package is damaged."],
      package_patch_arch_regex: [text, "Takes the architecture from a line of the patches."],
      package_patch_command: [filled, "Applies patches."],
      package_patch_installed_regex: [text, "Lines that stand for applied patches."],
      package_patch_list_command: [filled, "Lists patches."],
      package_patch_name_regex: [text, "Takes the name from a line of the patches."],
      package_patch_version_regex: [text, "Takes the version from a line of the patches."],
      package_update_command: [filled, "Updates packages."],
      package_verify_command: [filled, "Checks whether a package is whole."],
      package_version_equal_command: [filled, "Tells whether two versions are the same."],
      package_version_less_command: [filled, "Tells whether one version is older than another."],
      package_version_regex: [text, "Takes the version from the promiser."],
    },
  },
  package_module: {
    doc: "A module that knows a package manager.",
    attributes: {
      default_options: [texts, "Options that it gets each time."],
      interpreter: [text, "The program that runs it."],
      module_path: [text, "Where it is."],
      query_installed_ifelapsed: [integer, "Minutes for which the list of installed packages is good."],
      query_updates_ifelapsed: [integer, "Minutes for which the list of updates is good."],
    },
  },
  password: {
    doc: "The password of an account.",
    attributes: {
      data: [text, "The password or its hash."],
      format: [oneOf("plaintext", "hash"), "Which of the two it is."],
    },
  },
  printfile: {
    doc: "Lines of a file that a report prints.",
    attributes: {
      file_to_print: [path, "The file."],
      number_of_lines: [integer, "How many lines; from the end where it is below 0."],
    },
  },
  process_count: {
    doc: "How many processes there should be.",
    attributes: {
      in_range_define: [texts, "Classes that are set where the number fits."],
      match_range: [between(), "The lowest and the highest number."],
      out_of_range_define: [texts, "Classes that are set where it does not."],
    },
  },
  process_select: {
    doc: "Which processes are meant.",
    attributes: {
      command: [text, "A pattern of the whole command line."],
      pgid: [between(), "Process group."],
      pid: [between(), "Process number."],
      ppid: [between(), "Number of the parent."],
      priority: [between(-20, 20), "Nice value."],
      process_owner: [texts, "Patterns of the user's name."],
      process_result: [
        like(
          new RegExp(`^(?:${processParts}|[!*|&.()])*$`),
          "names of this body's attributes with operators between them",
        ),
        "Which of the other attributes must fit, as `pid.!status`.",
      ],
      rsize: [between(), "Resident memory in KiB."],
      status: [text, "A pattern of the state."],
      stime_range: [between(0, 2_147_483_647), "When the process started."],
      threads: [between(), "Number of threads."],
      ttime_range: [between(), "Processor time taken."],
      tty: [text, "A pattern of the terminal."],
      vsize: [between(), "Virtual memory in KiB."],
    },
  },
  report_data_select: {
    doc: "Which reports a hub collects.",
    attributes: {
      metatags_exclude: [texts, "Patterns of tags whose variables and classes stay."],
      metatags_include: [texts, "Patterns of tags whose variables and classes are given."],
      monitoring_exclude: [texts, "Patterns of measurements that stay."],
      monitoring_include: [texts, "Patterns of measurements that are given."],
      promise_handle_exclude: [texts, "Patterns of handles whose promises stay."],
      promise_handle_include: [texts, "Patterns of handles whose promises are given."],
    },
  },
  service_method: {
    doc: "What looks after a service.",
    attributes: {
      service_args: [text, "Arguments for the service."],
      service_autostart_policy: [oneOf("none", "boot_time", "on_demand"), "When it starts by itself."],
      service_bundle: [bundle, "The bundle that is run; standard_services where none is named."],
      service_dependence_chain: [
        oneOf("ignore", "start_parent_services", "stop_child_services", "all_related"),
        "What happens to services that depend on it.",
      ],
      service_type: [oneOf("windows", "generic"), "The kind of service."],
    },
  },
  volume: {
    doc: "The space of a file system.",
    attributes: {
      check_foreign: [yesNo, "Whether file systems of other hosts are looked at."],
      freespace: [like(/^\d+[MBkKgGmb%]$/, "a size such as 10G or a share such as 5%"), "What must be free."],
      scan_arrivals: [yesNo, "Whether the times of files are studied."],
      sensible_count: [int(), "Fewer files than this are a sign that it is not mounted."],
      sensible_size: [int(), "Fewer bytes than this are such a sign."],
    },
  },
} as const satisfies Readonly<Record<string, TypeRow>>;
