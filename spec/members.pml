/*
 * Changes of members: no committed entry is lost while a stream moves (I5).
 *
 *     configuration 1   the old members
 *     configuration 2   both sets: whatever needs a majority needs one of each
 *     configuration 3   the new members, or the old ones if the change is taken back
 *
 * The log is that of log.pml with a single entry. A claim can use any configuration that has ever existed, and each replica
 * hears of a new configuration at any time, or never.
 */
#include "common.pml"

#ifndef TERMS
#define TERMS 2
#endif
#ifndef REPLICAS
#define REPLICAS 3      /* one of them is replaced */
#endif

mtype = {
    NewMembersAlone,    /* configuration 2 does not include the old members */
    LeaveBeforeServed,  /* the old members leave before a term has served in configuration 2 */
    PromiseToOldConfig, /* a replica promises a term in a configuration older than its own */
    VotesAsCopies,      /* a former member deletes its copy once all members vote, even with gaps */
    TrustCatalog        /* after a recovery of the catalog, the stream continues with the members that it lists */
};

hidden byte I5;

#define NODES (REPLICAS + 1)
#define OLD   (only(REPLICAS) - 1)
#define NEW   (OLD << 1)

/* The catalog. */
byte newest = 1;
byte final;             /* the members of configuration 3 */

#define nodesOf(config)        (config == 1 -> OLD : (config == 2 -> OLD | NEW : final))
#define isJointQuorum(set)     (isMajority(set, NEW) && (isMajority(set, OLD) || rejected(NewMembersAlone)))
#define isQuorum(set, config)  (config == 2 -> isJointQuorum(set) : isMajority(set, nodesOf(config)))

typedef Replica {
    byte config;        /* that of its promise */
    byte promised;
    byte term;          /* of its log */
    byte entry          /* the term in which its entry was written; 0 if the log is empty */
};

typedef Writer {
    byte config;        /* a term has one configuration */
    byte promises;
    bool elected;
    byte term;          /* while it claims: the term of the best log */
    byte entry;
    byte begun;         /* in configuration 2: the replicas that have had the whole chosen log in this term */
    byte acknowledged   /* the replicas that have had the entry in this term */
};

Replica replica[NODES];
Writer writer[TERMS + 1];
byte copies;            /* the replicas that store their entry, and have no gap in its place */
bool served;            /* a term has served in configuration 2 */

/* What an observer of all messages knows. */
byte committed;         /* the term of the committed entry */
byte committedIn;       /* the lowest term whose writer has committed it */

#define W writer[t]
#define R replica[r]
#define isBetter(x, y)  (x.term > y.term || (x.term == y.term && x.entry > y.entry))

hidden byte n, voters, found, listed;

inline findVoters() {
    voters = 0;
    for (n : 0 .. NODES - 1) { voters = voters | (replica[n].entry == committed -> only(n) : 0) }
}

proctype Mover() {
    do
    :: d_step { newest == 1 -> newest = 2; printf("the move begins\n") }
    :: d_step { newest == 2 && (served || rejected(LeaveBeforeServed)) -> newest = 3; final = NEW;
           printf("the move ends\n") }
    :: d_step { newest == 2 -> newest = 3; final = OLD; printf("the move is taken back\n") }

    /* The former member deletes its copy when every member is complete. */
    :: d_step { newest == 3 && committed ->
           findVoters();
           if
           :: (final & voters & (rejected(VotesAsCopies) -> final : copies)) == final -> copies = copies & final
           :: else
           fi;
           printf("%d copies are kept\n", size(copies)) }
    od
}

proctype Claimant(byte t) {
    do
    :: d_step { !W.config && newest >= 1 -> W.config = 1; printf("w%d claims in configuration 1\n", t) }
    :: d_step { !W.config && newest >= 2 -> W.config = 2; printf("w%d claims in configuration 2\n", t) }
    :: d_step { !W.config && newest >= 3 -> W.config = 3; printf("w%d claims in configuration 3\n", t) }
    :: d_step { W.elected && !W.entry -> W.entry = t; printf("w%d proposes 1@%d\n", t, t) }
    od
}

inline receivePromise() {
    add(W.promises, r);
    if
    :: isBetter(R, W) -> W.term = R.term; W.entry = R.entry
    :: else
    fi;
    if
    :: isQuorum(W.promises, W.config) -> W.elected = true; W.promises = 0; W.term = 0
    :: else
    fi
}

/* The replica's log becomes one of term t, and the replica acknowledges that. */
inline adopt(newEntry, stored) {
    copies = (stored -> copies | only(r) : copies & ~only(r));
    R.term = t;
    R.entry = newEntry;
    W.begun = W.begun | (W.config == 2 -> only(r) : 0);
    served = served || isJointQuorum(W.begun);
    W.acknowledged = W.acknowledged | (R.entry -> only(r) : 0);
    if
    :: isQuorum(W.acknowledged, W.config) ->
           check(I5, committed == 0 || committed == W.entry);
           committedIn = (committed -> min(committedIn, t) : t);
           committed = W.entry
    :: else
    fi
}

#define obeys  (R.promised == t && W.elected)

proctype Link(byte t, r) {
    do
    /* Prepare. The replica hears of the claim's configuration just in time; to hear earlier would only refuse more. */
    :: d_step { W.config && has(nodesOf(W.config), r) && R.promised < t &&
                (W.config >= R.config || rejected(PromiseToOldConfig)) ->
           R.promised = t;
           R.config = max(R.config, W.config);
           printf("n%d promises term %d\n", r, t) }
    :: d_step { R.promised == t && !W.elected && !has(W.promises, r) -> receivePromise();
           printf("w%d gets the promise of n%d\n", t, r) }

    /* Begin, if the chosen log was empty. */
    :: d_step { obeys && R.term < t && (W.entry == 0 || W.entry == t) -> adopt(0, false);
           printf("n%d begins term %d with an empty log\n", r, t) }

    /* The entry arrives, or the replica jumps over it. */
    :: d_step { obeys && W.entry -> adopt(W.entry, true); printf("n%d stores 1@%d from w%d\n", r, R.entry, t) }
    :: d_step { obeys && R.entry != W.entry && committed && committedIn <= t -> adopt(W.entry, false);
           printf("n%d jumps over the entry for w%d\n", r, t) }
    od
}

proctype Invariants() {
    do
    :: d_step { committed ->
           /* Every later writer has the entry. */
           for (n : committedIn .. TERMS) { check(I5, implies(writer[n].elected, writer[n].entry == committed)) }

           /* The entry never has fewer copies than a majority of the members would. */
           findVoters();
           check(I5, 2 * size(voters & copies) > REPLICAS);

           /* The newest configuration has no quorum without the entry. */
           check(I5, !isQuorum(~voters, newest));

           /* Nor has the one with which the stream continues if a recovery takes the catalog back to configuration 1:
              the newest that any replica has stored. */
           found = 1;
           for (n : 0 .. NODES - 1) { found = max(found, replica[n].config) }
           listed = (rejected(TrustCatalog) -> 1 : found);
           check(I5, !isQuorum(~voters, listed)) }
    od
}

init {
    byte t, r;
    atomic {
        for (t : 1 .. TERMS) {
            run Claimant(t);
            for (r : 0 .. NODES - 1) { run Link(t, r) }
        }
        run Mover(); run Invariants()
    }
}
