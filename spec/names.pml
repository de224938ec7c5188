/*
 * The rule for names: once a change of a stream has succeeded, no statement acts on the stream as it was before.
 *
 * A change is a RENAME, DROP, ALTER or SETTLE ... WRITER. It is an entry of the catalog, which each node applies to its
 * snapshot at some later time, or never. So a session makes a fresh lookup before it relies on its node's snapshot. For
 * an ordinary stream the lookup asks the catalog. For an independent stream it asks a quorum of the stream's members, and
 * in return each change is pending until a quorum of the members has applied it:
 *
 *     the change:   entry, pending --> a quorum has applied it --> so has the lease's holder --> cleared: success
 *     the writer:   a quorum grants the lease --> a quorum knows no later change --> appends, while the lease lasts
 *
 * Either the lookup meets a member that has applied the change, or the lease was granted before the change looked for
 * its holder. The steps follow catalog/names.go, catalog/pending.go and engine/status/holders.go.
 *
 * There is one stream, and one session on a node that is no member. Sessions do not influence each other's lookups, so
 * this one stands for all. Questions reach the members one by one, and anything can happen in between.
 */
#include "common.pml"

#ifndef CHANGES
#define CHANGES 1
#endif
#ifndef SWITCHES
#define SWITCHES 0      /* 1: each change may also turn the option off or on. Not together with RECOVERIES */
#endif
#ifndef APPENDS
#define APPENDS 1       /* 0: the session only makes lookups, and has no lease */
#endif
#ifndef REPLICAS
#define REPLICAS 3
#endif
#ifndef MOVES
#define MOVES 0         /* each replaces one member, or is taken back. REPLICAS + MOVES is at most 4 */
#endif
#ifndef RESTARTS
#define RESTARTS 0      /* of members */
#endif
#ifndef RECOVERIES
#define RECOVERIES 0    /* of the catalog. Only with APPENDS=0, and without MOVES */
#endif

mtype = {
    FreeAtOnce,         /* the old name is free, or a repeated statement succeeds, while the change is pending */
    HoldersOnly,        /* the change waits only for the holder, like that of an ordinary stream */
    HoldersFirst,       /* it waits for the holder first, and then for the members */
    AskOnce,            /* one slow round of questions shows that there is no holder */
    ClearAnyMark,       /* the entry that clears the mark does not say which change was awaited */
    OffAtOnce,          /* a change is not marked when the option is off, although turning it off is still pending */
    LookupBeforeLease,  /* a lookup counts for a lease that began after the lookup did */
    SnapshotConfig,     /* a member answers with the configuration of its snapshot, not with that of its replica */
    NewMembersOnly,     /* during a move, a lookup asks only the new members */
    StartingAnswers,    /* a node that has not caught up since its start answers lookups */
    StartingConfirms,   /* such a node confirms that it has applied a change */
    LookupByVersion,    /* a lookup ignores the number of the catalog's recovery */
    AwaitByVersion      /* the wait for a change ignores that number */
};

hidden byte FreshLookup;    /* a lookup returns every change that had succeeded when the lookup began */
hidden byte InformedWriter; /* a writer that appends without a lookup knows every change that has succeeded */

#define NODES  (REPLICAS + MOVES)
#define WRITER NODES        /* the session's node */

/* What the catalog says about the stream after one of its entries. */
typedef Snapshot {
    byte version;           /* a recovery of the catalog issues versions again */
    byte recovery;
    byte changed;           /* the version of the stream's last change that was marked */
    bool independent;
    byte config;
    byte members;
    byte old                /* the old members during a move; otherwise the members */
};

/* All snapshots that have ever existed, in the order of time. The variables below it are indexes into this array. */
Snapshot catalog[1 + CHANGES + 2 * MOVES + RECOVERIES];
byte newest;
byte lastChange;
byte pending;               /* the change that is marked, or 0 */
byte succeeded;             /* the last change on which clients may rely */
byte shown[NODES + 1];      /* each node's snapshot */

