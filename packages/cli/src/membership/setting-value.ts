/** Reads the value of `berth config set`. No error repeats the value, because it may be a secret. */
import { splitList } from "@berth/model/typed-list";
import {
  isHttpUrl,
  shownUrl,
  splitUrls,
  splitWebhooks,
  webhookEntry,
  webhookFormats,
  webhooksMax,
} from "@berth/runtime/config/notify";
import { readBytes } from "@berth/runtime/state/read-file";
import { decodeSecret } from "@berth/runtime/state/stored-text";
import { reading, usage } from "../guests/option-errors.ts";

export interface SettingValue {
  readonly value: unknown;
  readonly secret?: string;
  /** How the value was read, without secrets. */
  readonly summary: string;
}

/** @throws CliError USAGE */
export function readSettingValue(key: string, words: readonly string[], file: string | undefined): SettingValue {
  const text = textOf(words, file);
  if (key === "notify.webhook" || key === "notify.heartbeat") return urlsOf(key, text, words);
  const items = splitList(text);
  if (key === "notify.mail") return { value: items, summary: items.join(", ") };
  if (items.length > 1) throw usage(`${key} takes one value, but was given ${items.length}`, "Choose one of them.");
  return { value: key.endsWith("_timeout") && /^\d+$/.test(text) ? Number(text) : text, summary: text };
}

function textOf(words: readonly string[], file: string | undefined): string {
  const typed = words.join(" ").trim();
  if ((words.length === 0) === (file === undefined))
    throw usage("either a value or --value-file is needed", "The value `-` reads it from standard input.");
  if (file === undefined && typed !== "-") return typed;
  const path = file === undefined || file === "-" ? "/dev/stdin" : file;
  const bytes = reading("--value-file", path, () => readBytes(path, "secret", { allowPipe: true }));
  return decodeSecret(bytes)
    .replace(/(?:^|\s)#.*|^[ \t]*(?:;|\/\/).*/gm, "")
    .trim();
}

function urlsOf(key: string, text: string, words: readonly string[]): SettingValue {
  const command = `berth config set --fleet ${key}`;
  if (/^(?:\w+=)?(?:[/~.@]|\{?\s*"?file"?\s*[:=])/.test(text))
    throw usage(
      `${key} takes the URL itself, because the other hosts cannot read a file of this host`,
      `To read the URL from a file, run \`${command} --value-file PATH\`.`,
    );
  const isHeartbeat = key === "notify.heartbeat";
  const entries = isHeartbeat ? splitUrls(text).map(webhookEntry) : splitWebhooks(text);
  if (isHeartbeat && (words.length > 1 || entries.length > 1 || entries[0]?.format !== undefined))
    throw usage(`${key} takes one URL, without a format`, "Write a comma or space that belongs to it as %2C or %20.");
  if (entries.length === 0)
    throw usage(`${key} needs a URL`, `To remove it, run \`berth config unset --fleet ${key}\`.`);
  if (entries.length > webhooksMax)
    throw usage(`${key} takes at most ${webhooksMax} URLs, but was given ${entries.length}`, "Remove some of them.");
  for (const [at, { url, format }] of entries.entries()) {
    const subject = entries.length === 1 ? `the value of ${key}` : `entry ${at + 1} of ${key}`;
    if (!isHttpUrl(url))
      throw usage(`${subject} is not an http or https URL`, "Give the whole URL, and write a space in it as %20.");
    if (format !== undefined && !webhookFormats.some((known) => known === format))
      throw usage(
        `${subject} has an unknown format before its URL`,
        `Use one of ${webhookFormats.join(", ")}, or write a comma that is part of a URL as %2C.`,
      );
  }
  const listed = (show: (url: string) => string) =>
    entries.map(({ url, format }) => (format === undefined ? show(url) : `${format}=${show(url)}`));
  // Releases up to 0.5.0 split the stored text only at spaces.
  return { value: true, secret: listed(String).join(" "), summary: listed(shownUrl).join(", ") };
}
