export interface VolumeName {
  readonly group: string;
  readonly name: string;
}

/** Subdirectories of /dev that cannot be volume groups, because LVM refuses a group name that exists in /dev. */
const otherDirectories = /^(?:block|bus|char|disk|dri|fd|hugepages|input|mapper|md|mqueue|net|pts|shm|snd|vfio)$/;

export function volumeNameOf(path: string): VolumeName | undefined {
  const [, mapped] = /^\/dev\/(?:mapper\/|disk\/by-id\/dm-name-)([^/]+)$/.exec(path) ?? [];
  if (mapped !== undefined) return parseMapperName(mapped);
  const [, group, name] = /^\/dev\/([\w+.-]+)\/([\w+.-]+)$/.exec(path) ?? [];
  return group === undefined || name === undefined || otherDirectories.test(group) ? undefined : { group, name };
}

/** Device-mapper's name is `GROUP-NAME`, with each hyphen in either part doubled. */
export function parseMapperName(mapped: string): VolumeName | undefined {
  const [, group, name] = /^((?:[\w+.]|--)+)-((?:[\w+.]|--)+)$/.exec(mapped) ?? [];
  if (group === undefined || name === undefined) return undefined;
  return { group: group.replaceAll("--", "-"), name: name.replaceAll("--", "-") };
}

export function mapperPathOf({ group, name }: VolumeName): string {
  return `/dev/mapper/${group.replaceAll("-", "--")}-${name.replaceAll("-", "--")}`;
}
