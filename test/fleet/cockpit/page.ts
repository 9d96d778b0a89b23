/** Drives Berth's page of Cockpit in one Chromium. */
import { writeFileSync } from "node:fs";
import { expect } from "vitest";
import { Browser } from "../../support/browser/browser.ts";
import type { SystemdHost } from "../../support/systemd-host.ts";

/** The browser of the last login. */
export let browser: Browser;

export const password = "open sesame";
export const address = "http://127.0.0.1:9090/berth";
export const frame = "document.querySelector('iframe[name$=berth]')";
export const find = (selector: string) => `${frame}?.contentDocument.querySelector(${JSON.stringify(selector)})`;
export const soon = (expression: string) =>
  expect.poll(() => browser.value(expression), { timeout: 90_000, interval: 250 });
export const textOf = (selector: string) => soon(`${find(selector)}?.textContent ?? ""`);

export async function click(selector: string, label = ""): Promise<void> {
  const all = `[...${frame}?.contentDocument.querySelectorAll(${JSON.stringify(selector)}) ?? []]`;
  await soon(
    `${all}.filter((each) => each.textContent.includes("${label}")).slice(0, 1).map((each) => each.click()).length`,
  ).toBe(1);
}

export async function picture(name: string): Promise<void> {
  if (process.env.BERTH_PICTURES) writeFileSync(`${process.env.BERTH_PICTURES}/${name}.png`, await browser.picture());
}

export async function logIn(host: SystemdHost, user: string): Promise<void> {
  await browser?.close();
  browser = await Browser.open({ width: 1600, height: 1000 }, host.pid);
  await browser.go(address);
  await soon("document.activeElement.id").toBe("login-user-input");
  await browser.type(user);
  await browser.value("document.getElementById('login-password-input').focus()");
  await browser.type(password);
  await browser.value("document.getElementById('login-button').click()");
}

export async function proceed(dryRun: RegExp): Promise<void> {
  await textOf(":modal [role=status]").toContain("Nothing has changed yet");
  await textOf(":modal pre").toMatch(dryRun);
  await picture("dry-run");
  await click(":modal [name=proceed]");
  await textOf(":modal").toContain("Done.");
  await click(":modal [name=Close]");
}

/** Opens a form, fills it in, and requests its dry run. */
export async function fill(action: string, values: Readonly<Record<string, string | true>>): Promise<void> {
  await click(`[name=${action}]`);
  for (const [name, value] of Object.entries(values)) {
    const field = find(`:modal [name="${name}"]`);
    await soon(`${field}?.disabled`).toBe(false);
    const change = JSON.stringify(value === true ? { checked: true } : { value });
    await browser.value(`Object.assign(${field}, ${change}).dispatchEvent(new Event("input", { bubbles: true }))`);
  }
  await soon(`${find(":modal [name=proceed]")}.disabled`).toBe(true);
  await click(":modal button", "Dry run");
}

export async function gainAdministrativeAccess(): Promise<void> {
  await textOf("main").toContain("no administrative access");
  await browser.value("document.querySelector('#super-user-indicator button').click()");
  await soon(`${find("[name=Create]")} != null`).toBe(true);
  await browser.go(address);
}
