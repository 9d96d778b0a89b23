import { hiddenSecret } from "@berth/model";

/** A URL, or a file that contains it. The configuration is readable by all users, and a file need not be. */
export type UrlSetting = string | { readonly file: string };

/** The fields have the names of the configuration keys. */
export interface NotifyConfig {
  readonly mail?: readonly string[] | undefined;
  /** @default the sender that `sendmail` chooses */
  readonly mail_from?: string | undefined;
  /** @default /usr/sbin/sendmail */
  readonly sendmail?: string | undefined;
  readonly webhook?: UrlSetting | undefined;
  /** A program with its arguments. */
  readonly command?: readonly string[] | undefined;
  readonly heartbeat?: UrlSetting | undefined;
}

export function isHttpUrl(text: string): boolean {
  return ["http:", "https:"].includes(URL.parse(text)?.protocol ?? "");
}

/** Most services put their token into the path or the query, so only the server is ever shown. */
export function shownUrl(url: UrlSetting): string {
  return typeof url === "string" ? `${new URL(url).origin}/${hiddenSecret}` : `the URL in ${url.file}`;
}

export function withoutNotifySecrets({ webhook, heartbeat, command, ...rest }: NotifyConfig): NotifyConfig {
  return {
    ...rest,
    ...(webhook !== undefined && { webhook: shownUrl(webhook) }),
    ...(command !== undefined && { command: command.map((word, at) => (at === 0 ? word : hiddenSecret)) }),
    ...(heartbeat !== undefined && { heartbeat: shownUrl(heartbeat) }),
  };
}
