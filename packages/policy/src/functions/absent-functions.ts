/** CFEngine functions that Berth does not implement. Calls are checked, but stay unresolved and cause a warning. */
import { type FunctionFamily, type Parameter, type PolicyFunction, parameter } from "./function-types.ts";

const booleanOptions = ["true", "false", "yes", "no", "on", "off"];
const ldapQuery = [parameter("URI"), parameter("distinguished name"), parameter("filter")];
const ldapScope = parameter("scope", "string", ["subtree", "onelevel", "base"]);
const ldapSecurity = parameter("security", "string", ["none", "ssl", "sasl"]);
const packagePatterns = ["name", "version", "architecture", "method"].map((name) => parameter(name, "regex"));

const enterprise = "it requires CFEngine Enterprise";
const packages = "cf-agent keeps the list of packages";

export const absentFunctions = {
  hostsseen: absent("slist", "cf-agent keeps the list of hosts", [
    parameter("hours", "int"),
    parameter("selection", "string", ["lastseen", "notseen"]),
    parameter("kind", "string", ["name", "address", "hostkey"]),
  ]),
  hostswithclass: absent("slist", enterprise, [parameter("class"), parameter("kind", "string", ["name", "address"])]),
  hubknowledge: absent("string", enterprise, [parameter("name", "name")]),
  ldaparray: absent("class", enterprise, [parameter("array", "name"), ...ldapQuery, ldapScope, ldapSecurity]),
  ldaplist: absent("slist", enterprise, [...ldapQuery, parameter("record"), ldapScope, ldapSecurity]),
  ldapvalue: absent("string", enterprise, [...ldapQuery, parameter("record"), ldapScope, ldapSecurity]),
  regldap: absent("class", enterprise, [
    ...ldapQuery,
    parameter("record"),
    ldapScope,
    parameter("pattern", "regex"),
    ldapSecurity,
  ]),
  network_connections: absent("data", "the state of connections is out of date before a guest could depend on it", []),
  packagesmatching: absent("data", packages, packagePatterns),
  packageupdatesmatching: absent("data", packages, packagePatterns),
  registryvalue: absent("string", "it exists only on Windows", [parameter("key"), parameter("value")]),
  remoteclassesmatching: absent("class", enterprise, [
    parameter("pattern", "regex"),
    parameter("host"),
    parameter("encrypted", "string", booleanOptions),
    parameter("prefix"),
  ]),
  remotescalar: absent("string", enterprise, [
    parameter("name", "name"),
    parameter("host"),
    parameter("encrypted", "string", booleanOptions),
  ]),
  url_get: absent("data", "Debian's cf-agent lacks it too; use execresult with curl", [
    parameter("URL"),
    parameter("options", "list"),
  ]),
  callstack_callers: absent("data", "it is for debugging CFEngine itself", []),
  callstack_promisers: absent("slist", "it is for debugging CFEngine itself", []),
} satisfies FunctionFamily;

function absent(returns: PolicyFunction["returns"], why: string, parameters: readonly Parameter[]): PolicyFunction {
  return { parameters, returns, absent: why, apply: () => undefined };
}
