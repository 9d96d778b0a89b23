/** Logs, events, API responses, the status page, the CLI and debug bundles all remove secrets with these rules. */

export const hiddenSecret = "***";

const name = "(?:pass(?:wd|word|phrase)|secret(?:_?access_?key)?|token|api[_-]?key|user_?data)";
/** Also matches escaped quotes, because XML and JSON occur inside JSON and policy strings. */
const quote = String.raw`\\{0,7}["']|&quot;|&apos;`;
const bareValue = String.raw`[^\s&"'\`\\<]+`;
const absolutePath = String.raw`(?:^|[\s"'=(>])/[^\s"'?&,;:]{0,1024}`;

/** A rule keeps its first group and hides the rest of its match. A truncated value is hidden to the end of the text. */
const rule = (source: string): RegExp => new RegExp(source, "gis");
/** A join token is a base64url JSON array, so it begins with `WyI` or `WyJ`. Its first 80 characters hold no secret. */
const joinToken = rule(String.raw`(\bberth1-)Wy[IJ][\w-]{80,}`);
/** A password may be typed with any character unescaped, so it extends to the last `@` of its word. */
const password = String.raw`(?:(?!://)\S){1,4096}(?=@)`;
const urlUser = String.raw`://[^/\s:"[]*:`;
/** `://host:8080/a@b` is a valid URL without a password, and such URLs name disks. */
const port = String.raw`\d+[.:]?(?:[/?#,;\s"'\`<>)\]]|$)`;
const urlPassword = [
  `(?!${port})${password}`,
  String.raw`[^/\s"]+(?=@)`,
  String.raw`(?!${port}|\s)(?:(?!://)[^\n@]){1,64}[^\s@](?=@[\w[])`,
].join("|");
const rules = [
  rule(String.raw`(<(?:cookie|setup:cloud-init)\b[^<>]*(?<!/)>)[^<]+`),
  rule(`(<initenv name=[^<>]{0,64}${name}[^<>]{0,64}(?<!/)>)[^<]+`),
  rule(String.raw`(${name}(?:${quote})\s+value=(${quote})).*?(?=\2|$)`),
  rule(String.raw`(${name}\s*=\s*(${quote})).*?(?=\2|$)`),
  rule(String.raw`(${name}(?:${quote})\s*:\s*(${quote}))(?:\\.|[^\\])*?(?=\2|$)`),
  rule(`(${name}=)(?<!${absolutePath})${bareValue}`),
  rule(String.raw`(--(?:passw(?:or)?d|secret) +)(?:"[^"\n]*"|'[^'\n]*'|${bareValue})`),
  rule(`(${urlUser})(?:${urlPassword})`),
  // The URL of a proxy needs no scheme.
  rule(String.raw`(_proxy=["']?[^/\s:]*:)(?!//)${password}`),
  rule(String.raw`(\bberth-(?:host|fleet)-key-\d+ )(?:[\w+/=]{43,}|[\w+/=]{16,}$)`),
  joinToken,
  rule("(-----BEGIN [A-Z ]*PRIVATE KEY-----).*?(?=-----END|$)"),
];

/** Also matches prose such as "no token: create one", which is acceptable only in text that leaves the site. */
const thoroughRules = [...rules, rule(String.raw`(${name}: *["']?)[^\s"'\\,]+`), rule(`(${urlUser})${password}`)];

/** Prefilter for the rules. Most text does not match, and so costs only one scan. */
const mayContainSecret = new RegExp(
  String.raw`${name}|<cookie|<setup:|PRIVATE KEY|berth1-|-key-\d|_proxy=|${urlUser}(?:${password}|[^/\s]*@|.{1,130}@)`,
  "i",
);
const secretKey = /^(?:pass(?:wd|word|phrase)|UserData|SecretAccessKey|SessionToken)$/i;

/** Commands look guests up by the names and paths in API responses, so these must arrive unaltered. */
const nameOrPath = /^[^\s"'<?&,;:]*$/;
/** A promise's `meta` tag, which may look like a name. */
const secretTag = /^(\s*cloud_(?:password|user_data)=).+/s;

export function redact(text: string, { thorough = false } = {}): string {
  if (!mayContainSecret.test(text)) return text;
  if (secretTag.test(text)) return text.replace(secretTag, `$1${hiddenSecret}`);
  if (!thorough && nameOrPath.test(text)) return text.replace(joinToken, `$1${hiddenSecret}`);
  return (thorough ? thoroughRules : rules).reduce((rest, each) => rest.replace(each, `$1${hiddenSecret}`), text);
}

/** Redacts each string of a JSON text on its own, so that the result is valid JSON. */
export function redactJson(json: string, { thorough = false, indent = 0 } = {}): string {
  if (!mayContainSecret.test(json)) return json;
  return JSON.stringify(JSON.parse(json), (key, value) => redactField(key, value, { thorough }), indent);
}

/** Redacts a field of an object if it is a string. Some fields are secrets by their name alone. */
export function redactField(key: string, value: unknown, { thorough = false } = {}): unknown {
  if (typeof value !== "string") return value;
  return secretKey.test(key) ? hiddenSecret : redact(value, { thorough });
}

/** For secrets that have no recognizable form, such as a password that a program repeats in its output. */
export function redactValues(text: string, secrets: readonly string[]): string {
  const longestFirst = secrets.filter((secret) => secret !== "").sort((a, b) => b.length - a.length);
  return longestFirst.reduce((rest, secret) => rest.replaceAll(secret, hiddenSecret), text);
}