byte ahead;                 /* the nodes whose replica has the next configuration, which their snapshot does not show yet */
byte starting;              /* the nodes that have not caught up since their start */
byte served;                /* the newest configuration in which a term has served */
byte restarts;

#define view(n)           catalog[shown[n]]
#define replicaConfig(n)  (view(n).config + has(ahead, n))
#define inConfig(n, s)    has(catalog[s].members | catalog[s].old, n)
#define isQuorum(set, s)  (isMajority(set, catalog[s].members) && isMajority(set, catalog[s].old))
#define moving            (catalog[newest].members != catalog[newest].old)

/* The session's lease. Any grant can expire at any time; leases.pml shows that the writer stops relying on it first. */
byte granted;               /* the members that name the session's node as the holder */
byte claimedIn;             /* the snapshot with the configuration of the session's term */
bool named;                 /* a lookup has begun and ended in this period of the lease */
#define leaseValid  (isQuorum(granted, claimedIn) && catalog[claimedIn].config >= served)

/* The session's lookup. */
bool asking;
bool leasedThroughout;
byte asked;                 /* the snapshot that it wants confirmed */
byte agreeing;              /* the members that know of no later change or configuration */
byte owed;                  /* succeeded, when the lookup began */

/* The job that awaits a change. */
#define Idle    0
#define Members 1
#define Holders 2
byte phase;
byte awaited;               /* the change */
byte awaitedIn;             /* the snapshot whose members the job asks */
byte answered;              /* the members that have applied the change, or that have granted no lease */
byte wereFree;              /* in the second round for the holder: the members that answered in the first */

hidden byte i, voters;

/* ---- The catalog ---- */

inline appendAfter(previous) {
    catalog[newest + 1].version     = catalog[previous].version + 1;
    catalog[newest + 1].recovery    = catalog[newest].recovery;
    catalog[newest + 1].changed     = catalog[previous].changed;
    catalog[newest + 1].independent = catalog[previous].independent;
    catalog[newest + 1].config      = catalog[previous].config;
    catalog[newest + 1].members     = catalog[previous].members;
    catalog[newest + 1].old         = catalog[previous].old;
    newest++
}

inline change(option) {
    changes++;
    appendAfter(newest);
    lastChange = newest;
    if
    :: catalog[newest].independent || option || (pending && !rejected(OffAtOnce)) ->
           pending = newest;
           catalog[newest].changed = catalog[newest].version
    :: else
    fi;
    catalog[newest].independent = option;
    succeeded = (rejected(FreeAtOnce) -> newest : succeeded)
}

inline configure(newMembers, oldMembers) {
    appendAfter(newest);
    catalog[newest].config++;
    catalog[newest].members = newMembers;
    catalog[newest].old = oldMembers
}

/* A recovery loses the last entry, and with it the guarantee for all changes so far. The next change gets its version. */
inline recover() {
    appendAfter(newest - 1);
    catalog[newest].version--;
    catalog[newest].recovery++;
    lastChange = 0; pending = 0; succeeded = 0; owed = 0;
    endJob()
}

inline endJob() {
    phase = Idle; awaited = 0; awaitedIn = 0; answered = 0; wereFree = 0
}

proctype Catalog() {
    byte changes, moves;
    do
    :: d_step { changes < CHANGES -> change(true); printf("entry %d: a change, with the option on\n", newest) }
    :: d_step { changes < CHANGES && SWITCHES -> change(false);
           printf("entry %d: a change, with the option off\n", newest) }
    :: d_step { moves < MOVES && !moving ->                     /* a move begins */
           moves++;
           configure(catalog[0].members << moves, catalog[newest].old);
           printf("entry %d: a move begins\n", newest) }
    :: d_step { moving && served == catalog[newest].config ->   /* it ends */
           configure(catalog[newest].members, catalog[newest].members);
           printf("entry %d: the move ends\n", newest) }
    :: d_step { moving ->                                       /* it is taken back */
           configure(catalog[newest].old, catalog[newest].old);
           printf("entry %d: the move is taken back\n", newest) }
    :: d_step { newest > 0 && catalog[newest].recovery < RECOVERIES -> recover();
           printf("entry %d: a recovery loses the entry before\n", newest) }
    od
}

