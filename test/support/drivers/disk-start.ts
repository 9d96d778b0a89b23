/** Builds the first sectors of a GPT disk, with only the fields that firmware reads. */

/** Partition type GUIDs in on-disk byte order. */
export const partitionTypes = {
  efiSystem: "28732ac11ff8d211ba4b00a0c93ec93b",
  biosBoot: "4861682149646f6e744e656564454649",
  linux: "af3dc60f838472478e793d69d8477de4",
} as const;

/** Builds one partition for each type. `legacyBootable` applies to the first partition. */
export function diskStart(
  types: readonly (keyof typeof partitionTypes)[],
  sector = 512,
  legacyBootable = false,
): Buffer {
  const disk = Buffer.alloc(64 * 1024);
  disk.writeUInt16LE(0xaa55, 510);
  disk.write("EFI PART", sector, "latin1");
  disk.writeBigUInt64LE(2n, sector + 72);
  disk.writeUInt32LE(128, sector + 80);
  disk.writeUInt32LE(128, sector + 84);
  for (const [index, type] of types.entries()) disk.write(partitionTypes[type], 2 * sector + 128 * index, "hex");
  if (legacyBootable) disk.writeUInt8(0b100, 2 * sector + 48);
  return disk;
}
