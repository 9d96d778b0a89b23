/** Removes secrets from output. Logs, events, API responses, the status page, the CLI and debug bundles all use these rules. */

export const hiddenSecret = "***";

const name = "(?:pass(?:wd|word|phrase)|secret(?:_?access_?key)?|token|api[_-]?key|userdata)";
/** Escaped too: XML and JSON also occur inside JSON and policy strings. */
const quote = String.raw`\\{0,7}["']|&quot;|&apos;`;
const bareValue = String.raw`[^\s&"'\`\\<]+`;

/** Each keeps its first group and hides the rest of its match. A value that is cut off is hidden to the end of the text. */
const rule = (source: string): RegExp => new RegExp(source, "gis");
const rules = [
  rule(String.raw`(<cookie\b[^<>]*(?<!/)>)[^<]+`),
  rule(`(<initenv name=[^<>]{0,64}${name}[^<>]{0,64}(?<!/)>)[^<]+`),
  rule(String.raw`(${name}(?:${quote})\s+value=(${quote})).*?(?=\2|$)`),
  rule(String.raw`(${name}\s*=\s*(${quote})).*?(?=\2|$)`),
  rule(String.raw`(${name}(?:${quote})\s*:\s*(${quote}))(?:\\.|[^\\])*?(?=\2|$)`),
  rule(`(${name}=)${bareValue}`),
  rule(String.raw`(--(?:passw(?:or)?d|secret) +)(?:"[^"\n]*"|'[^'\n]*'|${bareValue})`),
  rule(String.raw`(://[^/\s:@"]*:)[^/\s"]+(?=@)`),
  rule(String.raw`(\bberth-(?:host|fleet)-key-\d+ )[\w+/=]+`),
  rule(String.raw`(\bberth1-)[\w-]{20,}`),
  rule("(-----BEGIN [A-Z ]*PRIVATE KEY-----).*?(?=-----END|$)"),
];

/** Also matches prose such as "no token: create one", which is acceptable only in text that leaves the site. */
const thoroughRules = [...rules, rule(String.raw`(${name}: *["']?)[^\s"'\\,]+`)];

/** Most text fails this test, and so costs one scan. */
const suspect = new RegExp(String.raw`${name}|<cookie|PRIVATE KEY|berth1-|-key-\d|://[^/\s]*@`, "i");
const secretKey = /^(?:pass(?:wd|word|phrase)|UserData|SecretAccessKey|SessionToken)$/i;

export function redact(text: string, { thorough = false } = {}): string {
  if (!suspect.test(text)) return text;
  return (thorough ? thoroughRules : rules).reduce((rest, each) => rest.replace(each, `$1${hiddenSecret}`), text);
}

/** Redacts each string of a JSON text on its own, so that the result is valid JSON. */
export function redactJson(json: string, { thorough = false, indent = 0 } = {}): string {
  if (!suspect.test(json)) return json;
  const replacer = (key: string, value: unknown) => {
    if (typeof value !== "string") return value;
    return secretKey.test(key) ? hiddenSecret : redact(value, { thorough });
  };
  return JSON.stringify(JSON.parse(json), replacer, indent);
}

/** For secrets that have no recognizable form, such as a password that a program repeats in its output. */
export function redactValues(text: string, secrets: readonly string[]): string {
  const longestFirst = secrets.filter((secret) => secret !== "").sort((a, b) => b.length - a.length);
  return longestFirst.reduce((rest, secret) => rest.replaceAll(secret, hiddenSecret), text);
}