/* ---- The job that awaits a change; for an ordinary stream, the statement itself ---- */

#define hasApplied(n)  (view(n).version >= catalog[awaited].version && \
                        (view(n).recovery == catalog[awaited].recovery || rejected(AwaitByVersion)))
#define FIRST  (rejected(HoldersFirst) || rejected(HoldersOnly) -> Holders : Members)
#define LAST   (rejected(HoldersFirst) -> Members : Holders)

/* There is no holder if a quorum has granted no lease at one instant. Answers that lie far apart do not show that, since
   the lease can pass from one quorum to another. So the job asks the same members again. */
#define roundDone  isQuorum(answered, awaitedIn)
#define noHolder   (isQuorum(~granted, awaitedIn) || (roundDone && (wereFree || rejected(AskOnce))))
#define phaseDone  ((phase == Members && roundDone) || (phase == Holders && (noHolder || hasApplied(WRITER))))

proctype Job() {
    do
    :: d_step { phase == Idle && lastChange > succeeded ->
           awaited = lastChange;
           awaitedIn = newest;
           phase = (pending == awaited -> FIRST : Holders);
           printf("the job awaits entry %d\n", awaited) }
    :: d_step { phase == Holders && !wereFree && roundDone -> wereFree = answered; answered = 0;
           printf("the job asks for the holder again\n") }
    :: d_step { phaseDone && phase != LAST -> phase = LAST; wereFree = 0; answered = 0;
           printf("the job begins its second phase\n") }
    :: d_step { phaseDone && phase == LAST ->
           succeeded = (rejected(ClearAnyMark) -> lastChange : awaited);
           pending = (pending == succeeded -> 0 : pending);
           endJob();
           printf("the change of entry %d succeeds\n", succeeded) }
    od
}

/* ---- A node that is, was or will be a member ---- */

inline noteGapInLease() {
    named = named && leaseValid;
    leasedThroughout = leasedThroughout && leaseValid
}

#define knowsNoMore(n)  (view(n).changed <= catalog[asked].version && \
                         (view(n).recovery == catalog[asked].recovery || rejected(LookupByVersion)) && \
                         (rejected(SnapshotConfig) -> view(n).config : replicaConfig(n)) <= catalog[asked].config)
#define betweenAnswers(n)  (phase == Holders && has(wereFree ^ answered, n))
#define follows(n)      (shown[n] < newest && !has(starting, n))

