import { hiddenSecret } from "@berth/model";
import { splitListBefore } from "@berth/model/typed-list";

/** A URL, or a file that contains it. The configuration is readable by all users, and a file need not be. */
export type UrlSetting = string | { readonly file: string };

export const webhookFormats = ["json", "slack", "discord", "teams", "ntfy", "gotify"] as const;
export type WebhookFormat = (typeof webhookFormats)[number];

/** Hosts tell each other of at most 16 receivers. */
export const webhooksMax = 12;

type Webhook =
  | string
  | (({ readonly url: string } | { readonly file: string }) & { readonly format?: WebhookFormat | undefined });

/** The fields have the names of the configuration keys. */
export interface NotifyConfig {
  readonly mail?: readonly string[] | undefined;
  /** @default the sender that `sendmail` chooses */
  readonly mail_from?: string | undefined;
  /** @default /usr/sbin/sendmail */
  readonly sendmail?: string | undefined;
  readonly webhook?: Webhook | Webhook[] | undefined;
  /** For the webhooks that name no format. @default json */
  readonly webhook_format?: WebhookFormat | undefined;
  /** A program with its arguments. */
  readonly command?: readonly string[] | undefined;
  readonly heartbeat?: UrlSetting | undefined;
}

export function webhooksOf({
  webhook = [],
  webhook_format = "json",
}: NotifyConfig): { url: UrlSetting; format: WebhookFormat }[] {
  return [webhook]
    .flat()
    .map((each) =>
      typeof each === "string"
        ? { url: each, format: webhook_format }
        : { url: "url" in each ? each.url : { file: each.file }, format: each.format ?? webhook_format },
    );
}

/** Also matches a mistyped format or scheme, and a quote, so that such an entry is refused and joins no other. */
const urlStart = /["'<[(]*(?:[\w-]+\s*[=:]\s*)?(?:[a-z][a-z\d+.-]*:\/\/|https?:\/)/i;

/** A comma or space separates URLs only where the next one begins. Anywhere else, it is part of the URL. */
export function splitUrls(text: string): string[] {
  const urls = splitListBefore(text, urlStart);
  return urls.length === 1 ? [text.trim()] : urls;
}

/** Reads a list of `URL` or `FORMAT=URL`, in which no URL has a space. The entries are not validated. */
export function splitWebhooks(text: string): { url: string; format?: string }[] {
  return splitUrls(text).flatMap((each) => each.match(/\S+/g)?.map(webhookEntry) ?? []);
}

export function webhookEntry(text: string): { url: string; format?: string } {
  const [, format, url = text] = /^(\w+)=(.*)$/s.exec(text) ?? [];
  return { url, ...(format !== undefined && { format }) };
}

export function isHttpUrl(text: string): boolean {
  return ["http:", "https:"].includes(URL.parse(text)?.protocol ?? "");
}

/** Most services put their token into the path or the query, so only the server is ever shown. */
export function shownUrl(url: UrlSetting): string {
  return typeof url === "string" ? `${new URL(url).origin}/${hiddenSecret}` : `the URL in ${url.file}`;
}

export function withoutNotifySecrets({ webhook, heartbeat, command, ...rest }: NotifyConfig): NotifyConfig {
  const shown = webhooksOf({ ...rest, webhook }).map(
    ({ url, format }) => `${shownUrl(url)}${format === "json" ? "" : ` (${format})`}`,
  );
  return {
    ...rest,
    ...(webhook !== undefined && { webhook: shown.join(", ") }),
    ...(command !== undefined && { command: command.map((word, at) => (at === 0 ? word : hiddenSecret)) }),
    ...(heartbeat !== undefined && { heartbeat: shownUrl(heartbeat) }),
  };
}
