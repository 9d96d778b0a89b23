import {
  between,
  int,
  like,
  listOf,
  mode,
  nonEmpty,
  oneOf,
  path,
  someOf,
  type TypeRow,
  text,
  texts,
  yesNo,
} from "./attribute-type.ts";

const accessEntries = listOf(
  like(
    /^(?:(?:user|group):[^:]+:[-=+,rwx()dtTabBpcoD]*(?::(?:allow|deny))?|(?:all|mask):[-=+,rwx()]*(?::(?:allow|deny))?)$/,
    "an entry such as user:name:rwx",
  ),
);
const flags = listOf(like(/^[-+]*[a-z()|]+$/, "a flag such as +uappnd"));
const owners = listOf(like(/^[\w$.-]+$/, "a name or number"));
const seconds = between(0, 2_147_483_647);
const sizes = between(0, Number.POSITIVE_INFINITY);
const linkKind = oneOf("symlink", "hardlink", "relative", "absolute");
const fileParts =
  "leaf_name|path_name|file_types|mode|size|owner|group|atime|ctime|mtime|issymlinkto|exec_regex|exec_program|bsdflags";

function selections(verb: "delete" | "insert", line: string) {
  return {
    [`${verb}_if_contains_from_list`]: [texts, `${line} if it contains one of these strings.`],
    [`${verb}_if_match_from_list`]: [texts, `${line} if it matches one of these patterns.`],
    [`${verb}_if_not_contains_from_list`]: [texts, `${line} if it contains none of these strings.`],
    [`${verb}_if_not_match_from_list`]: [texts, `${line} if it matches none of these patterns.`],
    [`${verb}_if_not_startwith_from_list`]: [texts, `${line} if it starts with none of these strings.`],
    [`${verb}_if_startwith_from_list`]: [texts, `${line} if it starts with one of these strings.`],
  } as const;
}

