/**
 * People write the name or the address of a host where `environment_host` wants a class. `h1.example.com` would read as "h1 and example
 * and com", hold nowhere, and have the guest shut down on the host that was meant.
 */
import { canonify } from "../hard-classes/canonify.ts";

/** Last labels that are no class: domains of the public net, and those of networks at home and at work. */
const domains = /\.(?:com|org|net|edu|gov|mil|int|info|biz|arpa|local|lan|localdomain|intranet|example|invalid)\.?$/i;
const hostName = /^[a-z0-9_](?:[a-z0-9_-]*[a-z0-9_])?(?:\.[a-z0-9_](?:[a-z0-9_-]*[a-z0-9_])?)+\.?$/i;
/** Two letters may be a class, so these count from three labels on. */
const countries =
  /\..+\.(?:ac|at|au|be|br|ca|ch|cn|cz|de|dk|ee|es|eu|fi|fr|gr|hr|hu|ie|il|in|io|is|it|jp|kr|lt|lu|lv|mx|nl|no|nz|pl|pt|ro|ru|se|sg|si|sk|tr|tw|ua|uk|us|za)\.?$/i;
const ipv4 = /^\d{1,3}(?:\.\d{1,3}){3}$/;
const ipv6 = /^[0-9a-f]*(?::[0-9a-f]*){2,}$/i;

/**
 * The class that a host of this name or address has, also within an expression; `undefined` for a text that is a class or a class expression. It follows from
 * the text alone, or from a domain that all hosts of a site share, so that they all read it alike.
 *
 * @param domain the host's own, such as `dc1.corp`; empty where it has none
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
  const isOwn = domain !== "" && text.toLowerCase().endsWith(`.${domain.toLowerCase()}`);
  // No class has a hyphen.
  if (!isOwn && !text.includes("-") && !domains.test(text) && !countries.test(text)) return undefined;
  return canonify(text.toLowerCase().replace(/\.$/, ""));
}
