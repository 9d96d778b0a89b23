#!/bin/sh
# Checks the models with Spin (Debian: apt-get install spin gcc). Usage: ./check.sh [memory in MB, default 6000].
# Within the bounds below, the protocol holds in every reachable state (up to 64-bit hash collisions), and each
# weakening is caught with its shortest counterexample. test/bench/README.md gives the size of the searches.
set -eu
case ${1:-} in -h | --help) exec sed -n '2,/^set /s/^# \{0,1\}//p' "$0" ;; esac
here=$(cd "$(dirname "$0")" && pwd)
memory=${1:-6000}
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$work"
status=0
build() { # CFLAGS FLAGS...
  cflags=$1
  shift
  spin -a "$@" "$model" >/dev/null
  cc -w -O2 -DSAFETY -DNOREDUCE -DHC4 -DMEMLIM="$memory" $cflags -o pan pan.c
}
figures() { # parses states, depth, memory and time from pan's output
  states=$(sed -n 's/ *\([0-9.e+]*\) states, stored.*/\1/p' out | head -1)
  depth=$(sed -n 's/.*depth reached \([0-9]*\),.*/\1/p' out | head -1)
  megabytes=$(sed -n 's/ *\([0-9]*\)[0-9.]*.total actual memory usage.*/\1/p' out | head -1)
  seconds=$(sed -n 's/pan: elapsed time \([0-9.e+]*\) seconds.*/\1/p' out | head -1)
}
holds() { # SENTENCE FLAGS...: exhaustive depth-first search
  sentence=$1
  shift
  build "" "$@"
  ./pan -m5000000 -w24 >out 2>&1 || true
  figures
  if grep -q "errors: 0" out && ! grep -q "not completed\|depth too small\|reached -DMEMLIM\|out of memory" out; then
    echo "$sentence ($*): holds in all $states states, depth $depth, $megabytes MB, $seconds s"
  else echo "$sentence ($*): VIOLATED, OR SEARCH INCOMPLETE"; status=1; fi
}
breaks() { # SENTENCE FLAGS...: breadth-first search for the shortest counterexample
  sentence=$1
  shift
  build -DBFS "$@"
  ./pan -w24 >out 2>&1 || true
  figures
  if grep -q "assertion violated" out; then echo "$sentence ($*): caught after $depth steps, $states states, $seconds s"
  else echo "$sentence ($*): NOT CAUGHT"; status=1; fi
}
model=$here/standby.pml
holds "a standby between the runs of a voter's agent"
breaks "a fence is missing from the charter" -DSTALE
breaks "the quarantine begins before the agent is on duty" -DEARLY
breaks "the standby looks for the agent before the request arrives" -DCACHED
breaks "the standby reads the charter before it looks for the agent" -DCHARTERFIRST
breaks "the voter does not learn of a grant in its quarantine" -DUNREPORTED
breaks "a voter resumes the grant of a fenced incarnation" -DUNFENCES
breaks "the fence is checked when the request arrives, not when the grant is resumed" -DCHECKEDEARLY
breaks "only the lease thread knows of a resumed grant" -DUNRECORDED
model=$here/hold.pml
holds "a hold, its end and a second hold" -DASKS=3
breaks "long leases are not persisted" -DFORGETS
breaks "a long lease from one voter" -DONEACK
breaks "the host keeps a lease that it returned" -DNOCUT
breaks "a delayed request replaces a later one" -DANYORDER
breaks "a reply to an earlier request counts" -DOLDACK
breaks "a returned lease ends immediately" -DNOREST
breaks "the voters are changed during a long lease" -DSEALS
model=$here/lease.pml
holds "failover" -DWARM -DTRIES0=0
holds "failover and a crash" -DWARM -DTRIES0=0 -DCRASHES=1
holds "the former owner returns and claims the guest again" -DLATE -DTRIES1=0
holds "the same and a crash" -DLATE -DTRIES1=0 -DCRASHES=1 -DTF=1
holds "the former owner returns with a frozen copy" -DLATE -DFOUND=3 -DTRIES1=0 -DTF=1 -DPATIENT
holds "its new incarnation begins while that copy exists" -DFROZENINC -DLATE -DFOUND=3 -DTRIES1=0 -DTF=1 -DPATIENT
holds "a release concurrent with a claim" -DWARM -DRELEASES=1 -DPATIENT -DTF=1
breaks "lease timed from the reply" -DACKTIME -DWARM -DTRIES0=0
breaks "failover without a fence" -DNOFENCE -DWARM -DTRIES0=0
breaks "D_A = T_fence" -DSHORT -DWARM -DTRIES0=0
breaks "a lease from one voter" -DONEACK -DWARM -DTRIES0=0
breaks "a voter restarts without quarantine" -DNOQUAR -DWARM -DTRIES0=0 -DCRASHES=1
breaks "registers not durable" -DVOLATILE -DWARM -DTRIES0=0 -DCRASHES=1
breaks "a release is sent before the claim is deleted" -DTOLDFIRST -DWARM -DRELEASES=1 -DTF=1
breaks "a new incarnation while the old copy exists" -DEARLYINC -DLATE -DTRIES1=0 -DTF=1 -DPATIENT
breaks "a thaw without a lease" -DTHAWUNLEASED -DWARM -DTRIES0=0
breaks "a thaw without the claim" -DTHAWUNOWNED -DFROZENINC -DLATE -DFOUND=3 -DTRIES1=0 -DTF=1 -DPATIENT
model=$here/pin.pml
holds "a pin through fences, a reset and the host's death" -DPINS
breaks "the guest leaves the dead-man's list before its pin is chosen" -DEARLY
breaks "another machine replaces a pinned claim" -DIGNORES
breaks "an unpin is written before the guest is listed again" -DUNLISTED
breaks "an unpin is written without a lease" -DUNLEASED
breaks "a reset drops a survivor's pin" -DRESETDROPS
breaks "confirm-dead ends the pin of a later incarnation" -DOLDCONFIRM
model=$here/guard.pml
holds "a device whose timeout is K + W" -DTIMEOUT=2
holds "a device that is slower than the profile allows" -DTIMEOUT=5
holds "a profile that allows more than the device needs" -DALLOWED=5
breaks "a guest resumes before the device is armed" -DUNARMED
breaks "the device is fed for all of K + W" -DLATEFEED
breaks "a verdict outlives a lease" -DSTALE
breaks "a verdict while the guest executes" -DBLIND
breaks "the successor ignores a slow device" -DNOWAIT -DTIMEOUT=5
breaks "an unguarded claim passes on after a fence" -DPASSES
breaks "a guest resumes without a device before its claim says so" -DUNSTATED
exit $status
