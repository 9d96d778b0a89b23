import { readBytes } from "@berth/runtime/state/read-file";
import { decodeSecret } from "@berth/runtime/state/stored-text";
import { reading, usage } from "../guests/option-errors.ts";

export interface CephCredentials {
  /** Without the prefix `client.`. */
  readonly user: string;
  readonly key: string;
  /** The user that the file names for this key, if any. */
  readonly keyOwner: string | undefined;
}

const defaultUser = "libvirt";

/**
 * Reads a bare key, a keyring, or the output of `ceph auth get` or `ceph auth ls` in any format.
 *
 * @param typedUser selects among several keys, and overrides the name beside a single one
 * @throws CliError USAGE
 */
export function readCephCredentials(file: string, typedUser: string | undefined): CephCredentials {
  const wanted = typedUser?.replace(/^client\./, "");
  const entries = entriesIn(
    decodeSecret(reading("--key-file", file, () => readBytes(file, "secret", { allowPipe: true }))),
  );
  const [entry, other] = entries.length > 1 ? entries.filter(({ user }) => user === (wanted ?? defaultUser)) : entries;
  if (entry !== undefined && other === undefined)
    return { user: wanted ?? entry.user ?? defaultUser, key: entry.key, keyOwner: entry.user };
  const users = [...new Set(entries.flatMap(({ user }) => user ?? []))];
  if (entry === undefined && users.length > 1)
    throw usage(
      `--key-file: ${file} has keys of ${users.join(", ")}, but none of ${wanted ?? defaultUser}`,
      "Choose one of these with --user.",
    );
  throw usage(
    `--key-file: ${file} does not contain exactly one Ceph key`,
    "Write it with `ceph auth get-key client.NAME`.",
  );
}

function entriesIn(text: string): { user: string | undefined; key: string }[] {
  const content = text.replace(/^[ \t]*[#;].*/gm, "");
  // A key belongs to the last entity before it: a section, a line of its own, or the field `entity`.
  const entity = String.raw`(?:^[ \t]*\[?[ \t]*|entity\W{1,8})(client|mon|osd|mds|mgr)\.([\w.+-]*)`;
  const entries = [];
  let user: string | undefined;
  for (const [match, type, name] of content.matchAll(new RegExp(String.raw`${entity}|\bA[\w+/]{37,}=*`, "gm"))) {
    if (type === undefined) entries.push({ user, key: match });
    else user = type === "client" ? name : undefined;
  }
  return entries;
}