proctype Member(byte n) {
    byte readPoint;     /* the end of the catalog when the node started */
    do
    /* It applies the next entry: first to its replica, then to its snapshot. */
    :: d_step { follows(n) && catalog[shown[n] + 1].config > view(n).config -> add(ahead, n);
           printf("the replica of n%d gets the next configuration\n", n) }
    :: d_step { follows(n) -> shown[n]++; remove(ahead, n); printf("n%d applies entry %d\n", n, shown[n]) }

    /* It restarts with an old saved catalog, and catches up. */
    :: d_step { restarts < RESTARTS -> restarts++; add(starting, n); remove(ahead, n); shown[n] = 0; readPoint = newest;
           printf("n%d restarts\n", n) }
    :: d_step { has(starting, n) -> remove(starting, n); shown[n] = readPoint; readPoint = 0;
           printf("n%d catches up to entry %d\n", n, shown[n]) }

    /* It grants the lease, and the grant expires. ASSUMED: a whole lease does not fit between its two answers to the job. */
    :: d_step { APPENDS && !has(granted, n) && inConfig(n, claimedIn) -> add(granted, n);
           printf("n%d grants the lease\n", n) }
    :: d_step { has(granted, n) && !betweenAnswers(n) -> remove(granted, n); noteGapInLease();
           printf("the grant of n%d expires\n", n) }

    /* It answers the lookup. */
    :: d_step { asking && catalog[asked].independent && inConfig(n, asked) && knowsNoMore(n) &&
                (!has(starting, n) || rejected(StartingAnswers)) -> add(agreeing, n);
           printf("n%d confirms the lookup\n", n) }

    /* It answers the job. A starting node also shows uncommitted entries of its disk, so it may have any version. */
    :: d_step { phase == Members && inConfig(n, awaitedIn) &&
                (has(starting, n) -> rejected(StartingConfirms) : hasApplied(n)) -> add(answered, n);
           printf("n%d tells the job that it has the change\n", n) }
    :: d_step { APPENDS && phase == Holders && inConfig(n, awaitedIn) && !has(granted, n) &&
                (!wereFree || has(wereFree, n)) -> add(answered, n);
           printf("n%d tells the job that it has granted no lease\n", n) }
    od
}

/* A term serves in the configuration of a move. It is the session's own term, or else the session's lease is over (I8). */
proctype Mover() {
    do
    :: d_step { moving ->
           voters = 0;
           for (i : 0 .. NODES - 1) {
               voters = voters | (replicaConfig(i) == catalog[newest].config -> only(i) : 0)
           }
           served = (isQuorum(voters, newest) -> catalog[newest].config : served);
           noteGapInLease();
           printf("a term has served in configuration %d\n", served) }
    od
}

/* ---- The session ---- */

inline endLookup(result) {
    check(FreshLookup, result >= owed);
    named = named || leasedThroughout || (rejected(LookupBeforeLease) && leaseValid);
    asking = false; leasedThroughout = false; asked = 0; agreeing = 0; owed = 0
}

#define confirmed  (rejected(NewMembersOnly) -> isMajority(agreeing, catalog[asked].members) : isQuorum(agreeing, asked))

proctype Session() {
    do
    :: d_step { shown[WRITER] < newest -> shown[WRITER]++;
           printf("the session's node applies entry %d\n", shown[WRITER]) }

    /* Its term rises into the configuration that its node knows. The lease continues without a gap. */
    :: d_step { APPENDS && view(WRITER).config > catalog[claimedIn].config ->
           granted = granted | (leaseValid -> view(WRITER).members | view(WRITER).old : 0);
           claimedIn = shown[WRITER];
           noteGapInLease();
           printf("the session's term rises\n") }

    /* A lookup, for a claim, for an append after a gap in the lease, or for a linearizable read. The search skips the
       lookups that cannot go wrong: those without a lease, on a node that knows every change that has succeeded. */
    :: d_step { !asking && (leaseValid || shown[WRITER] < succeeded || rejected(LookupBeforeLease)) ->
           asking = true; asked = shown[WRITER]; owed = succeeded; leasedThroughout = leaseValid;
           printf("a lookup begins at entry %d\n", asked) }
    :: d_step { asking && confirmed -> endLookup(asked); printf("the lookup ends, confirmed by the members\n") }
    :: d_step { asking -> shown[WRITER] = newest; endLookup(newest);
           printf("the lookup ends, answered by the catalog\n") }

    /* An append, which checks only the node's own snapshot. */
    :: d_step { named -> check(InformedWriter, shown[WRITER] >= succeeded);
           printf("the session appends, knowing entry %d\n", shown[WRITER]) }
    od
}

init {
    byte n;
    atomic {
        catalog[0].independent = true;
        catalog[0].members = only(REPLICAS) - 1;
        catalog[0].old = catalog[0].members;
        run Catalog(); run Job(); run Mover(); run Session();
        for (n : 0 .. NODES - 1) { run Member(n) }
    }
}
