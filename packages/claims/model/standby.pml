/*
 * The standby of one voter (docs/internals/protocol.md, step 24). lease.pml rests on one property of a voter: once it
 * has acknowledged a fence, no lease that it granted is still running. This model checks that property while the
 * voter's agent crashes and restarts any number of times, and its standby is preempted between any two steps. The host
 * may be under a standby too, so the voter also resumes a grant that has expired.
 *
 * Times count down, and D is D_A. A seal or a newer incarnation ends grants in the same way as the fence.
 */
#define D 3
#define DOWN(t) t = (t > 0 -> t - 1 : 0)
#define RAISE(t, to) t = (t < to -> to : t)

byte lease;              /* how long the host may still execute on this voter's grants */
byte request;            /* the same for the request that the standby is handling */
byte grant, quarantine;  /* in the agent's memory */
byte extendable;         /* the lease thread's copy of a resumed grant */
bool lapsed;             /* the lease thread has reported a request that found no valid grant */
bool onDuty = true;      /* the duty file names a running agent */
bool listed = true;      /* the charter lists the incarnation */
bool fenced;             /* on disk */
bool acknowledged;

active proctype clock() {
  do
  :: d_step { DOWN(lease); DOWN(request); DOWN(grant); DOWN(quarantine); DOWN(extendable) }
  :: assert(!acknowledged || lease == 0)
  od
}

active proctype agent() {
serving:
  do
  :: d_step { !fenced -> grant = D; lease = D }
  :: d_step { /* the lease thread extends a forgotten grant */
       !fenced && quarantine > 0 -> lease = D;
#ifndef UNREPORTED
       grant = D
#endif
     }
  :: d_step { /* the report may wait while the main thread fences the host */
#ifdef CHECKEDEARLY
       !fenced &&
#endif
       extendable == 0 -> lapsed = true
     }
  :: d_step { /* the main thread resumes the grant */
       lapsed -> lapsed = false;
       if
#if defined(UNFENCES) || defined(CHECKEDEARLY)
       :: true ->
#else
       :: fenced
       :: !fenced ->
#endif
#ifndef UNRECORDED
          grant = D;
#endif
          extendable = D
       fi
     }
  :: d_step { extendable > 0 -> lease = D; grant = D; extendable = D } /* step 17 */
  :: grant == 0 && quarantine == 0 ->
#ifndef STALE
     listed = false;
#endif
     if :: fenced = true :: goto crashed fi;
     if :: acknowledged = true :: goto crashed fi
  :: goto crashed
  od;
crashed:
  atomic { onDuty = false; grant = 0; extendable = 0; lapsed = false };
#ifdef EARLY
  quarantine = D;
  onDuty = true;
#else
  onDuty = true;
  quarantine = D;
#endif
  if :: listed = !fenced; goto serving :: goto crashed fi
}

active proctype standby() {
  bool absent, allowed;
  do
  ::
#if defined(CACHED)
     absent = !onDuty; request = D; allowed = listed;
#elif defined(CHARTERFIRST)
     request = D; allowed = listed; absent = !onDuty;
#else
     request = D; absent = !onDuty; allowed = listed;
#endif
     if
     :: absent && allowed -> RAISE(lease, request)
     :: else
     fi
  od
}
