/*
 * Leases after the recovery from a lost majority (I8).
 *
 * One of three members survives, and becomes the only one. The lost members may have granted a lease of which it knows
 * nothing. So a new claim waits for the stream's bound on leases, which is in the catalog, and for the survivor's own grant.
 * In return, a writer relies on a longer lease than the bound only as far as every member has granted it.
 *
 * The catalog may have been recovered too, from a node that lacked its latest entries. ASSUMED: it has the stream's bound.
 * docs/operations/recovery.md#what-a-recovery-keeps says what happens otherwise.
 */
#include "common.pml"

#ifndef BOUND
#define BOUND 2         /* in ticks of the clock */
#endif
#ifndef LEASE
#define LEASE 4         /* that the writer has chosen */
#endif

mtype = {
    SurvivorsOnly,      /* a new claim waits only for what the survivor has granted */
    WholeLease,         /* the writer relies on all of a lease that only a majority has granted */
    LeaseInCatalog      /* each claim records its lease in the catalog, and a new claim waits for that instead of a bound */
};

hidden byte I8;

#define SURVIVOR 0

byte granted[3];        /* the ticks that are left of each member's grant */
bool claimed;
byte recorded;          /* the lease that the catalog has for the claim */
bool recovered;
byte wait;              /* the ticks that are left of the wait after the recovery */

#define count(ticks)  ((granted[0] > ticks) + (granted[1] > ticks) + (granted[2] > ticks))
#define UNUSED        (rejected(WholeLease) || rejected(LeaseInCatalog) -> 0 : LEASE - BOUND)
#define writerRelies  (count(UNUSED) >= 2 || count(0) == 3)

#define tick(ticks)  ticks = max(ticks - 1, 0)

proctype Member(byte n) {
    do
    :: d_step { claimed && !recovered -> granted[n] = LEASE; printf("n%d grants the lease\n", n) }
    od
}

proctype Stream() {
    do
    :: d_step { !claimed -> claimed = true; recorded = LEASE; printf("the writer claims the stream\n") }
    :: d_step { tick(granted[0]); tick(granted[1]); tick(granted[2]); tick(wait); printf("the clock ticks\n") }
    :: d_step { recorded = 0; printf("the catalog is recovered without its latest entries\n") }
    :: d_step { !recovered ->
           recovered = true;
           wait = (rejected(SurvivorsOnly) -> 0 : (rejected(LeaseInCatalog) -> recorded : BOUND));
           printf("the stream is recovered, and claims wait for %d ticks\n", wait) }
    :: d_step { recovered && !wait && !granted[SURVIVOR] -> check(I8, !writerRelies); printf("a new claim succeeds\n") }
    od
}

init {
    atomic { run Stream(); run Member(0); run Member(1); run Member(2) }
}
