/** For any definition and operator edits, one run applies a policy change and loses nothing that policy omits. */
import { parseXml, writeXml } from "@berth/domain-xml";
import fc from "fast-check";
import { expect, test } from "vitest";
import { LibvirtModel } from "./support/libvirt-model.ts";
import { performPlan, planPass } from "./support/pass.ts";
import { guest, sole, spec } from "./support/promises.ts";

/** A part of a definition, whose XML contains the unique marker `word`. */
interface Part {
  readonly word: string;
  readonly xml: string;
  readonly isDevice: boolean;
}

const part = (word: string, xml: string, isDevice = true): Part => ({ word, xml: xml.replace("WORD", word), isDevice });
const disk = (dev: string, word: string) =>
  part(word, `<disk type='file'><source file='/WORD'/><target dev='${dev}' bus='virtio'/></disk>`);
const nic = (mac: string, word: string) =>
  part(word, `<interface type='network'><mac address='52:54:00:00:00:${mac}'/><source network='WORD'/></interface>`);
const channel = (word: string) => part(word, "<channel type='unix'><target type='virtio' name='WORD'/></channel>");
const random = (word: string) => part(word, "<rng model='virtio'><backend model='random'>/dev/WORD</backend></rng>");
const share = (word: string) => part(word, "<filesystem><source dir='/srv'/><target dir='WORD'/></filesystem>");
const note = (word: string) => part(word, `<${word}:note xmlns:${word}='urn:WORD'>1</${word}:note>`, false);

/** Policy has at most one part of each row. The parts in a row are variants of the same device. */
const policyRows: readonly (readonly Part[])[] = [
  [disk("vda", "root-a"), disk("vda", "root-b")],
  [disk("vdb", "data-a"), disk("vdb", "data-b")],
  [nic("01", "lan-a"), nic("01", "lan-b")],
  [nic("02", "dmz-a")],
  [channel("agent.a")],
  [random("seed-a"), random("seed-b")],
  [share("share-a")],
  [note("inventory")],
];
const operatorParts = [
  disk("vdx", "own-disk"),
  nic("0a", "own-lan"),
  channel("own.channel"),
  random("own-random"),
  share("own-share"),
  note("ownnote"),
];

const definition = (title: string, parts: readonly Part[]) => {
  const inside = (isDevice: boolean) =>
    parts.flatMap((each) => (each.isDevice === isDevice ? [each.xml] : [])).join("");
  return `<domain type='kvm'><name>g</name><title>${title}</title><metadata>${inside(false)}</metadata><memory>65536</memory>
    <os><type arch='x86_64' machine='pc'>hvm</type></os><devices>${inside(true)}</devices></domain>`;
};
const anyParts = fc
  .tuple(...policyRows.map((row) => fc.option(fc.constantFrom(...row), { nil: undefined })))
  .chain((chosen) => {
    const parts = chosen.filter((each) => each !== undefined);
    return fc.shuffledSubarray(parts, { minLength: parts.length });
  });

test("one convergence run applies a policy change, and keeps what an operator added", () => {
  fc.assert(
    fc.property(
      anyParts,
      anyParts,
      fc.subarray(operatorParts),
      fc.boolean(),
      fc.boolean(),
      (before, after, own, runs, isSeen) => {
        const model = new LibvirtModel();
        const ownership = new Map([["g", sole]]);
        const passOver = (title: string, parts: readonly Part[]) => {
          const promises = [
            guest("g", { state: runs ? "running" : "down", resources: spec(definition(title, parts)) }),
          ];
          const firstPlan = planPass(model, { promises, ownership });
          performPlan(model, firstPlan);
          expect(planPass(model, { promises, ownership }).items.flatMap(({ steps }) => steps)).toEqual([]);
        };
        model.define("g", definition("a", before));
        passOver("a", before);
        const domain = model.domains.get("g");
        const text = writeXml(domain?.inactive ?? fail());
        const devices = own.flatMap(({ isDevice, xml }) => (isDevice ? [xml] : [])).join("");
        const notes = own.flatMap(({ isDevice, xml }) => (isDevice ? [] : [xml])).join("");
        const added = text
          .replace("</devices>", `${devices}</devices>`)
          .replace(/<metadata\/>|<\/metadata>/, (end) =>
            end === "<metadata/>" ? `<metadata>${notes}</metadata>` : `${notes}${end}`,
          );
        const changed = parseXml(
          text.includes("<devices/>") ? added.replace("<devices/>", `<devices>${devices}</devices>`) : added,
        );
        if (domain === undefined || !changed.ok) return fail();
        domain.inactive = changed.root;
        if (isSeen) passOver("a", before);
        passOver("b", after);
        const end = writeXml(model.domains.get("g")?.inactive ?? fail());
        const words = policyRows.flat().flatMap(({ word }) => (end.includes(word) ? [word] : []));
        expect(words.toSorted()).toEqual(after.map(({ word }) => word).toSorted());
        expect(own.filter(({ word }) => !end.includes(word))).toEqual([]);
      },
    ),
    { numRuns: 150, seed: 7 },
  );
});

function fail(): never {
  throw new Error("the guest is gone");
}
