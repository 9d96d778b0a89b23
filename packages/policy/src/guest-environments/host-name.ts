/**
 * Recognizes a host name or address that is used as the class in `environment_host`. `h1.example.com` would otherwise
 * mean "h1 and example and com", be false everywhere, and shut down the guest on the intended host.
 */
import { canonify } from "../hard-classes/canonify.ts";

/** Public and private top-level domains that are assumed not to be class names. */
const domains = /\.(?:com|org|net|edu|gov|mil|int|info|biz|arpa|local|lan|localdomain|intranet|example|invalid)\.?$/i;
const hostName = /^[a-z0-9_](?:[a-z0-9_-]*[a-z0-9_])?(?:\.[a-z0-9_](?:[a-z0-9_-]*[a-z0-9_])?)+\.?$/i;
/** Country codes could be class names, so they count only in names with at least three labels. */
const countries =
  /\..+\.(?:ac|at|au|be|br|ca|ch|cn|cz|de|dk|ee|es|eu|fi|fr|gr|hr|hu|ie|il|in|io|is|it|jp|kr|lt|lu|lv|mx|nl|no|nz|pl|pt|ro|ru|se|sg|si|sk|tr|tw|ua|uk|us|za)\.?$/i;
const ipv4 = /^\d{1,3}(?:\.\d{1,3}){3}$/;
const ipv6 = /^[0-9a-f]*(?::[0-9a-f]*){2,}$/i;

/**
 * Converts host names and addresses to their classes, also within an expression. Returns `undefined` for an ordinary
 * class or class expression. The result depends only on the string and on the site's shared domain, so all hosts agree
 * on it.
 *
 * @param domain this host's domain, such as `dc1.corp`, or empty if it has none
 */
export function classOfHostName(text: string, domain = ""): string | undefined {
  if (/[|&!()]/.test(text)) {
    const named = text.replace(
      /(?<=^|[|&!(\s])[^|&!()\s]+(?=$|[|&)\s])/g,
      (operand) => classOfHostName(operand, domain) ?? operand,
    );
    return named === text ? undefined : named;
  }
  if (ipv4.test(text) || ipv6.test(text)) return canonify(text.toLowerCase());
  if (!hostName.test(text)) return undefined;
  const isInOwnDomain = domain !== "" && text.toLowerCase().endsWith(`.${domain.toLowerCase()}`);
  // A class name cannot contain a hyphen.
  if (!isInOwnDomain && !text.includes("-") && !domains.test(text) && !countries.test(text)) return undefined;
  return canonify(text.toLowerCase().replace(/\.$/, ""));
}
