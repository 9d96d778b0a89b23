import { chmodSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { type SimulatedVsphere, startVsphere } from "../../../../test/support/vsphere/start.ts";
import { openVsphere } from "../../src/esx/vsphere-hypervisor.ts";
import { VsphereSession } from "../../src/esx/vsphere-session.ts";
import { readTarget } from "../../src/esx/vsphere-target.ts";

describe("a connection to vSphere", () => {
  let vsphere: SimulatedVsphere;
  beforeAll(async () => {
    vsphere = await startVsphere();
  });
  afterAll(() => vsphere?.stop());

  const uriWith = (parameters: string) => `esx://${vsphere.address}/?login=${vsphere.loginFile}${parameters}`;
  const openOnce = async (uri: string) => (await openVsphere(uri)).close();

  test("rejects a certificate that no system CA has signed, and reports its fingerprint", async () => {
    await expect(openOnce(uriWith(""))).rejects.toMatchObject({
      code: "HYPERVISOR_UNREACHABLE",
      message: expect.stringContaining(vsphere.fingerprint),
      remedy: expect.stringContaining("ca=FILE"),
    });
    const other = vsphere.fingerprint.replace(/^../, (first) => (first === "00" ? "01" : "00"));
    await expect(openOnce(uriWith(`&fingerprint=${other}`))).rejects.toMatchObject({ code: "HYPERVISOR_UNREACHABLE" });
  });

  test("accepts a certificate by fingerprint, by a custom CA, or with no_verify", async () => {
    await openOnce(uriWith(`&fingerprint=${vsphere.fingerprint}`));
    await openOnce(uriWith(`&ca=${vsphere.certificateFile}`));
    await openOnce(uriWith("&no_verify=1"));
  });

  test("rejects a login file that is missing, readable by others, malformed or has a wrong password", async () => {
    const file = join(vsphere.loginFile, "../other.yaml");
    const uri = `esx://${vsphere.address}/?no_verify=1&login=${file}`;
    await expect(openOnce(uri)).rejects.toMatchObject({ message: expect.stringContaining("no such file") });
    writeFileSync(file, "user: berth\npassword: right\n", { mode: 0o600 });
    await openOnce(uri);
    chmodSync(file, 0o640);
    await expect(openOnce(uri)).rejects.toMatchObject({ remedy: `chmod 600 ${file}` });
    chmodSync(file, 0o600);
    writeFileSync(file, "user: berth\nsecret word\n");
    const refused = openOnce(uri);
    await expect(refused).rejects.toMatchObject({ message: expect.stringContaining("does not contain a user") });
    await expect(refused).rejects.not.toMatchObject({ message: expect.stringContaining("secret word") });
    writeFileSync(file, "user: berth\npassword: wrong\n");
    await expect(openOnce(uri)).rejects.toMatchObject({ message: expect.stringContaining("InvalidLogin") });
  });

  test("reports the connection error for an unreachable server", async () => {
    const [host] = vsphere.address.split(":");
    await expect(openOnce(`esx://${host}:1/`)).rejects.toMatchObject({
      code: "HYPERVISOR_UNREACHABLE",
      message: expect.stringContaining("ECONNREFUSED"),
    });
  });

  test("logs in again after the server has ended the session", async () => {
    const session = await VsphereSession.open(readTarget(uriWith("&no_verify=1")));
    const names = async () => (await session.retrieveAll("Datacenter", ["name"])).length;
    expect(await names()).toBe(1);
    await session.call("Logout", session.service("sessionManager"));
    expect(await names()).toBe(1);
    await session.close();
  });
});

test("rejects an invalid URI with a remedy", () => {
  const remedyOf = (uri: string) => {
    try {
      readTarget(uri);
      return "none";
    } catch (error) {
      return (error as { remedy?: string }).remedy;
    }
  };
  expect(remedyOf("esx:///")).toContain("esx://HOST/");
  expect(remedyOf("esx://root:word@h/")).toContain("esx-login.yaml");
  expect(remedyOf("esx://h/?auto_answer=1")).toContain("no_verify");
  expect(remedyOf("esx://h/?no_verify=1&fingerprint=00")).toContain("one of them");
  expect(remedyOf("esx://h/?fingerprint=00")).toContain("64");
  expect(remedyOf("esx://h/a/b/c")).toContain("DATACENTER");
  expect(readTarget("vpx://[::1]:8443/My%20DC/c1")).toMatchObject({ host: "::1", port: 8443, datacenter: "My DC" });
});
