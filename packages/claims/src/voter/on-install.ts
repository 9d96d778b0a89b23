/**
 * Installs the merged state of a sealed majority page by page, and activates it as a whole (protocol, step 11). A voter
 * that is in both sets keeps its own state where that is newer: registers are acceptor states, so the higher ballot
 * always wins.
 */

import { after, type Now } from "../base/time.ts";
import type { Configuration, GuestId } from "../base/types.ts";
import type { Activate, ActivateReply, Install, InstallReply, SnapshotPage } from "../formats/messages.ts";
import type { VoterDependencies } from "./dependencies.ts";
import { addsTo, mergeHost, mergeRegister } from "./merge.ts";
import { pageKey, type VoterState } from "./state.ts";

/**
 * Persists one page, leaving as little work as possible to the activation, during which no leases are granted. A voter
 * outside the old set merges the registers immediately. A voter that may still serve the old set would break its
 * promises that way, so it stages the registers that it lacks.
 */
export function onInstall(deps: VoterDependencies, request: Install): InstallReply | undefined {
  const { state, outbox, rules } = deps;
  const { fleet, cfg, life, next, copy, pageNumber, page } = request;
  if (!isForMe(deps, next)) return undefined;
  if (!isActiveFor(state, next)) {
    const registers = page.registers.filter(({ guest, register }) => addsTo(state.registers.get(guest), register));
    const mergesNow = rules.mergesBeforeActivation(state.disk, next);
    if (mergesNow) applyPage(deps, { hosts: [], registers });
    const value = isReplacedByCopy(deps, next) ? page : { ...page, registers: mergesNow ? [] : registers };
    state.pages.set(pageKey(copy, pageNumber), value);
    outbox.persist({ kind: "voter-page", copy, pageNumber, value });
  }
  return { kind: "install-reply", fleet, cfg, life, voter: state.disk, copy, pageNumber };
}

/** Activates the new configuration if all pages of the copy are present. The voter then begins a full quarantine. */
export function onActivate(deps: VoterDependencies, request: Activate, now: Now): ActivateReply | undefined {
  const { state, outbox, membership, rules } = deps;
  if (!isForMe(deps, request.next)) return undefined;
  const { fleet, cfg, life, copy, pageCount, next } = request;
  const header = { kind: "activate-reply", fleet, cfg, life, voter: state.disk, copy } as const;
  if (isActiveFor(state, next)) return { ...header, active: true };
  const pages = collectPages(state, copy, pageCount);
  if (pages === undefined) return { ...header, active: false };
  if (isReplacedByCopy(deps, next)) dropUncopied(deps, pages);
  for (const page of pages) applyPage(deps, page);
  state.activeCfg = next.number;
  outbox.persist({ kind: "voter-active", value: { cfg: next.number } });
  forgetChange(deps);
  state.leases.clear();
  for (const host of next.reset?.deadHosts ?? []) state.long.end(host, Number.MAX_SAFE_INTEGER, now);
  state.lastRenewalAt.clear();
  state.quarantineUntil = after(now, rules.quarantineMs(next));
  membership.adopt(next);
  outbox.log({
    level: "info",
    code: "VOTER_ACTIVATED",
    text: `this voter joins configuration ${next.number}, and votes after its quarantine`,
  });
  return { ...header, active: true };
}

/**
 * Whether the copy replaces this voter's registers, in which case it stages complete pages. After a `reset-quorum` the
 * copy may lack chosen values, so every voter keeps its own.
 */
function isReplacedByCopy({ state, rules }: VoterDependencies, next: Configuration): boolean {
  return next.reset === undefined && rules.replacesOwnRegisters(state.activeCfg === next.number - 1);
}

/**
 * Drops registers that the copy lacks. They are left from an earlier membership or an abandoned change, and may have
 * been deleted since (protocol, step 18).
 */
function dropUncopied({ state, outbox }: VoterDependencies, pages: readonly SnapshotPage[]): void {
  const hasValue = new Map<GuestId, boolean>();
  for (const { registers } of pages)
    for (const { guest, register } of registers)
      hasValue.set(guest, hasValue.get(guest) === true || register.value !== undefined);
  for (const [guest, own] of state.registers) {
    if (hasValue.has(guest) && (hasValue.get(guest) === true || own.value === undefined)) continue;
    state.registers.delete(guest);
    outbox.persist({ kind: "voter-register", guest, value: null });
  }
}

function isForMe({ state, rules }: VoterDependencies, next: Configuration): boolean {
  return rules.answersFor(state.disk, next);
}

function isActiveFor(state: VoterState, next: Configuration): boolean {
  return state.activeCfg !== undefined && state.activeCfg >= next.number;
}

function collectPages(state: VoterState, copy: string, pageCount: number): readonly SnapshotPage[] | undefined {
  const pages: SnapshotPage[] = [];
  for (let n = 0; n < pageCount; n += 1) {
    const page = state.pages.get(pageKey(copy, n));
    if (page === undefined) return undefined;
    pages.push(page);
  }
  return pages;
}

function applyPage({ state, outbox }: VoterDependencies, page: SnapshotPage): void {
  for (const { host, known } of page.hosts) {
    const value = mergeHost(state.hosts.get(host), known);
    state.hosts.set(host, value);
    outbox.persist({ kind: "voter-host", host, value });
  }
  for (const { guest, register } of page.registers) {
    if (!addsTo(state.registers.get(guest), register)) continue;
    const value = mergeRegister(state.registers.get(guest), register);
    state.registers.set(guest, value);
    outbox.persist({ kind: "voter-register", guest, value });
  }
}

function forgetChange({ state, outbox }: VoterDependencies): void {
  for (const key of state.pages.keys()) {
    const cut = key.lastIndexOf("/");
    outbox.persist({
      kind: "voter-page",
      copy: key.slice(0, cut),
      pageNumber: Number(key.slice(cut + 1)),
      value: null,
    });
  }
  state.pages.clear();
  state.sealed = undefined;
  state.next = { promised: { n: 0, host: "", life: 0 } };
  outbox.persist({ kind: "voter-sealed", value: null });
  outbox.persist({ kind: "voter-next", value: null });
}
