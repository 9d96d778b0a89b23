/*
 * One host, three voters: the long lease of a hold (docs/internals/protocol.md, step 15).
 *
 * Invariant: the host executes no guest once a majority has fenced it, or once new voters may fence it. lease.pml shows
 * that a lease needs to guarantee nothing more. A new incarnation is admitted exactly when a fence would be granted, so
 * a reboot or a clone of the host is modeled as a fence.
 *
 * Time advances in ticks; all other steps are instantaneous and happen in any order. The host sends ASKS requests,
 * which take a long lease or return it. Every request and reply stays in the network forever, so it may arrive late,
 * twice or never. Voters restart any number of times, and persist the remaining time at arbitrary points. They know
 * only leases and no hold orders, so the model allows more than the program. Voters differ only in their state, so they
 * are sorted after each step (symmetry reduction). Clocks do not drift.
 *
 * Weakenings: FORGETS (long leases are not persisted), ONEACK (one voter grants a long lease), NOCUT (the host keeps a
 * lease that it returned), ANYORDER (a delayed request replaces a later one), OLDACK (a reply to an earlier request
 * counts), NOREST (a voter ends a returned lease immediately), SEALS (a voter change during a long lease).
 */
#define TF 1
#define DA (TF + 1)
#define LONG 3
#ifndef ASKS
#define ASKS 3
#endif

typedef Voter {
  byte lease;   /* ticks of the ordinary lease, or of the quarantine */
  byte held;    /* ticks of the long lease */
  byte noted;   /* the persisted value of held */
  byte attempt; /* the request that set the long lease */
  byte acked;   /* one bit for each request that this voter granted */
  byte over     /* 1: has fenced the host; 2: is sealed */
};
Voter v[3];
byte swap, n; /* scratch: 0 between two steps */

byte asked;       /* requests so far; odd ones are for a long lease, even ones return it */
byte offered;     /* remaining ticks of the last requested long lease */
byte until = TF;  /* ticks of the host's lease */
bool executes = true;
byte newVoters = DA; /* the new voters' quarantine, which begins when a majority is sealed */

#define KEY(i) (((((v[i].over * 16 + v[i].acked) * 8 + v[i].attempt) * 8 + v[i].noted) * 8 + v[i].held) * 8 + v[i].lease)
#define SWAP(i, j, f) swap = v[i].f; v[i].f = v[j].f; v[j].f = swap
#define COUNT(how) ((v[0].over == how) + (v[1].over == how) + (v[2].over == how))
#define ACKS(a) ((v[0].acked >> (a) & 1) + (v[1].acked >> (a) & 1) + (v[2].acked >> (a) & 1))
#define LESS(x) x = (x > 0 -> x - 1 : 0)
#ifdef ONEACK
#define NEEDED 1
#else
#define NEEDED 2
#endif
#ifdef ANYORDER
#define INORDER(i, a) true
#else
#define INORDER(i, a) (a >= v[i].attempt)
#endif
#ifdef SEALS
#define MAYSEAL(i) true
#else
#define MAYSEAL(i) (v[i].held == 0)
#endif

inline order(i, j) {
  if
  :: KEY(i) > KEY(j) -> SWAP(i, j, lease); SWAP(i, j, held); SWAP(i, j, noted); SWAP(i, j, attempt); SWAP(i, j, acked); SWAP(i, j, over)
  :: else
  fi
}

inline check() {
  order(0, 1); order(1, 2); order(0, 1); swap = 0; n = 0;
  assert(!(executes && (COUNT(1) >= 2 || newVoters == 0)))
}

inline grant(i, a) {
  d_step {
    v[i].over == 0 && a <= asked && INORDER(i, a) ->
#ifndef NOREST
    v[i].lease = (v[i].held > 0 -> DA : v[i].lease);
#endif
    v[i].held = (a % 2 -> LONG + 1 : 0);
    v[i].noted = v[i].held;
    v[i].attempt = a;
    v[i].acked = v[i].acked | (a % 2) << a;
    check()
  }
}

inline end(i, how) {
  v[i].over = how; v[i].lease = 0; v[i].held = 0; v[i].noted = 0; v[i].attempt = 0; check()
}

inline voter(i) {
  if
  :: grant(i, 1)
  :: grant(i, 2)
  :: grant(i, 3)
  :: d_step { v[i].noted != v[i].held -> v[i].noted = v[i].held; check() }
  :: d_step { /* a restart */
       v[i].over == 0 ->
#ifdef FORGETS
       v[i].noted = 0;
#endif
       v[i].held = v[i].noted; v[i].lease = DA; check()
     }
  :: d_step { v[i].over == 0 && v[i].lease == 0 && v[i].held == 0 -> end(i, 1) }
  :: d_step { v[i].over == 0 && MAYSEAL(i) -> end(i, 2) }
  fi
}

inline renew(i, j) {
  d_step {
    v[i].over == 0 && v[j].over == 0 ->
    v[i].lease = DA; v[j].lease = DA; until = (until > TF -> until : TF); executes = true; check()
  }
}

active proctype fleet() {
  d_step { for (n : 0 .. 2) { v[n].lease = DA }; n = 0 };
  do
  :: voter(0)
  :: voter(1)
  :: voter(2)
  :: renew(0, 1)
  :: renew(0, 2)
  :: renew(1, 2)
  :: d_step {
       asked < ASKS -> asked++;
       if
       :: asked % 2 -> offered = LONG
       :: else ->
#ifndef NOCUT
          until = (until > TF -> TF : until);
#endif
#ifndef OLDACK
          offered = 0;
#endif
          skip
       fi
     }
  :: d_step { offered > until && ACKS(asked - 1 | 1) >= NEEDED -> until = offered; executes = true; check() }
  :: d_step { /* a tick; the dead-man stops the guests within one tick of the lease's end */
       executes = executes && until > 0;
       LESS(until); LESS(offered);
       for (n : 0 .. 2) { LESS(v[n].lease); LESS(v[n].held) };
       if :: COUNT(2) >= 2 -> LESS(newVoters) :: else fi;
       check()
     }
  od
}
