/** Judges after each step which backups exist, and to which guests Berth gives names, backups and kept disks. */
import { until } from "../support/until.ts";
import { BackupOracle, misassigned } from "./oracle/backups.ts";
import { GuestIds, misreportedFormerGuests } from "./oracle/identities.ts";
import { guestNames, type Model } from "./oracle/model.ts";
import type { Report } from "./oracle/oracle.ts";
import type { Site } from "./site/site.ts";

/** A host's view of the step may lag, so a difference counts only if it lasts this long. */
const lagMs = 12_000;

export class OwnershipRules {
  readonly #site: Site;
  readonly #model: Model;
  readonly #report: Report;
  readonly #oracle: BackupOracle;
  readonly #ids: GuestIds;
  /** The differences that were reported, and so are not waited for again. */
  readonly #reported = new Set<string>();

  constructor(site: Site, model: Model, report: Report) {
    this.#site = site;
    this.#model = model;
    this.#report = report;
    this.#oracle = new BackupOracle(model, report);
    this.#ids = new GuestIds(model);
  }

  /** @param terminal the host whose lists are checked, if it has the storage */
  async check(terminal: string): Promise<void> {
    const [site, model] = [this.#site, this.#model];
    await this.#oracle.check();
    const [stray] = site.backups.strayFiles();
    if (stray)
      this.#report("refused change", `a host has written below the empty mount point of the backups: ${stray}`);
    const hosts = model.availableHypervisors.filter((host) => host !== model.withoutBackups);
    const host = hosts.includes(terminal) ? terminal : hosts[0];
    if (host === undefined) return;
    await this.#requireAgreement("identity", () => this.#compareIds(host));
    await this.#requireAgreement("backup owner", () => this.#compareBackups(host));
  }

  async #requireAgreement(rule: string, compare: () => Promise<readonly string[]>): Promise<void> {
    let differences: string[] = [];
    const endMs = performance.now() + lagMs * this.#site.equipment.slowness;
    const hasEnded = async () => {
      differences = (await compare()).filter((text) => !this.#reported.has(text));
      return differences.length === 0 || performance.now() > endMs;
    };
    await until("the lists agree with the model", hasEnded, Number.POSITIVE_INFINITY, 500);
    for (const text of differences) {
      this.#reported.add(text);
      this.#report(rule, text);
    }
  }

  async #compareIds(host: string): Promise<string[]> {
    const model = this.#model;
    if (model.isPreviousRelease) return [];
    const differences = this.#ids.compare(await this.#site.list(host, "backups/guests"));
    if (model.formerGuests().length === 0 || model.busy.size > 0) return differences;
    return [...differences, ...misreportedFormerGuests(model, await this.#items(host, "get former-guests"))];
  }

  async #compareBackups(host: string): Promise<string[]> {
    const model = this.#model;
    if (!model.hasBackups || model.backups.length === 0) return [];
    const lists = guestNames.map(async (name) =>
      misassigned(model, name, await this.#items(host, `backup list ${name}`)),
    );
    return (await Promise.all(lists)).flat();
  }

  /** These commands run after every step, so they are not logged. */
  async #items<Item>(host: string, line: string): Promise<Item[]> {
    const { code, output } = await this.#site.host(host).berth(`${line} -o json`);
    if (code !== 0) throw new Error(`${host}# berth ${line}: ${output}`);
    return JSON.parse(/^\{.*\}/ms.exec(output)?.[0] ?? output).items;
  }
}
