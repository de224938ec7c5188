/*
 * Appends: what a client is told is true (I9), rests on durable entries (I3), and holds for a whole group (I7).
 *
 * One writer pipelines groups of two entries to three replicas, which can crash. It may give up at any time. The next
 * claim fences a majority and chooses a log, which decides what has been applied. All logs are of one term here, so that
 * is the longest. log.pml has the claims after it.
 */
#include "common.pml"

#ifndef GROUPS
#define GROUPS 2
#endif

mtype = {
    AckBeforeSync,      /* a replica acknowledges entries that are not durable */
    SplitGroup,         /* the entries of a group travel in separate messages */
    PlainFailure        /* an append without a quorum is reported as failed */
};

hidden byte I3, I7, I9;

#define ALL 7           /* the set of all three replicas */
#define GROUP 2         /* entries in a group */
#define endOf(group)  ((group) * GROUP)

mtype = { Applied, NotApplied, Unknown };

/* The writer. It answers the groups in order, each once. */
byte proposed, sent, answered;
byte acknowledged[3];
bool closed;
mtype outcome[GROUPS + 1];

/* The replicas. */
byte tail[3], flush[3];

/* The next claim. */
byte promises;
byte chosen;            /* the end of its log */

#define reaching(ends, id)  ((ends[0] >= id) + (ends[1] >= id) + (ends[2] >= id))

hidden byte g;

active proctype Writer() {
    do
    :: d_step { proposed < GROUPS -> proposed++; printf("group %d is proposed\n", proposed) }
    :: d_step { !closed && sent < proposed -> sent++; printf("group %d is sent\n", sent) }
    :: d_step { !closed && reaching(acknowledged, endOf(answered + 1)) >= 2 ->
           answered++;
           outcome[answered] = Applied;
           check(I3, reaching(flush, endOf(answered)) >= 2);
           printf("group %d is Applied\n", answered) }

    /* It is fenced, or has waited too long. Only a group that has never left it is surely not applied. */
    :: d_step { closed = true; printf("the writer gives up\n") }
    :: d_step { closed && answered < proposed ->
           answered++;
           outcome[answered] = (answered > sent || rejected(PlainFailure) -> NotApplied : Unknown);
           printf("group %d is %e\n", answered, outcome[answered]) }
    od
}

proctype Replica(byte r) {
    do
    :: d_step { !has(promises, r) && tail[r] < endOf(sent) -> tail[r] = tail[r] + (rejected(SplitGroup) -> 1 : GROUP);
           printf("n%d writes up to %d\n", r, tail[r]) }
    :: d_step { flush[r] = tail[r]; printf("n%d syncs\n", r) }
    :: d_step { tail[r] = flush[r]; printf("n%d crashes\n", r) }
    :: d_step { acknowledged[r] = (rejected(AckBeforeSync) -> tail[r] : flush[r]);
           printf("n%d acknowledges %d\n", r, acknowledged[r]) }

    /* It promises the next term. The sync of the promise makes the whole log durable. */
    :: d_step { !isMajority(promises, ALL) -> add(promises, r); flush[r] = tail[r]; chosen = max(chosen, tail[r]);
           printf("n%d promises the next term, with tail %d\n", r, tail[r]) }
    od
}

active proctype Invariants() {
    do
    :: d_step { isMajority(promises, ALL) ->
           for (g : 1 .. GROUPS) {
               check(I9, implies(outcome[g] == Applied, chosen >= endOf(g)));
               check(I9, implies(outcome[g] == NotApplied, chosen <= endOf(g - 1)))
           }
           check(I7, chosen % GROUP == 0) }
    od
}

init {
    atomic { run Replica(0); run Replica(1); run Replica(2) }
}
