import type { CloudLogin } from "@berth/model";
import { isPublicKey } from "@berth/policy";
import { decodeSecret } from "@berth/runtime/process/decoded-text";
import { readBytes } from "@berth/runtime/state/read-file";
import { runTool } from "@berth/storage";
import { reading, usage } from "./option-errors.ts";

export interface LoginOptions {
  readonly image?: string;
  readonly user: string;
  readonly sshKey?: string;
  readonly passwordFile?: string;
  readonly userData?: string;
}

/** EC2's limit, for which most user data is written. The data travels in the policy and in every state record. */
const userDataMax = 16 * 1024;

/** @throws CliError USAGE */
export async function readLogin({ image, user, sshKey, passwordFile, userData }: LoginOptions): Promise<CloudLogin> {
  const isGiven = (sshKey ?? passwordFile ?? userData) !== undefined;
  if (image === undefined && isGiven)
    throw usage("--ssh-key, --password-file and --user-data need --image", "An installer asks for the login itself.");
  if (image !== undefined && !isGiven)
    throw usage("nobody could log in to the guest", "Give --ssh-key, --password-file or --user-data.");
  return {
    user,
    keys: sshKey === undefined ? [] : publicKeys(sshKey),
    hotplug: true,
    ...(passwordFile !== undefined && { password: await passwordHash(passwordFile) }),
    ...(userData !== undefined && { userData: await readUserData(userData, (sshKey ?? passwordFile) !== undefined) }),
  };
}

async function passwordHash(path: string): Promise<string> {
  const password = reading("--password-file", path, () => decodeSecret(readBytes(path, "secret", { allowPipe: true })));
  if (!/^\P{Cc}+$/u.test(password) || Buffer.byteLength(password) > 255)
    throw usage(
      `--password-file ${path} must contain one line of at most 255 bytes`,
      "Write only the password into it.",
    );
  return (await runTool(["openssl", "passwd", "-6", "-stdin"], { input: `${password}\n`, package: "openssl" })).trim();
}

/** cloud-init ignores data that it cannot read, and nobody could log in to find out. */
async function readUserData(path: string, hasLogin: boolean): Promise<string> {
  const bytes = reading("--user-data", path, () => readBytes(path, "policy", { allowPipe: true }));
  const [subject, text] = [`--user-data ${path}`, bytes.toString()];
  if (bytes.length > userDataMax)
    throw usage(`${subject} is larger than 16 KiB`, "Compress it with gzip, or let it download the rest.");
  const isCompressed = bytes[0] === 0x1f && bytes[1] === 0x8b;
  if (
    !isCompressed &&
    !/^\s*(?:#cloud-|#!|#include|#part-handler|## template:|content-type:|mime-version:)/i.test(text)
  )
    throw usage(`${subject} is in none of cloud-init's formats`, "Begin it with the line #cloud-config or #!/bin/sh.");
  if (/^\s*#cloud-config\s/.test(text)) {
    const document = (await import("yaml")).parseDocument(text, { version: "1.1", uniqueKeys: false });
    const [error] = document.errors;
    if (error !== undefined)
      throw usage(
        `${subject}: line ${error.linePos?.[0].line} is not valid YAML`,
        "Correct it; `cloud-init schema -c FILE` says more.",
      );
    if (hasLogin && document.has("users"))
      throw usage(
        `${subject} lists users, which would replace the login from the other options`,
        "Put the key or password into that list instead.",
      );
  }
  return bytes.toString("base64");
}

/** Reads SSH public keys from a file. Error messages never quote the file, because it may contain a secret. */
function publicKeys(path: string): readonly string[] {
  const text = reading("--ssh-key", path, () => decodeSecret(readBytes(path, "secret", { allowPipe: true })));
  if (/PRIVATE KEY-----|^PuTTY-User-Key-File/m.test(text))
    throw usage(
      `--ssh-key ${path} is a private key, which must not go into policy`,
      `Give the public key, usually ${path}.pub.`,
    );
  if (text.includes("BEGIN SSH2 PUBLIC KEY"))
    throw usage(
      `--ssh-key ${path} is in the format of RFC 4716, which sshd does not read`,
      `Convert it with \`ssh-keygen -i -f ${path}\`.`,
    );
  const lines = text.split("\n").map((line) => line.trim().replaceAll(/\s+/g, " "));
  const keys = lines.filter((line) => line !== "" && !line.startsWith("#"));
  const wrong = keys.find((key) => !isPublicKey(key) || !isCompleteKey(key));
  if (keys.length > 0 && wrong === undefined) return [...new Set(keys)];
  const what =
    wrong === undefined
      ? "contains no key"
      : `line ${lines.indexOf(wrong) + 1} is not an SSH public key, or only a part of one`;
  throw usage(`--ssh-key ${path}: ${what}`, "Give a file such as ~/.ssh/id_ed25519.pub.");
}

/** The number of fields after the type, from RFC 4253, RFC 5656, RFC 8709 and OpenSSH's PROTOCOL.u2f. */
const keyFields: readonly (readonly [RegExp, number])[] = [
  [/^ssh-ed25519$/, 1],
  [/^(?:ssh-rsa|ecdsa-sha2-nistp\d+|sk-ssh-ed25519@openssh\.com)$/, 2],
  [/^sk-ecdsa-sha2-nistp256@openssh\.com$/, 3],
  [/^ssh-dss$/, 4],
];

function isCompleteKey(line: string): boolean {
  const [type = "", encoded = ""] = line.split(" ");
  const [blob, fields] = [Buffer.from(encoded, "base64"), [] as Buffer[]];
  let at = 0;
  while (at + 4 <= blob.length) {
    const end = at + 4 + blob.readUInt32BE(at);
    fields.push(blob.subarray(at + 4, end));
    at = end;
  }
  const count = keyFields.find(([pattern]) => pattern.test(type))?.[1] ?? fields.length - 1;
  return encoded.length % 4 === 0 && at === blob.length && String(fields[0]) === type && fields.length === count + 1;
}