export const fileBodyRows = {
  acl: {
    doc: "An access control list.",
    attributes: {
      aces: [accessEntries, "Entries, as `user:name:rwx`."],
      acl_default: [oneOf("nochange", "access", "specify", "clear"), "How the directory's default ACL is set."],
      acl_directory_inherit: [oneOf("nochange", "parent", "specify", "clear"), "The old name of acl_default."],
      acl_inherit: [
        oneOf("true", "false", "yes", "no", "on", "off", "nochange"),
        "Whether entries are inherited from the parent directory.",
      ],
      acl_method: [oneOf("append", "overwrite"), "Whether the entries are added to the ACL or replace it."],
      acl_type: [oneOf("generic", "posix", "ntfs"), "The type of ACL."],
      specify_default_aces: [accessEntries, "Entries for new files in a directory."],
      specify_inherit_aces: [accessEntries, "The old name of specify_default_aces."],
    },
  },
  changes: {
    doc: "Change detection for files.",
    attributes: {
      hash: [
        oneOf("md5", "sha1", "sha224", "sha256", "sha384", "sha512", "best"),
        "Hash algorithm used to detect changes.",
      ],
      report_changes: [oneOf("all", "stats", "content", "none"), "Which kinds of change are reported."],
      report_diffs: [yesNo, "Whether reports include a diff."],
      update_hashes: [yesNo, "Whether the stored hash is updated after a change."],
    },
  },
  copy_from: {
    doc: "Where a file is copied from.",
    attributes: {
      check_root: [yesNo, "Whether the directory itself gets its source's permissions."],
      collapse_destination_dir: [yesNo, "Whether subdirectories are flattened into the destination."],
      compare: [
        oneOf("atime", "mtime", "ctime", "digest", "hash", "exists", "binary"),
        "How to decide that the copy is out of date.",
      ],
      copy_backup: [oneOf("true", "false", "timestamp"), "Whether the replaced file is backed up."],
      copy_size: [sizes, "Range of file sizes to copy."],
      copylink_patterns: [texts, "Patterns of links that are copied as the files they point to."],
      encrypt: [yesNo, "Whether the connection is encrypted."],
      findertype: [oneOf("MacOSX"), "File type for the macOS Finder."],
      force_ipv4: [yesNo, "Whether only IPv4 is used."],
      force_update: [yesNo, "Whether the file is copied each time."],
      link_type: [linkKind, "Type of link to create for files that are linked instead of copied."],
      linkcopy_patterns: [texts, "Patterns of files that become links."],
      missing_ok: [yesNo, "Whether a missing source counts as kept."],
      portnumber: [text, "The server's port."],
      preserve: [yesNo, "Whether the copy gets its source's permissions."],
      protocol_version: [oneOf("1", "classic", "2", "tls", "3", "cookie", "latest"), "Network protocol version."],
      purge: [yesNo, "Whether files that are absent from the source are deleted."],
      servers: [listOf(like(/^[\w.:\-[\]$(){}@]+$/, "a host name or an address")), "Servers to try, in order."],
      source: [nonEmpty, "The file or directory that is copied."],
      stealth: [yesNo, "Whether the source's access times are preserved."],
      timeout: [int(1, 3600), "Seconds to wait for the server."],
      trustkey: [yesNo, "Whether an unknown server key is trusted."],
      type_check: [yesNo, "Whether source and destination must have the same file type."],
      verify: [yesNo, "Whether the copy is verified against its source."],
    },
  },
  delete: {
    doc: "How files are deleted.",
    attributes: {
      dirlinks: [oneOf("delete", "tidy", "keep"), "What happens to links that point to directories."],
      rmdirs: [yesNo, "Whether empty directories are deleted too."],
    },
  },
  delete_select: {
    doc: "Criteria that select lines to delete.",
    attributes: selections("delete", "A line is deleted"),
  },
  depth_search: {
    doc: "Recursion into a directory.",
    attributes: {
      depth: [int(), "Maximum depth, or `inf`."],
      exclude_dirs: [texts, "Patterns of directories to skip."],
      include_basedir: [yesNo, "Whether the promise also applies to the top directory."],
      include_dirs: [texts, "Restricts recursion to directories that match these patterns."],
      rmdeadlinks: [yesNo, "Whether dangling links are removed."],
      traverse_links: [yesNo, "Whether links to directories are followed."],
      xdev: [yesNo, "Whether directories on other file systems are skipped."],
    },
  },
  edit_defaults: {
    doc: "Backup and size settings for file edits.",
    attributes: {
      edit_backup: [oneOf("true", "false", "timestamp", "rotate"), "Whether and how the original file is backed up."],
      empty_file_before_editing: [yesNo, "Whether editing begins with an empty file."],
      inherit: [yesNo, "Whether the edit bundle inherits the caller's classes."],
      max_file_size: [int(), "Size limit for editing a file."],
      recognize_join: [yesNo, "Whether a backslash joins a line with the next."],
      rotate: [int(0, 99), "Number of backups to keep."],
    },
  },
  edit_field: {
    doc: "An edit of one field in a line.",
    attributes: {
      allow_blank_fields: [yesNo, "Whether empty fields are allowed."],
      extend_fields: [yesNo, "Whether missing fields are added."],
      field_operation: [
        oneOf("prepend", "append", "alphanum", "delete", "set"),
        "The operation to apply to the field.",
      ],
      field_separator: [text, "Regular expression that separates fields."],
      field_value: [text, "The value."],
      select_field: [int(0, 99_999_999), "The number of the field."],
      start_fields_from_zero: [yesNo, "Whether fields are numbered from 0."],
      value_separator: [like(/^.$/, "one character"), "The character between values within a field."],
    },
  },
  file_select: {
    doc: "Criteria that select files.",
    attributes: {
      atime: [seconds, "Range of access times."],
      ctime: [seconds, "Range of status change times."],
      exec_program: [path, "Command that selects a file by exiting with 0."],
      exec_regex: [text, "Regular expression that the command's output must match."],
      file_result: [
        like(new RegExp(`^(?:${fileParts}|[!*|&.()])*$`), "a logical expression of file properties"),
        "Logical expression that combines the criteria, such as `mtime.!leaf_name`.",
      ],
      file_types: [someOf("plain", "reg", "symlink", "dir", "socket", "fifo", "door", "char", "block"), "File types."],
      issymlinkto: [texts, "Regular expressions for the link target."],
      leaf_name: [texts, "Regular expressions for the base name."],
      mtime: [seconds, "Range of modification times."],
      path_name: [listOf(path), "Regular expressions for the full path."],
      search_bsdflags: [flags, "BSD file flags."],
      search_groups: [texts, "Regular expressions for the group."],
      search_mode: [listOf(mode), "Permissions."],
      search_owners: [texts, "Regular expressions for the owner."],
      search_size: [sizes, "Size in bytes."],
    },
  },
  insert_select: { doc: "Which lines are inserted.", attributes: selections("insert", "A line is inserted") },
  link_from: {
    doc: "How a link is created.",
    attributes: {
      copy_patterns: [texts, "Patterns of files that are copied instead."],
      link_children: [yesNo, "Whether each file of a directory is linked."],
      link_type: [linkKind, "The kind of link."],
      source: [nonEmpty, "What the link points to."],
      when_linking_children: [
        oneOf("override_file", "if_no_such_file"),
        "Whether existing files are replaced by links.",
      ],
      when_no_source: [oneOf("force", "delete", "nop"), "What to do if the link target does not exist."],
    },
  },
  location: {
    doc: "Where lines are inserted.",
    attributes: {
      before_after: [oneOf("before", "after"), "Whether to insert before or after the anchor line."],
      first_last: [oneOf("first", "last"), "Whether the first or the last matching line is the anchor."],
      select_line_matching: [text, "Regular expression for the anchor line."],
    },
  },
  perms: {
    doc: "Owner, group and mode of a file.",
    attributes: {
      bsdflags: [flags, "BSD file flags."],
      groups: [owners, "Acceptable groups; if the file has none of them, the first is set."],
      mode: [mode, "The mode, as `640` or `u=rw,g=r`."],
      owners: [owners, "Acceptable owners; if the file has none of them, the first is set."],
      rxdirs: [yesNo, "Whether read permission on a directory implies execute permission."],
    },
  },
  rename: {
    doc: "How a file is renamed, disabled or rotated.",
    attributes: {
      disable: [yesNo, "Whether the file is disabled by renaming it and changing its mode."],
      disable_mode: [mode, "Mode of the disabled file."],
      disable_suffix: [text, "Suffix of the disabled file."],
      newname: [text, "The new name."],
      rotate: [int(0, 99), "Number of rotated files to keep."],
    },
  },
  replace_with: {
    doc: "The replacement for a pattern.",
    attributes: {
      occurrences: [oneOf("all", "first"), "Whether all of a line's matches are replaced."],
      replace_value: [text, "The replacement string; `$(match.1)` is the first capture group."],
    },
  },
  select_region: {
    doc: "The part of a file that is edited.",
    attributes: {
      include_end_delimiter: [yesNo, "Whether the region includes its end delimiter."],
      include_start_delimiter: [yesNo, "Whether the region includes its start delimiter."],
      select_end: [text, "Regular expression for the line that ends the region."],
      select_end_match_eof: [yesNo, "Whether the end of the file also ends the region."],
      select_start: [text, "Regular expression for the line that starts the region."],
    },
  },
} as const satisfies Readonly<Record<string, TypeRow>>;
