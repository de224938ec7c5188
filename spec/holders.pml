/*
 * The search for the writer: a change of a stream finds every writer that would append without a new lookup.
 *
 * names.pml has one claim, so any member that has granted a lease names the writer. Here claims compete. A member names
 * only the claim that it has promised last, although the lease that still runs there may be that of an older one.
 *
 * A writer makes a lookup after each gap in its lease, so the search has to find only one whose lease has had no gap
 * since the search began. The round of questions is quick: names.pml covers slow ones. The rules follow
 * engine/status/holders.go.
 */
#include "common.pml"

#ifndef CLAIMS
#define CLAIMS 2
#endif
#ifndef TERMS
#define TERMS 3
#endif
#ifndef DROPPED
#define DROPPED 0           /* members may delete their replicas */
#endif

mtype = {
    AnyMajority,    /* the claims that any majority names are all that may append */
    PromiseFollows, /* a member that has only promised the newest claim counts as following it */
    AllSuffice,     /* the answers of all members are always enough */
    DeletedIsFree   /* a member that has deleted its replica hides no writer */
};

hidden byte FoundWriter;    /* a writer that appends without a lookup was named to the search */

#define ALL 7               /* the set of all three members */
#define DELETED 255         /* as a promise: the replica obeys no claim any more, but the writer still counts its grant */

typedef Member {
    byte promised;
    byte claim;             /* to which it has promised that term */
    byte last;              /* the last term that has begun here */
    byte grant;             /* the claim whose lease runs here, or 0 */
    bool waits              /* it answers no Prepare before that lease has expired */
};
Member member[3];

typedef Claim { byte term; byte promises; byte won };
Claim claims[CLAIMS + 1];

/* The search. */
byte steady;                /* the claim whose lease has had no gap since the search began */
bool searching;
byte answered;
Member answer[3];           /* grant says only whether a lease runs */
bool missed;                /* it has ended without naming steady */

#define count(is, x)  (is(0, x) + is(1, x) + is(2, x))
#define grants(n, c)  (member[n].grant == c)
#define obeys(n, c)   (member[n].claim == c && member[n].promised == claims[c].won && !member[n].waits)

#define C claims[c]
#define M member[n]

proctype Claimant(byte c) {
    do
    /* It begins a round with FORCE, or rises. */
    :: d_step { C.term < TERMS -> C.term++; C.promises = 0; printf("claim %d tries term %d\n", c, C.term) }
    :: d_step { isMajority(C.promises, ALL) -> C.won = C.term; C.promises = 0; printf("claim %d wins term %d\n", c, C.won) }

    :: d_step { steady == c && count(obeys, c) >= 2 -> check(FoundWriter, !missed); printf("claim %d appends\n", c) }
    od
}

proctype Link(byte c, n) {
    do
    /* Prepare, and Promise. */
    :: d_step { C.term > M.promised ->
           M.waits = M.waits || (M.grant && M.claim != c);
           M.promised = C.term;
           M.claim = c;
           printf("n%d promises term %d to claim %d\n", n, C.term, c) }
    :: d_step { C.won < C.term && M.promised == C.term && M.claim == c && !M.waits -> add(C.promises, n);
           printf("claim %d gets the promise of n%d\n", c, n) }

    /* Begin, or a heartbeat. */
    :: d_step { obeys(n, c) -> M.last = C.won; M.grant = c; printf("n%d grants claim %d the lease\n", n, c) }

    :: d_step { DROPPED && M.promised != DELETED -> M.promised = DELETED; M.claim = 0; M.last = 0;
           printf("n%d deletes its replica\n", n) }

    /* A grant on which the writer has relied does not expire within a quick round. */
    :: d_step { M.grant == c && !(searching && steady == c) ->
           M.grant = 0;
           M.waits = false;
           steady = (count(grants, steady) >= 2 -> steady : 0);
           missed = missed && steady;
           printf("the grant of n%d expires\n", n) }
    od
}

/* ---- The search ---- */

#define isDeleted(n, _)  (answer[n].promised == DELETED)
#define isFree(n, _)     (has(answered, n) && !answer[n].grant && !isDeleted(n, _))
#define names(n, c)      (answer[n].grant && answer[n].claim == c)
#define isNewer(m, n)    (answer[m].grant && answer[m].promised > answer[n].promised)
#define hasBegun(n)      (answer[n].last == answer[n].promised || rejected(PromiseFollows))
#define isNewest(n)      (answer[n].grant && !isNewer(0, n) && !isNewer(1, n) && !isNewer(2, n))
#define excludes(m, n)   (isFree(m, _) || (names(m, answer[n].claim) && hasBegun(m)))
#define prevails(n, _)   (isNewest(n) && excludes(0, n) + excludes(1, n) + excludes(2, n) >= 2)

/* Members that have only promised a newer claim may hide the writer. A member that is behind them could take it back. */
#define mayHide(n, _)    ((answer[n].grant && !hasBegun(n)) || (isDeleted(n, _) && !rejected(DeletedIsFree)))
#define namesLast(n)     (answer[n].grant && hasBegun(n) && answer[n].last >= max(answer[0].last, max(answer[1].last, answer[2].last)))
#define isBehind(n, _)   ((isNewer(0, n) || isNewer(1, n) || isNewer(2, n)) && !namesLast(n))
#define hidesWriter      (count(mayHide, _) >= 2 && count(isBehind, _) + count(isDeleted, _) > 0 && !rejected(AllSuffice))

#define noWriter  (count(isFree, _) >= 2 || count(isDeleted, _) >= 2)
#define known     (noWriter || count(prevails, _) > 0 || (answered == ALL && !hidesWriter) || \
                   (rejected(AnyMajority) && isMajority(answered, ALL)))

hidden byte i;

proctype Question(byte n) {
    do
    :: d_step { searching && !has(answered, n) ->
           add(answered, n);
           answer[n].promised = M.promised;
           answer[n].claim = (M.grant -> M.claim : 0);
           answer[n].last = (M.grant -> M.last : 0);
           answer[n].grant = (M.grant != 0 && M.promised != DELETED);
           printf("n%d answers the search\n", n) }
    od
}

/* The claims are alike, so claim 1 stands for whichever has the lease. */
proctype Search() {
    do
    :: d_step { !steady && count(grants, 1) >= 2 -> steady = 1; searching = true; printf("the search begins\n") }
    :: d_step { searching && known ->
           missed = noWriter || count(names, steady) == 0;
           steady = (missed -> steady : 0);
           searching = false;
           answered = 0;
           for (i : 0 .. 2) { answer[i].promised = 0; answer[i].claim = 0; answer[i].last = 0; answer[i].grant = 0 }
           printf("the search ends\n") }
    od
}

init {
    byte c, n;
    atomic {
        run Search();
        for (n : 0 .. 2) { run Question(n) }
        for (c : 1 .. CLAIMS) {
            run Claimant(c);
            for (n : 0 .. 2) { run Link(c, n) }
        }
    }
}
