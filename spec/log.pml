/*
 * The log: claims, appends and commits on three replicas, with gaps, trims and damage (I2 to I6).
 *
 * Each term has one writer (terms.pml), so an id and a term identify an entry, and the model stores only the term. A write
 * is durable at once (appends.pml).
 *
 * There are no channels. Whatever a writer has sent stays deliverable for ever, and a step of process Link delivers it.
 * That covers lost, late, repeated and reordered messages. A writer or replica that dies just takes no more steps.
 */
#include "common.pml"

#ifndef TERMS
#define TERMS 3
#endif
#ifndef ENTRIES
#define ENTRIES 2
#endif
#ifndef GAPS
#define GAPS 0          /* 1: replicas jump, adopt summaries, and fill their gaps */
#endif
#ifndef TRIMS
#define TRIMS 0         /* 1: replicas trim */
#endif
#ifndef DAMAGE
#define DAMAGE 0        /* 1: committed entries become unreadable, but never their last copy */
#endif
#ifndef FORGETS
#define FORGETS 0       /* 1: histories forget their old terms */
#endif

mtype = {
    LongestLog,         /* a claim chooses the longest log */
    Restamping,         /* the recovered entries get the new term */
    CountingCopies,     /* an entry is committed as soon as a majority has it */
    HalfRecovered,      /* without a writer, a log counts for the commit although it is still being recovered */
    NoFence,            /* the writer checks its lease before an append, and replicas do not check the term */
    CutByLength,        /* Begin compares lengths instead of histories */
    SummaryNoPromise,   /* a replica adopts a summary without promising its term */
    UncheckedFetch,     /* a gap is filled without checking the chain */
    TrimUncommitted,    /* a replica trims entries that it does not know to be committed */
    ForgetAtCommit,     /* a history forgets the terms of all committed entries, even while a member is away */
    WiderGap            /* the gap of a damaged entry includes the entry above it */
};

hidden byte I2, I3, I4, I5, I6;

#define ALL 7               /* the set of all three replicas */
#define BEYOND (ENTRIES + 1)

/* A history gives each id a term. Its last term continues for ever, so history[BEYOND] is that term. */
typedef Replica {
    byte promised;
    bool toNoClaim;         /* the promise came with a summary */
    byte history[BEYOND + 1];
    byte entry[ENTRIES + 1];    /* the term of each stored entry; 0 in a gap, up to the base, and above the tail */
    byte complete;          /* it has reported that it has the log up to here, and knows it to be committed */
    byte base;
    byte tail
};

typedef Writer {
    byte promises;          /* while it claims: who has promised. history and tail are the best of their logs */
    byte history[BEYOND + 1];
    byte tail;
    byte start;             /* the first id of its own term; 0 while it claims */
    byte next[3]            /* the id after the flush that each replica has acknowledged; 0 before Begin */
};

Replica replica[3];
Writer writer[TERMS + 1];
byte forgotten;             /* the history that a Begin carries may lack the terms up to this id */

/* What an observer of all messages knows. */
byte committed[ENTRIES + 1];    /* the term of each committed entry */
byte committedIn[ENTRIES + 1];  /* the lowest term whose writer has committed it */

/* The model does not track how the news of a commit spreads. Everyone in that term or a later one may have it. */
#define knownIn(id, term)  (committed[id] != 0 && committedIn[id] <= (term))
#define mayKnow(r, id)     (knownIn(id, replica[r].promised) && includes(replica[r], id))
#define includes(log, id)  (log.tail >= (id) && log.history[id] == committed[id])

/* The term of a log is that of the last segment of its history that it has reached. */
#define termOf(log)     (rejected(Restamping) && log.tail > 0 -> log.history[BEYOND] : log.history[log.tail + 1])
#define isBetter(x, y)  (rejected(LongestLog) || termOf(x) == termOf(y) -> x.tail > y.tail : termOf(x) > termOf(y))

#define count(is, id)  (is(0, id) + is(1, id) + is(2, id))
#define keeps(r, id)   (replica[r].entry[id] == committed[id] || replica[r].base >= (id))

hidden byte i, a, b, keep, lastBegun;

/* ---- The invariants, checked in every state ---- */

