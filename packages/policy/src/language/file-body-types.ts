/** Body types of `files` promises and of edits. */
import {
  between,
  filled,
  int,
  like,
  listOf,
  mode,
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

/** Six ways to compare a line with a list of texts, for lines that go and for lines that come. */
function selections(verb: "delete" | "insert", line: string) {
  return {
    [`${verb}_if_contains_from_list`]: [texts, `${line} where it holds one of these.`],
    [`${verb}_if_match_from_list`]: [texts, `${line} where it fits one of these patterns.`],
    [`${verb}_if_not_contains_from_list`]: [texts, `${line} where it holds none of these.`],
    [`${verb}_if_not_match_from_list`]: [texts, `${line} where it fits none of these patterns.`],
    [`${verb}_if_not_startwith_from_list`]: [texts, `${line} where it begins with none of these.`],
    [`${verb}_if_startwith_from_list`]: [texts, `${line} where it begins with one of these.`],
  } as const;
}

/** Body types by name. */
export const fileBodyRows = {
  acl: {
    doc: "An access control list.",
    attributes: {
      aces: [accessEntries, "Entries, as `user:name:rwx`."],
      acl_default: [oneOf("nochange", "access", "specify", "clear"), "What new files in a directory get."],
      acl_directory_inherit: [oneOf("nochange", "parent", "specify", "clear"), "The old name of acl_default."],
      acl_inherit: [
        oneOf("true", "false", "yes", "no", "on", "off", "nochange"),
        "Whether entries of the directory above hold here.",
      ],
      acl_method: [oneOf("append", "overwrite"), "Whether other entries stay."],
      acl_type: [oneOf("generic", "posix", "ntfs"), "The kind of list."],
      specify_default_aces: [accessEntries, "Entries for new files in a directory."],
      specify_inherit_aces: [accessEntries, "The old name of specify_default_aces."],
    },
  },
  changes: {
    doc: "Watching a file for changes.",
    attributes: {
      hash: [oneOf("md5", "sha1", "sha224", "sha256", "sha384", "sha512", "best"), "The digest that tells of them."],
      report_changes: [oneOf("all", "stats", "content", "none"), "Which changes are told."],
      report_diffs: [yesNo, "Whether the changed lines are told."],
      update_hashes: [yesNo, "Whether a change is told once only."],
    },
  },
  copy_from: {
    doc: "Where a file is copied from.",
    attributes: {
      check_root: [yesNo, "Whether the directory itself gets its source's permissions."],
      collapse_destination_dir: [yesNo, "Whether files of subdirectories all go into one directory."],
      compare: [
        oneOf("atime", "mtime", "ctime", "digest", "hash", "exists", "binary"),
        "How it is seen that a copy is out of date.",
      ],
      copy_backup: [oneOf("true", "false", "timestamp"), "Whether the old file is kept."],
      copy_size: [sizes, "Only files of such a size."],
      copylink_patterns: [texts, "Patterns of links that are copied as the files they point to."],
      encrypt: [yesNo, "Whether the connection is encrypted."],
      findertype: [oneOf("MacOSX"), "The Finder's kind of file."],
      force_ipv4: [yesNo, "Whether only IPv4 is used."],
      force_update: [yesNo, "Whether the file is copied each time."],
      link_type: [linkKind, "What links are copied as."],
      linkcopy_patterns: [texts, "Patterns of files that become links."],
      missing_ok: [yesNo, "Whether a missing source is no failure."],
      portnumber: [text, "The server's port."],
      preserve: [yesNo, "Whether the copy gets its source's permissions."],
      protocol_version: [oneOf("1", "classic", "2", "tls", "3", "cookie", "latest"), "The protocol of the connection."],
      purge: [yesNo, "Whether files go that the source lacks."],
      servers: [
        listOf(like(/^[\w.:\-[\]$(){}@]+$/, "a host name or an address")),
        "Servers, the first that answers is taken.",
      ],
      source: [filled, "The file or directory that is copied."],
      stealth: [yesNo, "Whether the source keeps its times of access."],
      timeout: [int(1, 3600), "Seconds to wait for the server."],
      trustkey: [yesNo, "Whether a server's unknown key is taken."],
      type_check: [yesNo, "Whether a file may only take the place of a file."],
      verify: [yesNo, "Whether the copy is compared afterwards."],
    },
  },
  delete: {
    doc: "Deleting files.",
    attributes: {
      dirlinks: [oneOf("delete", "tidy", "keep"), "What happens to links that point to directories."],
      rmdirs: [yesNo, "Whether empty directories go too."],
    },
  },
  delete_select: { doc: "Which lines go.", attributes: selections("delete", "A line goes") },
  depth_search: {
    doc: "How far below a directory a promise goes.",
    attributes: {
      depth: [int(), "How many directories deep, or `inf`."],
      exclude_dirs: [texts, "Patterns of directories that are left out."],
      include_basedir: [yesNo, "Whether the directory itself is meant too."],
      include_dirs: [texts, "Patterns of the only directories that are entered."],
      rmdeadlinks: [yesNo, "Whether links go that point nowhere."],
      traverse_links: [yesNo, "Whether links to directories are followed."],
      xdev: [yesNo, "Whether other file systems are left out."],
    },
  },
  edit_defaults: {
    doc: "Backups and limits of edits.",
    attributes: {
      edit_backup: [oneOf("true", "false", "timestamp", "rotate"), "Whether and how the old file is kept."],
      empty_file_before_editing: [yesNo, "Whether editing begins with an empty file."],
      inherit: [yesNo, "Whether the edit bundle sees the classes of this one."],
      max_file_size: [int(), "Larger files are not edited."],
      recognize_join: [yesNo, "Whether a backslash joins a line with the next."],
      rotate: [int(0, 99), "How many old files are kept."],
    },
  },
  edit_field: {
    doc: "A field of a line, and what is done to it.",
    attributes: {
      allow_blank_fields: [yesNo, "Whether empty fields stay."],
      extend_fields: [yesNo, "Whether missing fields are added."],
      field_operation: [oneOf("prepend", "append", "alphanum", "delete", "set"), "What is done with the value."],
      field_separator: [text, "The pattern between two fields."],
      field_value: [text, "The value."],
      select_field: [int(0, 99_999_999), "The number of the field."],
      start_fields_from_zero: [yesNo, "Whether the first field has the number 0."],
      value_separator: [like(/^.$/, "one character"), "The character between values within a field."],
    },
  },
  file_select: {
    doc: "Which files are meant.",
    attributes: {
      atime: [seconds, "When they were last read."],
      ctime: [seconds, "When they were last changed in any way."],
      exec_program: [path, "A program that ends with 0 for them."],
      exec_regex: [text, "A pattern that the program's output fits."],
      file_result: [
        like(new RegExp(`^(?:${fileParts}|[!*|&.()])*$`), "names of file properties with operators between them"),
        "Which of the other attributes must fit, as `mtime.!leaf_name`.",
      ],
      file_types: [
        someOf("plain", "reg", "symlink", "dir", "socket", "fifo", "door", "char", "block"),
        "Kinds of files.",
      ],
      issymlinkto: [texts, "Patterns of what a link points to."],
      leaf_name: [texts, "Patterns of the name without its directory."],
      mtime: [seconds, "When their content last changed."],
      path_name: [listOf(path), "Patterns of the whole path."],
      search_bsdflags: [flags, "Flags of BSD's file systems."],
      search_groups: [texts, "Patterns of the group."],
      search_mode: [listOf(mode), "Permissions."],
      search_owners: [texts, "Patterns of the owner."],
      search_size: [sizes, "Size in bytes."],
    },
  },
  insert_select: { doc: "Which lines are inserted.", attributes: selections("insert", "A line is inserted") },
  link_from: {
    doc: "A link.",
    attributes: {
      copy_patterns: [texts, "Patterns of files that are copied instead."],
      link_children: [yesNo, "Whether each file of a directory is linked."],
      link_type: [linkKind, "The kind of link."],
      source: [filled, "What the link points to."],
      when_linking_children: [oneOf("override_file", "if_no_such_file"), "Whether files in the way are replaced."],
      when_no_source: [oneOf("force", "delete", "nop"), "What happens where the link would point nowhere."],
    },
  },
  location: {
    doc: "Where lines are inserted.",
    attributes: {
      before_after: [oneOf("before", "after"), "On which side of the line."],
      first_last: [oneOf("first", "last"), "Which line, where several fit."],
      select_line_matching: [text, "The pattern of the line."],
    },
  },
  perms: {
    doc: "Owner, group and mode of a file.",
    attributes: {
      bsdflags: [flags, "Flags of BSD's file systems."],
      groups: [owners, "Groups that are fine; the first one is set where none is."],
      mode: [mode, "The mode, as `640` or `u=rw,g=r`."],
      owners: [owners, "Owners that are fine; the first one is set where none is."],
      rxdirs: [yesNo, "Whether directories that may be read may be entered too."],
    },
  },
  rename: {
    doc: "Another name for a file.",
    attributes: {
      disable: [yesNo, "Whether the file is put out of use."],
      disable_mode: [mode, "The mode that it gets then."],
      disable_suffix: [text, "What its name ends with then."],
      newname: [text, "The new name."],
      rotate: [int(0, 99), "How many old files are kept, each with a number."],
    },
  },
  replace_with: {
    doc: "What takes the place of a pattern.",
    attributes: {
      occurrences: [oneOf("all", "first"), "Whether all of a line's matches are replaced."],
      replace_value: [text, "The new text; `$(match.1)` is a group."],
    },
  },
  select_region: {
    doc: "The part of a file that is edited.",
    attributes: {
      include_end_delimiter: [yesNo, "Whether the last line is part of it."],
      include_start_delimiter: [yesNo, "Whether the first line is part of it."],
      select_end: [text, "The pattern of the last line."],
      select_end_match_eof: [yesNo, "Whether it may end with the file."],
      select_start: [text, "The pattern of the first line."],
    },
  },
} as const satisfies Readonly<Record<string, TypeRow>>;
