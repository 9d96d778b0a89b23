/** Judges the backups after each step: what the storage has, and whose they are said to be. */
import { until } from "../support/until.ts";
import { BackupOracle, type ListedBackup, misassigned } from "./oracle/backups.ts";
import { guestNames, type Model } from "./oracle/model.ts";
import type { Report } from "./oracle/oracle.ts";
import type { Site } from "./site/site.ts";

/** A host's view of the step may lag, so a difference counts only if it lasts this long. */
const lagMs = 12_000;

export class BackupRules {
  readonly #site: Site;
  readonly #model: Model;
  readonly #report: Report;
  readonly #oracle: BackupOracle;
  /** The differences that were reported, and so are not waited for again. */
  readonly #reported = new Set<string>();

  constructor(site: Site, model: Model, report: Report) {
    this.#site = site;
    this.#model = model;
    this.#report = report;
    this.#oracle = new BackupOracle(model, report);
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
    if (host === undefined || !model.hasBackups || model.backups.length === 0) return;
    let differences: string[] = [];
    const agrees = async () => {
      differences = (await this.#differences(host)).filter((text) => !this.#reported.has(text));
      return differences.length === 0;
    };
    await until("the lists agree", agrees, lagMs * site.equipment.slowness, 1_000).catch((error) => {
      if (differences.length === 0) throw error;
    });
    for (const text of differences) {
      this.#reported.add(text);
      this.#report("backup owner", text);
    }
  }

  async #differences(host: string): Promise<string[]> {
    const lists = guestNames.map(async (name) => {
      const { code, output } = await this.#site.host(host).berth(`backup list ${name} -o json`);
      if (code !== 0) return [`the backups of ${name} cannot be listed: ${output}`];
      const { items }: { items: ListedBackup[] } = JSON.parse(/^\{.*\}/ms.exec(output)?.[0] ?? output);
      return misassigned(this.#model, name, items);
    });
    return (await Promise.all(lists)).flat();
  }
}
