import { type FormNode, itemsIn, page, type ResponseValue, textIn } from "./query-form.ts";

export const types: Readonly<Record<string, readonly [cpus: number, mib: number, architecture: string]>> = {
  "t4g.small": [2, 2048, "arm64"],
  "t2.micro": [1, 1024, "x86_64"],
  "t3.micro": [2, 1024, "x86_64"],
  "t3.small": [2, 2048, "x86_64"],
  "c5a.large": [2, 4096, "x86_64"],
  "t3.medium": [2, 4096, "x86_64"],
  "g4dn.xlarge": [4, 16_384, "x86_64"],
  "m5.xlarge": [4, 16_384, "x86_64"],
  "m5.2xlarge": [8, 32_768, "x86_64"],
  "m5.4xlarge": [16, 65_536, "x86_64"],
};

/** The instance type that each zone does not offer. */
const notOffered: Readonly<Record<string, string>> = { "test-1a": "m5.4xlarge", "test-1b": "m5.xlarge" };

export const uefiImage = "ami-0000ef10";

function filterOf(request: FormNode, name: string): string[] | undefined {
  const filter = itemsIn<FormNode>(request, "Filter").find((one) => textIn(one, "Name") === name);
  return filter && itemsIn<string>(filter, "Value");
}

function passes(request: FormNode, name: string, value: string): boolean {
  return filterOf(request, name)?.includes(value) ?? true;
}

export function describeTypes(request: FormNode): ResponseValue {
  const found = Object.entries(types).filter(
    ([name, [, , architecture]]) =>
      passes(request, "instance-type", name) && passes(request, "processor-info.supported-architecture", architecture),
  );
  const { items, nextToken } = page(found, request);
  return {
    instanceTypeSet: items.map(([instanceType, [cpus, mib]]) => ({
      instanceType,
      vCpuInfo: { defaultVCpus: cpus },
      memoryInfo: { sizeInMiB: mib },
      supportedBootModes: instanceType.startsWith("t2.") ? ["legacy-bios"] : ["legacy-bios", "uefi"],
    })),
    nextToken,
  };
}

export function describeOfferings(request: FormNode): ResponseValue {
  const [location = ""] = filterOf(request, "location") ?? [];
  const { items, nextToken } = page(
    Object.keys(types).filter((name) => name !== notOffered[location]),
    request,
  );
  return { instanceTypeOfferingSet: items.map((instanceType) => ({ instanceType, location })), nextToken };
}

/** Every image ID that ends in 0 exists, unless it is withdrawn. */
export function describeImages(request: FormNode, withdrawn: ReadonlySet<string>): ResponseValue {
  const known = itemsIn<string>(request, "ImageId").filter((id) => id.endsWith("0") && !withdrawn.has(id));
  return {
    imagesSet: known.map((imageId) => ({
      imageId,
      architecture: "x86_64",
      rootDeviceType: "ebs",
      rootDeviceName: "/dev/xvda",
      bootMode: imageId === uefiImage ? "uefi" : undefined,
      blockDeviceMapping: [{ deviceName: "/dev/xvda", ebs: { volumeSize: 12 } }],
    })),
  };
}

export function describeSubnets(request: FormNode): ResponseValue {
  const all = [
    { subnetId: "subnet-0000000b", availabilityZone: "test-1b", name: "web" },
    { subnetId: "subnet-0000000a", availabilityZone: "test-1a", name: "data" },
  ];
  const found = all.filter(
    ({ name, subnetId }) => passes(request, "tag:Name", name) && passes(request, "subnet-id", subnetId),
  );
  return {
    subnetSet: found.map(({ subnetId, availabilityZone }) => ({ subnetId, availabilityZone, defaultForAz: true })),
  };
}