inline checkEntry(id) {
    for (a : 0 .. 2) {
        /* An entry has the term that its log's history says. */
        check(I2, implies(replica[a].entry[id] != 0, replica[a].entry[id] == replica[a].history[id]));
        /* A log lacks only committed entries. */
        check(I3, implies(id <= replica[a].tail && replica[a].entry[id] == 0, includes(replica[a], id)));
        for (b : 0 .. 2) {
            /* Two logs with the same term at an entry also agree on the entry before it. */
            check(I4, implies(id <= min(replica[a].tail, replica[b].tail) && replica[a].history[id] == replica[b].history[id],
                              replica[a].history[id - 1] == replica[b].history[id - 1]));
            /* The log that a new claim would choose from any majority has every committed entry. */
            check(I5, implies(committed[id] && a != b && !isBetter(replica[b], replica[a]), includes(replica[a], id)))
        }
    }
    /* So has the log of every later writer, however old the promises from which it has chosen. */
    for (a : 1 .. TERMS) {
        check(I5, implies(knownIn(id, a) && writer[a].start, includes(writer[a], id)))
    }
    /* Only a trim drops a committed entry. */
    check(I5, implies(committed[id], count(keeps, id) >= (DAMAGE -> 1 : 2)))
}

proctype Invariants() {
    do
    :: d_step { for (i : 1 .. ENTRIES) { checkEntry(i) }; skip }
    od
}

/* ---- The writer of term t, and replica r ---- */

#define W writer[t]
#define R replica[r]

inline commit(at, term, by) {
    check(I5, committed[at] == 0 || committed[at] == term);
    committedIn[at] = (committed[at] -> min(committedIn[at], by) : by);
    committed[at] = term
}

/* A replica counts only once it has the whole log on which the writer's term is based. */
#define votes(r, id)  (W.next[r] > id && (W.next[r] >= W.start || rejected(CountingCopies)))

inline acknowledge() {
    W.next[r] = R.tail + 1;
    for (i : 1 .. ENTRIES) {
        if
        :: count(votes, i) >= 2 -> commit(i, W.history[i], t)
        :: else
        fi
    }
    skip
}

/* The claim keeps the best log. With a majority of promises, its own term starts after that log. */
inline receivePromise() {
    if
    :: W.promises == 0 || isBetter(R, W) ->
           for (i : 1 .. BEYOND) { W.history[i] = R.history[i] }
           W.tail = R.tail
    :: else
    fi;
    add(W.promises, r);
    if
    :: isMajority(W.promises, ALL) ->
           W.start = W.tail + 1;
           for (i : W.start .. BEYOND) { W.history[i] = t }
           W.promises = 0
    :: else
    fi
}

/* The replica drops its entries above the last one, up to end, that has the same term in another history. */
inline truncate(otherTermAtI, end) {
    keep = 0;
    for (i : 1 .. min(R.tail, end)) {
        keep = (R.history[i] == otherTermAtI || rejected(CutByLength) -> i : keep)
    }
    for (i : keep + 1 .. R.tail) {
        check(I5, !mayKnow(r, i) && R.entry[i] != 0);
        R.entry[i] = 0
    }
    R.tail = keep
}

#define obeys  ((R.promised == t && !R.toNoClaim) || (R.promised > t && rejected(NoFence) && begun))
#define begun  (R.history[BEYOND] == t)

proctype Proposals(byte t) {
    do
    :: d_step { W.start && W.tail < ENTRIES -> W.tail++; printf("w%d proposes %d@%d\n", t, W.tail, t) }
    od
}

proctype Link(byte t, r) {
    do
    /* Prepare. Its answer is lost, or reaches the claim. */
    :: d_step { R.promised < t -> R.promised = t; R.toNoClaim = false; printf("n%d promises term %d\n", r, t) }
    :: d_step { obeys && !W.start && !has(W.promises, r) -> receivePromise();
           printf("w%d gets the promise of n%d; the best log ends at %d\n", t, r, W.tail) }

    /* Begin. */
    :: d_step { obeys && W.start && !begun ->
           truncate(W.history[i], W.start - 1);
           /* Where it cannot compare its log, it keeps only what it knows to be committed, and fetches the rest. */
           for (i : R.complete + 1 .. min(forgotten, R.tail)) { R.entry[i] = 0 }
           for (i : 1 .. BEYOND) { R.history[i] = W.history[i] }
           acknowledge();
           printf("n%d begins term %d, with tail %d\n", r, t, R.tail) }

    /* Append. */
    :: d_step { obeys && begun && R.tail < W.tail ->
           R.tail++;
           R.entry[R.tail] = W.history[R.tail];
           acknowledge();
           printf("n%d appends %d@%d from w%d\n", r, R.tail, R.entry[R.tail], t) }

    /* A jump over a committed entry. The replica has a gap, and votes at once. */
    :: d_step { GAPS && obeys && begun && R.tail < W.tail && knownIn(R.tail + 1, t) ->
           R.tail++;
           acknowledge();
           printf("n%d jumps to %d for w%d\n", r, R.tail, t) }
    od
}

