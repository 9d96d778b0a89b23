import { execFileSync } from "node:child_process";
import { randomBytes } from "node:crypto";
import { writeFileSync } from "node:fs";
import { beforeAll, expect, test } from "vitest";
import { suiteDirectory } from "../../../test/support/test-directory.ts";
import { type ImageRequest, inspectImage } from "../src/image-check.ts";

const directory = suiteDirectory();
const inspect = (name: string, use: ImageRequest["use"], format?: string) =>
  inspectImage({ path: `${directory}/${name}`, use, format });

beforeAll(() => {
  writeFileSync(`${directory}/data.raw`, randomBytes(2 ** 21).toString("hex"));
  const script = `half() { head -c $(($(stat -c %s "$1") / 2)) "$1" > "$2"; }
    qemu-img convert -O qcow2 data.raw whole.qcow2; half whole.qcow2 half.qcow2
    qemu-img convert -c -O qcow2 data.raw packed.img; half packed.img half.img
    for format in vmdk vhdx; do qemu-img convert -O $format data.raw disk.$format; done; half disk.vmdk half.vmdk
    qemu-img create -q -f qcow2 -b data.raw -F raw overlay.img
    cp whole.qcow2 qcow2.raw; cp data.raw raw.qcow2; cp data.raw raw.img
    xorriso -as mkisofs -quiet -o whole.iso data.raw 2> /dev/null; half whole.iso half.iso
    tar cf machine.ova disk.vmdk; gzip -k data.raw; mkdir directory.iso; mkfifo pipe.raw; touch empty.iso
    echo '<!DOCTYPE html><title>404 Not Found</title>' > page.iso`;
  execFileSync("sh", ["-ec", script], { cwd: directory });
});

test.each([
  ["whole.qcow2", "base", "qcow2"],
  ["packed.img", "base", "qcow2"],
  ["data.raw", "base", "raw"],
  ["disk.vmdk", "base", "vmdk"],
  ["raw.img", "copy", "raw"],
  ["raw.img", "disk", "raw"],
  ["packed.img", "disk", "qcow2"],
] as const)("%s is usable as a %s, with the size that the guest sees", async (name, use, format) => {
  expect(await inspect(name, use)).toEqual({ is: "usable", format, bytes: 2 ** 22, isVerified: true });
});

test("a complete ISO image is usable as a medium", async () => {
  expect(await inspect("whole.iso", "medium")).toMatchObject({ is: "usable" });
});

test.each([
  ["directory.iso", "is not an image file"],
  ["pipe.raw", "is not an image file"],
  ["empty.iso", "is not an image file"],
  ["machine.ova", "is a tar archive"],
  ["data.raw.gz", "is compressed"],
  ["page.iso", "is a web page"],
])("%s is refused for every use", async (name, problem) => {
  for (const use of ["base", "copy", "disk", "medium"] as const)
    expect(await inspect(name, use)).toMatchObject({ is: "refused", problem: expect.stringContaining(problem) });
});

test.each([
  ["half.qcow2", "base", undefined, "incomplete or damaged"],
  ["half.img", "copy", undefined, "incomplete or damaged"],
  ["half.qcow2", "disk", "qcow2", "incomplete or damaged"],
  ["half.vmdk", "base", undefined, "damaged|cannot be opened"],
  ["half.iso", "medium", undefined, "is incomplete"],
  ["whole.qcow2", "medium", undefined, "not an ISO image"],
  ["raw.img", "base", undefined, "is not a qcow2 image"],
  ["qcow2.raw", "base", undefined, "the name of another format"],
  ["disk.vhdx", "base", undefined, "not a qcow2 image or a raw one"],
  ["disk.vmdk", "disk", "raw", "not a qcow2 image or a raw one"],
  ["raw.qcow2", "disk", undefined, "is not a qcow2 image"],
  ["raw.img", "disk", "qcow2", "is not a qcow2 image"],
  ["packed.img", "disk", "raw", "to be used as a raw one"],
  ["qcow2.raw", "disk", undefined, "may be a raw disk"],
  ["overlay.img", "disk", undefined, "refers to another file"],
] as const)("%s is refused as a %s with the stated format %s", async (name, use, format, problem) => {
  expect(await inspect(name, use, format)).toMatchObject({ is: "refused", problem: expect.stringMatching(problem) });
});

test("a missing file is neither usable nor refused", async () => {
  expect(await inspect("none.raw", "disk")).toEqual({ is: "unreadable", why: "no such file or directory" });
});
