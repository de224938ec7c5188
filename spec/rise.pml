/*
 * An ordinary move, with a live writer and a standby. The steps follow replication/rise.go.
 *
 *   I5     a writer does not rise over the log of a claim that has served after it
 *   I8     no claim is complete while the other relies on its lease
 *   Stays  no writer is fenced while it relies on its lease, since neither claim uses FORCE
 *
 * Claim 0 begins as the writer of term 1, and claim 1 as the standby. Either may ask for promises at any time, as if it
 * went by stale answers, and no hold-off keeps it away. A request and its answer are one step, and Begin may lose its
 * answer. Replicas learn of a configuration at once, and claims at any later time. A lease lasts one tick.
 */
#include "common.pml"

#ifndef TERMS
#define TERMS 2
#endif
#ifndef REPLICAS
#define REPLICAS 3      /* n0 n1 n2 move to n0 n3 n4. With 1, n0 moves to n1 */
#endif

mtype = {
    NewMembersFence,    /* a writer gives up when a majority of the new members has promised to another claim */
    ForceWithoutLease,  /* a writer takes the new members by force although its lease has expired */
    RiseEndsLease,      /* a replica forgets the lease of a writer that rises */
    RiseOverOthers      /* a writer rises whatever logs the promises show */
};

hidden byte I5, I8, Stays;

#define NODES  (REPLICAS == 1 -> 2 : 5)
#define OLD    (REPLICAS == 1 -> 1 : 7)
#define NEW    (REPLICAS == 1 -> 2 : 25)

/* Configuration 1 has the old members, 2 has both sets, and 3 the new ones. */
#define isQuorum(set, c)  ((c == 3 || isMajority(set, OLD)) && (c == 1 || isMajority(set, NEW)))
#define blocks(set, c)    ((c < 3 && isMajority(set, OLD)) || (c > 1 && isMajority(set, NEW)))
#define isMember(n, c)    ((c < 3 && has(OLD, n)) || (c > 1 && has(NEW, n)))

typedef Replica {
    byte promised;
    bit claim;          /* to which it has promised */
    byte last;          /* the term of its log */
    bool lease;         /* that of the claim runs */
    bool wait           /* that of the other claim runs, so the promise is not answered */
};

typedef Claim {
    byte term, config;
    byte own;           /* the last term that it has begun */
    byte promises, refusals, grants;    /* sets of replicas */
    bool overtaken;     /* a promise has shown a later log than its own */
    bool serves, valid, fenced
};

Replica replica[5];
Claim claims[2];
byte newest = 1;        /* the catalog's configuration */

#define C claims[c]
#define R replica[r]
#define obeys        (R.promised == C.term && R.claim == c)
#define opened       (C.own == C.term)
#define active       (C.term > 0 && !C.fenced && isMember(r, C.config))
#define mayOverrule  (C.serves && (C.valid || rejected(ForceWithoutLease)) && C.config == 2 && !has(OLD, r))
#define forces       (mayOverrule || (C.serves && opened))
#define isHeld       (R.claim != c && R.lease && !forces)
#define isFenced     (C.config == 2 && C.valid && !rejected(NewMembersFence) -> \
                          isMajority(C.refusals, OLD) : blocks(C.refusals, C.config))

hidden byte i;

proctype Link(bit c; byte r) {
    do
    /* Prepare, and its answer. A writer that rises takes over its own lease. */
    :: d_step { active && C.config == newest && R.promised < C.term && !isHeld ->
           R.wait = R.wait || (R.claim != c && R.lease);
           R.lease = R.lease && R.claim == c && !rejected(RiseEndsLease);
           R.promised = C.term; R.claim = c;
           printf("n%d promises term %d to w%d\n", r, C.term, c) }
    :: d_step { active && obeys && !R.wait && !has(C.promises, r) ->
           add(C.promises, r);
           C.overtaken = C.overtaken || (C.serves && !opened && R.last > C.own && !rejected(RiseOverOthers));
           if
           :: !opened && isQuorum(C.promises, C.config) ->
                  C.fenced = C.overtaken;
                  check(Stays, !(C.fenced && C.valid));
                  check(I5, C.fenced || !C.serves || !claims[1 - c].serves ||
                      claims[1 - c].own < C.own || claims[1 - c].own > C.term);
                  C.own = (C.fenced -> C.own : C.term)
           :: else
           fi;
           printf("n%d answers w%d\n", r, c) }
    :: d_step { active && C.serves && R.claim != c && (R.promised >= C.term || isHeld) && !has(C.refusals, r) ->
           add(C.refusals, r);
           C.fenced = isFenced;
           printf("n%d refuses w%d\n", r, c);
           check(Stays, !(C.fenced && C.valid)) }

    /* Begin or Append. The claim may or may not hear of the grant. */
    :: d_step { active && opened && obeys && has(C.promises, r) ->
           R.last = C.term; R.lease = true;
           add(C.grants, r);
           printf("n%d grants w%d the lease\n", r, c) }
    od
}

proctype Writer(bit c) {
    byte t;
    do
    :: atomic { !C.fenced && C.term < TERMS ->
           select (t : C.term + 1 .. TERMS);
           C.term = t; C.config = newest; t = 0;
           C.promises = 0; C.refusals = 0; C.grants = 0; C.overtaken = false;
           printf("w%d tries term %d in configuration %d\n", c, C.term, C.config) }
    :: d_step { !C.fenced && C.term > 0 && isQuorum(C.grants, C.config) ->
           printf("w%d relies on its lease\n", c);
           check(I8, !claims[1 - c].valid);
           C.serves = true; C.valid = true }
    :: d_step { newest == 2 && C.config == 2 && isQuorum(C.grants, 2) -> newest = 3; printf("the old members leave\n") }
    od
}

proctype World() {
    do
    :: d_step { newest == 1 -> newest = 2; printf("the move begins\n") }
    :: d_step {
           for (i : 0 .. 4) { replica[i].lease = false; replica[i].wait = false }
           for (i : 0 .. 1) { claims[i].valid = false; claims[i].grants = 0 }
           printf("a tick passes\n") }
    od
}

init {
    byte r;
    atomic {
        claims[0].term = 1; claims[0].own = 1; claims[0].config = 1; claims[0].promises = OLD; claims[0].serves = true;
        for (r : 0 .. NODES - 1) {
            R.promised = has(OLD, r); R.last = has(OLD, r);
            run Link(0, r); run Link(1, r)
        }
        run Writer(0); run Writer(1); run World()
    }
}
