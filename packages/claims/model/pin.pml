/*
 * Pinned claims (docs/internals/protocol.md). One guest has an owner, and a rival that is another host or the owner's
 * clone.
 *
 * lease.pml shows that the register is atomic, and that a guest on the dead-man's list stops before its host can be
 * fenced. This model takes both as given. A write may take effect at any later time, or never, and its reply may be
 * lost. The rival may claim whatever policy says.
 *
 * Weakenings: EARLY, IGNORES, UNLISTED, UNLEASED, RESETDROPS, OLDCONFIRM.
 */
mtype = { none, requested, chosen, withdrawn, pins, unpins, reclaims };

bool mine = true, pinned;      /* the register: it names the owner's run, and has a pin */
byte registerInc = 1;
byte inc = 1, claimInc = 1, fenced, confirmed;
bool leased = true, listed = true, runs = true, rivalRuns, powered = true;
bool covered;                  /* the guest was listed when the lease expired, so D_A covers its stop */
mtype pin = none, write = none, reply = none;

#ifdef UNLEASED
#define MAYUNPIN true
#else
#define MAYUNPIN leased
#endif
#if defined(IGNORES)
#define MAYTAKE true
#elif defined(OLDCONFIRM)
#define MAYTAKE (!pinned || confirmed > 0)
#else
#define MAYTAKE (!pinned || confirmed >= registerInc)
#endif

inline lapse() { leased = false; covered = listed }

active proctype fleet() {
end:
  do
  :: atomic { leased -> lapse() }
  :: atomic { powered && !leased && fenced < inc -> leased = true }
  :: atomic { !leased && listed -> runs = false }
  :: atomic { leased && claimInc == inc -> runs = true }
  :: atomic { !leased && !(covered && runs) -> fenced = inc }

  /* The owner pins and unpins. A new ballot ends its earlier one. */
  :: atomic { leased && claimInc == inc && pin != chosen -> pin = requested; write = pins; reply = none;
#ifdef EARLY
       listed = false
#endif
     }
  :: atomic { leased && reply == pins && pin == requested -> pin = chosen; listed = false; reply = none }
  /* A slow disk can delay the new list beyond the lease under which the owner decided to unpin. */
  :: atomic { powered && claimInc == inc && (pin == chosen || pin == requested) -> pin = withdrawn;
#ifndef UNLISTED
       listed = true
#endif
     }
  :: atomic { pin == withdrawn && claimInc == inc && MAYUNPIN -> write = unpins; reply = none }
  :: atomic { reply == unpins && pin == withdrawn -> pin = none; listed = true; reply = none }
  :: atomic { mine && (write == pins || write == unpins) -> pinned = (write == pins); reply = write; write = none }

  /* Only a chosen pin lets the guest outlive its incarnation. The next one needs the pin to claim it again. */
  :: atomic { powered && fenced == inc && inc < 3 ->
       if :: pin != chosen -> runs = false; pin = none; listed = true :: else fi; inc++; covered = false }
  :: atomic { leased && claimInc < inc && pin == chosen -> write = reclaims; reply = none }
  :: atomic { write == reclaims && mine && pinned -> registerInc = inc; reply = write; write = none }
  :: atomic { reply == reclaims && registerInc == inc -> claimInc = inc; reply = none }

  /* The host dies, an operator confirms that, and it boots and claims the guest anew. */
  :: atomic { powered -> powered = false; runs = false; pin = none; listed = true; reply = none; lapse() }
  :: atomic { !powered -> confirmed = inc; fenced = inc }
  :: atomic { !powered && inc < 3 -> powered = true; fenced = inc; inc++; write = none }
  :: atomic { leased && mine && claimInc < inc && pin == none -> registerInc = inc; claimInc = inc; write = none }

  /* A reset of the quorum fences every host, and may start from a voter that missed the pin. */
  :: atomic { !leased && !(covered && runs) -> fenced = inc; write = none;
#ifdef RESETDROPS
       pinned = false
#else
       pinned = mine && pin != none
#endif
     }

  :: atomic { mine && fenced >= registerInc && MAYTAKE -> mine = false; pinned = false; rivalRuns = true }
  :: assert(!(runs && rivalRuns))
  od
}
