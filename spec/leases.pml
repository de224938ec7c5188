/*
 * Leases: no claim is complete while another program relies on a lease (I8). The steps follow replication/promise.go.
 *
 * Each term has one claim, which uses FORCE: the other modes only hold back more. A claim is either a numbered attempt of
 * the one program that has a token, or a rival. An attempt can hang, so attempts get their terms in any order.
 *
 * Times are counted down in ticks of one clock. A writer relies on its lease for exactly as long as the replicas grant it,
 * which is the worst case that the bound on clock drift allows. Messages stay deliverable for ever, as in log.pml.
 */
#include "common.pml"

#ifndef TERMS
#define TERMS 2
#endif
#ifndef REPLICAS
#define REPLICAS 3      /* or 1 */
#endif
#ifndef LEASE
#define LEASE 1         /* in ticks */
#endif
#ifndef TOKENS
#define TOKENS 1        /* 0: all claims are rivals */
#endif
#ifndef RESTARTS
#define RESTARTS 1      /* 1: replicas restart, any number of times */
#endif
#ifndef RELEASES
#define RELEASES 1      /* 0: leases only expire */
#endif
#ifndef SUMMARIES
#define SUMMARIES 0     /* 1: a replica may take any later term from a Summary */
#endif

mtype = {
    ForceDoesNotWait,   /* FORCE is answered at once */
    RestartForgetsWait, /* a replica does not store that its promise still waits for a lease */
    AnyRelease,         /* a late Release ends the wait for a later lease */
    TokenWithoutNumber, /* any claim with the token succeeds any other */
    SummaryKeepsHolder, /* a Summary keeps the holder even while the lease of another program is awaited */
    ReleaseOfAttempt    /* a node releases an attempt whose client is gone */
};

hidden byte I8;

typedef Replica {
    /* On disk. */
    byte promised;
    byte holder;        /* the term of the claim that it names; less than promised after a Summary */
    bool begun;
    bool released;
    bool wait;          /* an earlier lease was running when it promised */
    /* In memory. */
    byte lease;         /* the rest of the lease that it has granted */
    byte granted;       /* no lease was granted for a later term */
    byte answerIn;      /* the rest of the earlier leases, for which the answer to Prepare waits */
    byte awaited;       /* the last term of those leases */
    /* On the network. */
    bool answered
};

typedef Claim {
    byte attempt;       /* 0 for a rival */
    byte promises;      /* how many, up to a majority */
    bool complete;
    byte valid;         /* how much longer its program relies on the lease */
    bool over
};

Replica replica[REPLICAS];
Claim claims[TERMS + 1];
byte releases;          /* the set of the terms for which a Release has been sent */

#define C claims[t]
#define R replica[r]
#define Neighbour replica[(r + 1) % REPLICAS]   /* R and its neighbour are a majority */

#define sameProgram(t, u)  (t == u || (claims[t].attempt && claims[u].attempt))
#define isLater(t, u)      (sameProgram(t, u) && claims[t].attempt > claims[u].attempt)
#define succeeds(t, u)     (rejected(TokenWithoutNumber) -> sameProgram(t, u) : isLater(t, u))
#define isStale(t, u)      (isLater(u, t) && !rejected(TokenWithoutNumber))
#define summarized         (R.holder < R.promised)
#define elected            (2 * C.promises > REPLICAS)
#define follows(x)         (elected && x.promised == t && x.answered)

hidden byte i;

/* A successor takes over the running lease. Any other claim waits for it. */
inline raisePromise() {
    R.answerIn = (succeeds(t, R.holder) && R.begun -> 0 : R.answerIn);
    R.wait = (R.answerIn > 0 && R.wait) || R.lease > 0;
    R.awaited = (R.lease > 0 -> R.promised : R.awaited);
    if
    :: !succeeds(t, R.holder) -> R.answerIn = max(R.answerIn, R.lease); R.lease = 0
    :: succeeds(t, R.holder) && summarized -> R.lease = R.answerIn; R.answerIn = 0
    :: else
    fi;
    R.promised = t; R.holder = t; R.answered = false; R.begun = false; R.released = false
}

/* A Summary names no claim. The replica keeps the holder if it waits for no other program. */
inline takeSummary() {
    i = (R.answerIn == 0 || R.begun || summarized || rejected(SummaryKeepsHolder) -> R.holder : 0);
    R.holder = 0;
    raisePromise();
    R.holder = i
}

