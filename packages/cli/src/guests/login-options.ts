import { gzipSync } from "node:zlib";
import { inspectUserData, UserDataError, unpacked } from "@berth/agent/converge/user-data";
import type { CloudLogin } from "@berth/model";
import { isIntactKey } from "@berth/policy";
import { decodeText, withPlainLineEnds } from "@berth/runtime/process/decoded-text";
import { readBytes } from "@berth/runtime/state/read-file";
import { runTool } from "@berth/storage";
import type { Session } from "../core/session.ts";
import { reading, usage } from "./option-errors.ts";

export interface LoginOptions {
  readonly image?: string;
  readonly user: string;
  readonly sshKey?: readonly string[];
  readonly passwordFile?: string;
  readonly userData?: string;
}

/** @throws CliError USAGE */
export async function readLogin(
  { image, user, sshKey, passwordFile, userData }: LoginOptions,
  session: Session,
): Promise<CloudLogin> {
  const isGiven = (sshKey ?? passwordFile ?? userData) !== undefined;
  if (image === undefined && isGiven)
    throw usage("--ssh-key, --password-file and --user-data need --image", "An installer asks for the login itself.");
  if (image !== undefined && !isGiven)
    throw usage("nobody could log in to the guest", "Give --ssh-key, --password-file or --user-data.");
  return {
    user,
    keys: [...new Set(sshKey?.flatMap(publicKeys))],
    hotplug: true,
    ...(passwordFile !== undefined && { password: await passwordHash(passwordFile) }),
    ...(userData !== undefined && {
      userData: readUserData(userData, (sshKey ?? passwordFile) !== undefined, session),
    }),
  };
}

function readFile(option: string, path: string): Buffer {
  return reading(option, path, () => readBytes(path, "secret", { allowPipe: true }));
}

/** Decodes the file that an option names. In a file with Unix line ends, a lone carriage return is content. */
function readText(option: string, path: string, bytes = readFile(option, path)): string {
  const decoded = decodeText(bytes);
  if (!decoded.ok) throw usage(`${option} ${path} cannot be read: ${decoded.error}`, "Name a text file.");
  return /^[^\n]*\r/.test(decoded.text) ? withPlainLineEnds(decoded.text) : decoded.text.replaceAll("\r\n", "\n");
}

async function passwordHash(path: string): Promise<string> {
  const password = readText("--password-file", path).replace(/\n+$/, "");
  if (!/^\P{Cc}+$/u.test(password) || Buffer.byteLength(password) > 255)
    throw usage(
      `--password-file ${path} must contain one line of at most 255 bytes`,
      "Write only the password into it.",
    );
  return (await runTool(["openssl", "passwd", "-6", "-stdin"], { input: `${password}\n`, package: "openssl" })).trim();
}

/** Returns the data in base64, converted to UTF-8 without a byte order mark, which is all that cloud-init reads. */
function readUserData(path: string, hasLogin: boolean, session: Session): string {
  try {
    const file = readFile("--user-data", path);
    const content = unpacked(file);
    const converted = Buffer.from(readText("--user-data", path, content));
    const data = converted.equals(content) ? file : content === file ? converted : gzipSync(converted);
    if (inspectUserData(data, hasLogin).hasIncludes && hasLogin)
      session.note(
        `warning: --user-data ${path} includes other files. If one lists users, it replaces the login.`,
        "yellow",
      );
    return data.toString("base64");
  } catch (error) {
    throw error instanceof UserDataError ? usage(`--user-data ${path} ${error.message}`, error.remedy) : error;
  }
}

/** Reads SSH public keys from a file. Error messages never quote the file, because it may contain a secret. */
function publicKeys(path: string): readonly string[] {
  const text = readText("--ssh-key", path);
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
  const wrong = keys.find((key) => !isIntactKey(key));
  if (keys.length > 0 && wrong === undefined) return keys;
  const what =
    wrong === undefined
      ? "contains no key"
      : `line ${lines.indexOf(wrong) + 1} is not an SSH public key, or only a part of one`;
  throw usage(`--ssh-key ${path}: ${what}`, "Give a file such as ~/.ssh/id_ed25519.pub.");
}
