import { readdirSync, readFileSync } from "node:fs";
import { elementsOf, hostNeedOf, parseXml, uncheckedElements, type XmlElement } from "@berth/domain-xml";
import { expect, test } from "vitest";
import { tinyGuestXml } from "../support/tiny-guest.ts";

function rootOf(xml: string): XmlElement {
  const parse = parseXml(xml);
  if (!parse.ok) throw new Error(parse.problem.message);
  return parse.root;
}

const schemas = "/usr/share/libvirt/schemas";
const descendants = (element: XmlElement): XmlElement[] => [element, ...elementsOf(element).flatMap(descendants)];

test("every element of libvirt's schema is classified", () => {
  const files = readdirSync(schemas).filter((name) => /common|types|params|domainoverrides/.test(name));
  const all = files.flatMap((name) => descendants(rootOf(readFileSync(`${schemas}/${name}`, "utf8"))));
  const patterns = Map.groupBy(
    all.filter(({ name }) => name === "define"),
    ({ attributes }) => attributes.get("name"),
  );
  const needs = new Map<string, string | undefined>();
  const walk = (node: XmlElement, above: readonly string[], open: readonly string[]): void => {
    const name = node.attributes.get("name") ?? "*";
    const path = node.name === "element" && name !== "domain" ? [...above, name] : above;
    if (path !== above) needs.set(path.join("/"), hostNeedOf(path));
    if (path !== above && hostNeedOf(path) === "unchecked") return;
    if (node.name !== "ref") for (const child of elementsOf(node)) walk(child, path, open);
    else if (!open.includes(name)) for (const pattern of patterns.get(name) ?? []) walk(pattern, path, [...open, name]);
  };
  walk(rootOf("<ref name='domain'/>"), [], []);
  expect(needs.size).toBeGreaterThan(600);
  const unlisted = [...needs].flatMap(([path, need]) => (need === undefined ? path : []));
  // The table is written for libvirt 9.0. What later releases add must be reported as unchecked.
  const isNewer = needs.has("devices/crypto");
  const nested = (path: string) => path.split("/").reduceRight((inner, name) => `<${name}>${inner}</${name}>`, "");
  const isReported = (path: string) =>
    uncheckedElements(rootOf(`<domain type='kvm'>${nested(path)}</domain>`)).length > 0;
  expect(unlisted.filter((path) => !(isNewer && isReported(path)))).toEqual([]);
});

test("unknown elements and unusual back ends are reported as unchecked", () => {
  const devices = "<future/><lease/><interface type='vhostuser'/><serial type='tcp'><source mode='connect'/></serial>";
  expect(uncheckedElements(rootOf(tinyGuestXml({ name: "odd", devices })))).toEqual([
    "devices/future",
    "devices/lease",
    "devices/interface[type=vhostuser]",
    "devices/serial[type=tcp]",
  ]);
});
