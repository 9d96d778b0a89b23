/**
 * In gossip mode, a copy that has run yields only to a report that its author has confirmed since the conflict was
 * seen. The arrival of a report proves nothing, because peers relay the last adverts of a dead host long afterwards.
 *
 * The outranked host asks by publishing its guest advert again. The other host answers with a tag in its host advert
 * that names the versions of both guest adverts, so an answer cannot be older than its question. Both are ordinary
 * gossip, which every release relays and repairs, so the two hosts need no direct link. If they have one, both also
 * use it, because an overloaded host delays its batches of gossip by seconds.
 */

import type { Now } from "../../base/time.ts";
import type { GuestId, HostId } from "../../base/types.ts";
import { decodeHostAdvert } from "../../formats/host-adverts.ts";
import type { GossipEntry } from "../../formats/messages.ts";
import { guestKey } from "../../formats/messages.ts";
import { hashText } from "../../placement/rendezvous.ts";
import type { ControllerContext } from "../context.ts";
import { endCondition, noteCondition } from "../state/conditions.ts";
import { effectivePromise, type GuestState } from "../state.ts";
import { freshMs } from "./copies.ts";
import { advertisedCopy, type Copy, compareCopies } from "./survivor-order.ts";

/** Answers in one host advert, where they displace placement keys. Others follow as the first copies end. */
const answersMax = 64;

/** Asks the hosts whose copies outrank this one, unless a question is open. Returns when it was asked (boot time). */
export function askRivals(context: ControllerContext, g: GuestState, rivals: readonly Copy[], now: Now): number {
  if (g.outrankedSinceMs !== undefined && isExpired(context, g.outrankedSinceMs, now))
    endCondition(g, "outrankedSinceMs");
  if (g.outrankedSinceMs === undefined) {
    context.gossip.republish(guestKey(g.guest));
    for (const { host } of rivals) context.gossip.sendDirectly(guestKey(g.guest), host);
  }
  return noteCondition(g, "outrankedSinceMs", now);
}

/** Releases up to 0.2.0+e1c7737 answer no question. Their adverts still arrive, so that a second copy ends. */
export function runsOlderRelease({ gossip }: ControllerContext, host: HostId): boolean {
  const advert = gossip.store.hosts.get(host);
  return advert !== undefined && decodeHostAdvert(advert).answers === undefined;
}

export function hasConfirmed({ gossip: { store }, self }: ControllerContext, g: GuestState, host: HostId): boolean {
  const question = store.get(self, guestKey(g.guest));
  const report = store.get(host, guestKey(g.guest));
  const advert = store.hosts.get(host);
  if (question === undefined || report === undefined || advert === undefined) return false;
  return decodeHostAdvert(advert).answers?.has(answerOf(question, report)) === true;
}

interface Answer {
  readonly to: HostId;
  readonly text: string;
}

/** The answers that this host advertises. */
export class Answers {
  readonly #context: ControllerContext;
  /** The guests that may have an open question. */
  readonly #contested = new Set<GuestId>();
  #current: readonly string[] = [];

  constructor(context: ControllerContext) {
    this.#context = context;
  }

  get current(): readonly string[] {
    return this.#current;
  }

  /** Called when any host's advert of the guest has changed. */
  consider(guest: GuestId): void {
    this.#contested.add(guest);
  }

  /** Returns whether the answers have changed. This host's guest adverts must be current. */
  update(now: Now): boolean {
    if (this.#contested.size === 0) return false;
    const answers: Answer[] = [];
    for (const guest of this.#contested) {
      if (answers.length >= answersMax) break;
      const g = this.#context.all.get(guest);
      const due = g === undefined ? [] : answersFor(this.#context, g, now);
      if (due.length === 0) this.#contested.delete(guest);
      // A copy that is being suspended or destroyed must not end another one.
      else if (now.bootMs >= (g?.forced?.againMs ?? 0)) answers.push(...due);
    }
    const before = this.#current;
    this.#current = answers.map(({ text }) => text);
    if (this.#current.join() === before.join()) return false;
    for (const { to, text } of answers) if (!before.includes(text)) this.#context.gossip.sendDirectly("host", to);
    return true;
  }
}

function answersFor(context: ControllerContext, g: GuestState, now: Now): readonly Answer[] {
  const { gossip, self } = context;
  const key = guestKey(g.guest);
  const report = gossip.store.get(self, key);
  if (report?.body?.kind !== "guest") return [];
  const own = advertisedCopy(self, report.body);
  if (own === undefined) return [];
  const keep = effectivePromise(g)?.keep ?? "longest_running";
  const answers: Answer[] = [];
  for (const [host, advert] of gossip.store.guest(g.guest)) {
    if (host === self || advert.mode !== "gossip" || advert.state === "off") continue;
    const question = gossip.store.get(host, key);
    const rival = advertisedCopy(host, advert);
    if (question === undefined || rival === undefined) continue;
    if (isExpired(context, gossip.arrivedMs(host, key) ?? 0, now)) continue;
    if (compareCopies(g.guest, keep, own, rival) < 0) answers.push({ to: host, text: answerOf(question, report) });
  }
  return answers;
}

/** A question is open for as long as gossip may take to go there and back. */
function isExpired(context: ControllerContext, askedMs: number, now: Now): boolean {
  return now.bootMs - askedMs >= 2 * freshMs(context);
}

function answerOf(question: GossipEntry, report: GossipEntry): string {
  const versions = [question.key, question.origin, question.life, question.seq, report.life, report.seq];
  return hashText(versions.join("\n")).toString(36);
}