/* ---- What replica r does about one entry without a writer ---- */

/* A summary of the log up to id, from a replica that had promised term. It may be of any age. */
inline adoptSummary(term) {
    if
    :: (term > R.promised || (term == R.promised && R.history[id] != committed[id])) && !rejected(SummaryNoPromise) ->
           R.promised = term;
           R.toNoClaim = true
    :: else
    fi;
    if
    :: R.history[id] != committed[id] ->
           truncate(committed[i], id);
           for (i : 1 .. BEYOND) { R.history[i] = committed[min(i, id)] }
    :: else
    fi;
    R.tail = max(R.tail, id)
}

/* By I4, a term stands for the chain up to its entry. A gap is filled from its high end, where the chain is known. */
#define endsGap        (R.base < id && id <= R.tail && R.entry[id] == 0 && (id == R.tail || R.entry[id + 1] != 0))
#define offers(other)  (other.entry[id] == R.history[id] || (other.entry[id] != 0 && rejected(UncheckedFetch)))
#define Left           replica[left]
#define Right          replica[right]

inline fetch(source) {
    R.entry[id] = replica[source].entry[id];
    check(I6, R.entry[id] == committed[id])
}

#define isComplete(log)  (termOf(log) == log.history[BEYOND] || rejected(HalfRecovered))

proctype Repair(byte r, id) {
    byte left = (r + 1) % 3, right = (r + 2) % 3;
    do
    /* It finds the commit: a majority has the entry in complete logs of one term. */
    :: d_step { !committed[id] && min(R.tail, Left.tail) >= id && termOf(R) == termOf(Left) && isComplete(R) && isComplete(Left) ->
           lastBegun = max(R.history[BEYOND], Left.history[BEYOND]);
           commit(id, R.history[id], lastBegun);
           printf("n%d finds %d@%d committed\n", r, id, committed[id]) }

    :: d_step { GAPS && committed[id] -> adoptSummary(committedIn[id]);
           printf("n%d adopts an old summary up to %d\n", r, id) }
    :: d_step { GAPS && mayKnow(left, id) -> adoptSummary(Left.promised);
           printf("n%d adopts the summary of n%d up to %d\n", r, left, id) }
    :: d_step { GAPS && mayKnow(right, id) -> adoptSummary(Right.promised);
           printf("n%d adopts the summary of n%d up to %d\n", r, right, id) }

    :: d_step { endsGap && offers(Left) -> fetch(left); printf("n%d fetches %d from n%d\n", r, id, left) }
    :: d_step { endsGap && offers(Right) -> fetch(right); printf("n%d fetches %d from n%d\n", r, id, right) }

    :: d_step { TRIMS && id == R.base + 1 && id <= R.tail && (mayKnow(r, id) || rejected(TrimUncommitted)) ->
           R.base = id;
           R.entry[id] = 0;
           printf("n%d trims %d\n", r, id) }

    /* It forgets the term of an entry that every member has reported as complete. */
    :: d_step { FORGETS && id == R.complete + 1 && mayKnow(r, id) && keeps(r, id) -> R.complete = id;
           printf("n%d is complete up to %d\n", r, id) }
    :: d_step { id > forgotten && R.complete >= id && (min(Left.complete, Right.complete) >= id || rejected(ForgetAtCommit)) ->
           forgotten = id;
           printf("n%d forgets the terms up to %d\n", r, id) }

    /* Damage becomes a gap. */
    :: d_step { DAMAGE && mayKnow(r, id) && count(keeps, id) >= 2 ->
           R.entry[id] = 0;
           if
           :: rejected(WiderGap) && id < R.tail && mayKnow(r, id + 1) -> R.entry[id + 1] = 0
           :: else
           fi;
           printf("n%d cannot read %d\n", r, id) }
    od
}

init {
    byte r, n;
    atomic {
        for (n : 1 .. TERMS) { run Proposals(n) }
        for (r : 0 .. 2) {
            for (n : 1 .. TERMS) { run Link(n, r) }
            for (n : 1 .. ENTRIES) { run Repair(r, n) }
        }
        run Invariants()
    }
}
