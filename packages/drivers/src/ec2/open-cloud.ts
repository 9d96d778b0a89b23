import type { CloudType } from "@berth/model";
import { AgentError } from "@berth/runtime/agent-error";
import type { BerthConfig, CloudSettings } from "@berth/runtime/config/berth-config";
import { CloudClient, type CloudClientDependencies, type CloudSdk } from "./cloud-client.ts";
import { CloudHypervisor } from "./cloud-hypervisor.ts";
import { tokenDirectoryOf } from "./recent-launches.ts";

/**
 * Opens a cloud region as a hypervisor. The SDK finds credentials at the first call, but the region must be known in
 * advance.
 *
 * @param uri the address of the cloud's API, or `ec2` or `ec2:REGION` for the SDK's default endpoint
 * @throws AgentError CONFIG_INVALID without a region, HYPERVISOR_UNREACHABLE without the SDK
 */
export async function openCloud(type: CloudType, uri: string, config: BerthConfig): Promise<CloudHypervisor> {
  const settings = config.clouds[type] ?? {};
  return new CloudHypervisor(
    { client: await openCloudClient(type, uri, settings) },
    { uri, seed: config.identitySeed, settings, tokenDirectory: tokenDirectoryOf(config) },
  );
}

export async function openCloudClient(
  type: CloudType,
  uri: string,
  settings: CloudSettings,
  pace: Pick<CloudClientDependencies, "paceMs"> = {},
): Promise<CloudClient> {
  const endpoint = endpointOf(type, uri);
  const sdk = await loadSdk(type);
  const config = {
    ...(endpoint === undefined ? {} : { endpoint }),
    ...(settings.profile === undefined ? {} : { profile: settings.profile }),
    region: await regionOf(
      type,
      settings.region ?? (type === "eucalyptus" ? "eucalyptus" : undefined),
      settings.profile,
      sdk,
    ),
  };
  return new CloudClient({ sdk, config, place: `${type}:${config.region}`, ...pace });
}

function endpointOf(type: CloudType, uri: string): string | undefined {
  if (/^ec2(?::|$)/.test(uri)) return undefined;
  if (URL.canParse(uri) && /^https?:$/.test(new URL(uri).protocol)) return uri;
  throw new AgentError("CONFIG_INVALID", `uris.${type} is not a cloud API address: ${uri}`, {
    remedy: `write it like ${type}: https://ec2.cloud.example.com:8773/`,
  });
}

/** Resolves the region up front; the SDK would report a missing region only at the first call. */
async function regionOf(
  type: CloudType,
  configured: string | undefined,
  profile: string | undefined,
  sdk: CloudSdk,
): Promise<string> {
  if (configured !== undefined) return configured;
  const probe = new sdk.EC2Client(profile === undefined ? {} : { profile });
  try {
    return await probe.config.region();
  } catch (cause) {
    throw new AgentError("CONFIG_INVALID", `the region for guests of type ${type} is unknown`, {
      cause,
      remedy: `set clouds.${type}.region in the configuration, AWS_REGION, or region in the SDK's profile`,
    });
  } finally {
    probe.destroy();
  }
}

/** The SDK costs half a second and 80 MiB, which only hosts with cloud guests should spend. */
async function loadSdk(type: CloudType): Promise<CloudSdk> {
  try {
    return await import("@aws-sdk/client-ec2");
  } catch (cause) {
    if (!/^(?:ERR_)?MODULE_NOT_FOUND$/.test((cause as NodeJS.ErrnoException).code ?? "")) throw cause;
    // The SDK is installed next to Berth's directory, because an upgrade replaces the directory's contents.
    const place = import.meta.dirname.replace(/(?:\/node_modules)?\/[^/]+\/packages\/.*$/, "");
    throw new AgentError(
      "HYPERVISOR_UNREACHABLE",
      `guests of type ${type} need the package @aws-sdk/client-ec2, which is not installed`,
      {
        remedy: `run \`npm install --no-save --prefix ${place} @aws-sdk/client-ec2\``,
      },
    );
  }
}
