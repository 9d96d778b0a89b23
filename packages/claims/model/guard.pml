/*
 * One guest on a host whose agent, dead-man and feeder may each hang at any time (docs/internals/protocol.md, step 27).
 *
 * lease.pml shows that a fence comes no sooner than D_A after the last renewal, so the voters are one counter here.
 * Unlike there, time passes whatever the host does: only the watchdog device is certain to act. The feeder's check and
 * its feed are one step. Invariant: the successor never executes the guest while the owner does.
 *
 * Weakenings: UNARMED (a resume does not wait for the device), LATEFEED (the device is fed for all of K + W), STALE (a
 * verdict outlives a lease), BLIND (a verdict without a stopped guest), NOWAIT (the successor ignores a slow device),
 * PASSES (an unguarded claim passes on after a fence), UNSTATED (a guest resumes on a host that has lost its device,
 * before its claim says so).
 */
#define TF 2 /* T_fence */
#ifndef ALLOWED
#define ALLOWED 2 /* K + W */
#endif
#ifndef TIMEOUT
#define TIMEOUT 2 /* of the device */
#endif
#define highest(a, b) ((a) > (b) -> (a) : (b))
#ifdef LATEFEED
#define LAG ALLOWED
#else
#define LAG highest(0, ALLOWED - TIMEOUT)
#endif
#ifdef NOWAIT
#define WAIT 0
#else
#define WAIT highest(0, TIMEOUT - ALLOWED)
#endif

byte lease;      /* ticks left at the host */
byte permit;     /* ticks for which the lease lets the feeder feed */
byte grant;      /* ticks until the voters fence the host */
byte timer;      /* ticks until the reset; 0 while the device is closed */
byte waiting;    /* ticks for which the successor still waits */
bit hasDevice = 1, statesGuard = 1;
bit listed, executes, verdict, isOff, isFenced, successorExecutes;

#if defined(UNARMED)
#define mayExecute (hasDevice || !statesGuard)
#elif defined(UNSTATED)
#define mayExecute (!hasDevice || timer > 0)
#else
#define mayExecute (hasDevice -> timer > 0 : !statesGuard)
#endif
#ifdef PASSES
#define mayPassOn (waiting == 0)
#else
#define mayPassOn (isOff || (statesGuard && waiting == 0))
#endif
#ifdef BLIND
#define isStopped true
#else
#define isStopped (!executes)
#endif

inline powerOff() { isOff = 1; executes = 0; timer = 0; verdict = 0 }

init {
  do
  /* the agent renews, lists the guest, rewrites its claim, resumes and suspends */
  :: d_step { !isOff && !isFenced -> lease = TF; permit = TF + LAG; grant = TF + ALLOWED;
#ifndef STALE
       verdict = 0
#endif
     }
  :: d_step { !isOff && lease > 0 -> listed = 1 }
  :: d_step { !isOff && !executes -> listed = 0 }
  :: d_step { !isOff && !isFenced -> statesGuard = hasDevice }
  :: d_step { !isOff && lease > 0 && listed && mayExecute -> assert(!successorExecutes); executes = 1 }
  :: d_step { executes -> executes = 0 }
  /* the dead-man */
  :: d_step { !isOff && lease == 0 && isStopped -> verdict = 1 }
  /* the feeder arms, feeds and disarms the device; a closed device can break, or be repaired */
  :: d_step { !isOff && hasDevice && listed && (permit > 0 || verdict) -> timer = TIMEOUT }
  :: d_step { !listed -> timer = 0 }
  :: d_step { timer == 0 && !executes -> hasDevice = !hasDevice }
  /* the voters fence the host; a fence device, or an operator who then confirms it, switches it off */
  :: d_step { !isFenced && grant == 0 -> isFenced = 1; waiting = WAIT }
  :: d_step { !isOff -> powerOff() }
  :: d_step { isFenced && mayPassOn -> assert(!executes); successorExecutes = 1 }
  /* time passes */
  :: d_step { true ->
       lease = highest(0, lease - 1); permit = highest(0, permit - 1);
       grant = highest(0, grant - 1); waiting = highest(0, waiting - 1);
       if :: timer == 1 -> powerOff() :: timer > 1 -> timer-- :: else fi }
  od
}