inline grantLease(x) {
    x.begun = true;
    x.granted = x.promised;
    x.lease = (x.released -> 0 : LEASE)
}

/* Release{t} says that no lease up to term t is in use any more. */
inline release() {
    if
    :: t >= R.awaited || rejected(AnyRelease) -> R.answerIn = 0; R.wait = false
    :: else
    fi;
    R.lease = (t >= R.granted -> 0 : R.lease);
    if
    :: t >= R.promised && R.promised > 0 && !summarized -> R.released = true
    :: else
    fi
}

proctype Link(byte t, r) {
    do
    /* Prepare, and its answer. */
    :: d_step { R.promised < t && !isStale(t, R.holder) -> raisePromise();
           printf("n%d promises term %d to attempt %d\n", r, t, C.attempt) }
    :: d_step { R.holder == t && !summarized && !R.answered && (R.answerIn == 0 || rejected(ForceDoesNotWait)) ->
           R.answered = true;
           C.promises = C.promises + !elected;
           printf("n%d answers w%d\n", r, t) }

    /* A Begin or Append whose answer is lost. */
    :: d_step { follows(R) -> grantLease(R); printf("n%d grants w%d the lease\n", r, t) }

    /* One that a majority answers. A complete claim tells the replicas that all earlier leases have ended. */
    :: d_step { follows(R) && follows(Neighbour) && !C.over ->
           grantLease(R); grantLease(Neighbour);
           for (i : 1 .. TERMS) { check(I8, sameProgram(i, t) || claims[i].valid == 0) }
           C.valid = LEASE;
           C.complete = RELEASES && C.attempt;
           releases = releases | (RELEASES && t > 1 -> only(t - 1) : 0);
           printf("w%d relies on a lease from n%d and its neighbour\n", t, r) }

    :: d_step { SUMMARIES && R.promised < t -> takeSummary(); printf("n%d takes term %d from a Summary\n", r, t) }
    :: d_step { has(releases, t) -> release(); printf("n%d gets the Release of term %d\n", r, t) }
    od
}

proctype Program(byte t) {
    if
    /* RELEASE gives up the leases of this attempt and of earlier ones. A rival also releases a claim that it abandons. */
    :: d_step { RELEASES && (C.attempt -> C.complete : elected) ->
           for (i : 1 .. TERMS) { claims[i].valid = (i == t || isLater(t, i) -> 0 : claims[i].valid) }
           C.over = true;
           add(releases, t);
           printf("w%d releases\n", t) }
    :: d_step { rejected(ReleaseOfAttempt) && elected && C.valid == 0 -> C.over = true; add(releases, t);
           printf("the node of w%d releases\n", t) }
    fi;
    false
}

/* After a restart a replica knows the length of a lease, but not when it began. So it waits for all of it again. */
proctype Restarts(byte r) {
    do
    :: d_step { RESTARTS && R.promised > 0 ->
           R.awaited = R.promised - 1;
           R.granted = R.promised;
           R.answerIn = (R.wait && !rejected(RestartForgetsWait) -> LEASE : 0);
           R.lease = (R.begun && !R.released -> LEASE : 0);
           printf("n%d restarts\n", r) }
    od
}

#define tick(time)  time = max(time, 1) - 1

proctype Clock() {
    do
    :: d_step {
           for (i : 0 .. REPLICAS - 1) { tick(replica[i].lease); tick(replica[i].answerIn) }
           for (i : 1 .. TERMS) { tick(claims[i].valid) }
           printf("a tick passes\n") }
    od
}

init {
    byte t, r, attempts, number;
    atomic {
        for (t : 1 .. TERMS) {
            /* The claim is a rival, or takes any place in the order of the attempts so far. */
            if
            :: TOKENS ->
                   attempts++;
                   select (number : 1 .. attempts);
                   for (r : 1 .. t - 1) { claims[r].attempt = claims[r].attempt + (claims[r].attempt >= number) }
                   C.attempt = number
            :: true
            fi;
            run Program(t);
            for (r : 0 .. REPLICAS - 1) { run Link(t, r) }
        }
        for (r : 0 .. REPLICAS - 1) { run Restarts(r) }
        run Clock()
    }
}
