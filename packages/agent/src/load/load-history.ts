/** A day of one guest's or host's load in about 4 KiB: the last hour by minute, and the day by quarter of an hour. */

export const minutesPerDay = 1_440;
const minutesPerHour = 60;
const minutesPerQuarter = 15;

/** The mean use over a period. A figure that was never measured in it is null. Sent to peers and in the API. */
export interface Usage {
  /** How many minutes of the period were measured. */
  readonly minutes: number;
  /** 1.5 means one and a half CPUs. */
  readonly cpus_used: number | null;
  /** That of the busiest minute. */
  readonly cpus_used_peak: number | null;
  /** A guest's figure is the resident memory of its process. */
  readonly memory_used_bytes: number | null;
  /** Reads and writes. A host's figures for disks and network are the sums of its guests. */
  readonly disk_bytes_per_second: number | null;
  readonly iops: number | null;
  /** Both directions. */
  readonly network_bytes_per_second: number | null;
}

export const graphed = ["cpus_used", "memory_used_bytes", "disk_bytes_per_second", "network_bytes_per_second"] as const;
export type Graphed = (typeof graphed)[number];
/** Oldest first. Null stands for a time without a sample. Sent to peers. */
export type Series = Readonly<Record<Graphed, readonly (number | null)[]>>;

const means = [...graphed, "iops"] as const;
const fields = [...means, "cpus_used_peak", "minutes"] as const;

/** One minute's use. NaN stands for a figure that could not be measured. */
export type Sample = Readonly<Record<(typeof means)[number], number>>;

/** Each mean is weighted by the minutes of the parts that have it. */
export function combineUsage(parts: readonly Usage[]): Usage {
  const mean = (field: (typeof means)[number], steps = 1) => {
    let [sum, minutes] = [0, 0];
    for (const part of parts) {
      const value = part[field];
      if (value === null) continue;
      sum += value * part.minutes;
      minutes += part.minutes;
    }
    return minutes === 0 ? null : Math.round((steps * sum) / minutes) / steps;
  };
  const peak = parts.reduce((most, part) => Math.max(most, part.cpus_used_peak ?? -1), -1);
  return {
    minutes: parts.reduce((sum, { minutes }) => sum + minutes, 0),
    cpus_used: mean("cpus_used", 1_000),
    cpus_used_peak: peak < 0 ? null : Math.round(1_000 * peak) / 1_000,
    memory_used_bytes: mean("memory_used_bytes"),
    disk_bytes_per_second: mean("disk_bytes_per_second"),
    iops: mean("iops", 10),
    network_bytes_per_second: mean("network_bytes_per_second"),
  };
}

export function mapSeries(points: (field: Graphed) => readonly (number | null)[]): Series {
  return Object.fromEntries(graphed.map((field) => [field, points(field)])) as Record<Graphed, (number | null)[]>;
}

/** The newest entries of a sequence, by their numbers in it. */
class Ring {
  readonly #size: number;
  readonly #values: Float32Array;
  #newest = -1;

  constructor(size: number) {
    this.#size = size;
    this.#values = new Float32Array(size * fields.length);
  }

  /** Numbers must not decrease. */
  set(number: number, entry: Readonly<Record<keyof Usage, number | null>>): void {
    for (let skipped = Math.max(this.#newest + 1, number - this.#size); skipped < number; skipped += 1)
      this.#values.fill(0, this.#offset(skipped), this.#offset(skipped) + fields.length);
    this.#values.set(
      fields.map((field) => entry[field] ?? Number.NaN),
      this.#offset(number),
    );
    this.#newest = number;
  }

  /** Returns nothing for a number that was skipped, or that is no longer kept. */
  get(number: number): Usage | undefined {
    if (number < 0 || number > this.#newest || number <= this.#newest - this.#size) return undefined;
    const value = (field: keyof Usage) => {
      const stored = this.#values[this.#offset(number) + fields.indexOf(field)] ?? Number.NaN;
      return Number.isNaN(stored) ? null : stored;
    };
    const minutes = value("minutes");
    if (!minutes) return undefined;
    return {
      minutes,
      cpus_used: value("cpus_used"),
      cpus_used_peak: value("cpus_used_peak"),
      memory_used_bytes: value("memory_used_bytes"),
      disk_bytes_per_second: value("disk_bytes_per_second"),
      iops: value("iops"),
      network_bytes_per_second: value("network_bytes_per_second"),
    };
  }

  #offset(number: number): number {
    return (number % this.#size) * fields.length;
  }
}

/** Minutes are numbered from 0 by the caller. Periods of more than an hour are rounded up to quarters. */
export class LoadHistory {
  readonly #minutes = new Ring(minutesPerHour);
  /** The quarter of the newest sample is still in `#minutes` only. */
  readonly #quarters = new Ring(minutesPerDay / minutesPerQuarter);
  #newest = -1;

  get newestMinute(): number {
    return this.#newest;
  }

  add(minute: number, sample: Sample): void {
    const open = quarterOf(this.#newest);
    if (open >= 0 && quarterOf(minute) > open) this.#quarters.set(open, this.#openQuarter());
    this.#minutes.set(minute, { ...sample, cpus_used_peak: sample.cpus_used, minutes: 1 });
    this.#newest = minute;
  }

  /** The period ends with the minute `now`. */
  usage(now: number, minutes: number): Usage {
    return combineUsage(this.#entries(now, minutes).filter((entry) => entry !== undefined));
  }

  series(now: number, minutes: number): Series {
    const entries = this.#entries(now, minutes);
    return mapSeries((field) =>
      entries.map((entry) => {
        const value = entry?.[field] ?? null;
        return value && Number(value.toPrecision(4));
      }),
    );
  }

  #entries(now: number, minutes: number): (Usage | undefined)[] {
    if (minutes <= minutesPerHour) return endingWith(now, minutes).map((minute) => this.#minutes.get(minute));
    // The current quarter has only begun, so it does not count toward the period unless that would exceed a day.
    const count = Math.min(Math.ceil((minutes - 1) / minutesPerQuarter) + 1, minutesPerDay / minutesPerQuarter);
    return endingWith(quarterOf(now), count).map((quarter) =>
      quarter === quarterOf(this.#newest) ? this.#openQuarter() : this.#quarters.get(quarter),
    );
  }

  #openQuarter(): Usage {
    const minutes = endingWith(this.#newest, (this.#newest % minutesPerQuarter) + 1);
    return combineUsage(minutes.flatMap((minute) => this.#minutes.get(minute) ?? []));
  }
}

function quarterOf(minute: number): number {
  return Math.floor(minute / minutesPerQuarter);
}

function endingWith(last: number, count: number): number[] {
  return Array.from({ length: count }, (_, index) => last - count + 1 + index);
}
