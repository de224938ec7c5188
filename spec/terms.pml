/*
 * Terms: a term has at most one writer (I1), and a claim gets only the answers that are meant for it (I0). Read this
 * model first.
 *
 * Claims ask three replicas for promises, at any term. A replica can crash at any time, and then forgets what it has not
 * synced. Each line that begins with :: is a step, which can happen whenever the condition before its arrow holds. Spin tries
 * all orders of all steps. The printf of a step is for the replay of a counterexample.
 */
#include "common.pml"

#ifndef CLAIMS
#define CLAIMS 2
#endif
#ifndef TERMS
#define TERMS 2
#endif

mtype = {
    AddressByNode,      /* an answer is addressed to the node of its claim, without the claim's nonce */
    AnswerBeforeSync,   /* a replica answers before its promise is durable */
    PromiseTwice,       /* it promises its present term to a second claim */
    TokenBeforeMajority /* a client is told a term that its claim is only trying to get */
};

hidden byte I0, I1;

#define ALL 7           /* the set of all three replicas */

typedef Promise { byte term; byte to };
Promise memory[3], disk[3];

typedef Claim { byte term; byte promises };
Claim claims[CLAIMS + 1];

byte writerOf[TERMS + 1];   /* the claim whose client has been told each term as its token */

#define C claims[c]

/* Claims 1 and 2 are on the same node, for example before and after its restart. */
#define address(claim)       (rejected(AddressByNode) -> (claim + 1) / 2 : claim)
#define isForClaim(promise)  (promise.term == C.term && address(promise.to) == address(c))

proctype Claimant(byte c) {
    do
    /* It begins a round at a higher term, or rises. */
    :: d_step { C.term < TERMS -> C.term++; C.promises = 0; printf("claim %d tries term %d\n", c, C.term) }

    /* It has won the term. */
    :: d_step { isMajority(C.promises, ALL) || (C.promises && rejected(TokenBeforeMajority)) ->
           check(I1, writerOf[C.term] == 0 || writerOf[C.term] == c);
           writerOf[C.term] = c;
           printf("claim %d tells its client term %d\n", c, C.term) }
    od
}

proctype Link(byte c, r) {
    do
    /* Prepare. */
    :: d_step { C.term > memory[r].term || (C.term == memory[r].term && rejected(PromiseTwice)) ->
           memory[r].term = C.term;
           memory[r].to = c;
           printf("n%d promises term %d to claim %d\n", r, C.term, c) }

    /* Promise. */
    :: d_step { isForClaim(memory[r]) && (isForClaim(disk[r]) || rejected(AnswerBeforeSync)) ->
           check(I0, memory[r].to == c);
           add(C.promises, r);
           printf("claim %d gets the promise of n%d\n", c, r) }
    od
}

proctype Disk(byte r) {
    do
    :: d_step { disk[r].term = memory[r].term; disk[r].to = memory[r].to; printf("n%d syncs\n", r) }
    :: d_step { memory[r].term = disk[r].term; memory[r].to = disk[r].to; printf("n%d crashes\n", r) }
    od
}

init {
    byte c, r;
    atomic {
        for (r : 0 .. 2) { run Disk(r) }
        for (c : 1 .. CLAIMS) {
            run Claimant(c);
            for (r : 0 .. 2) { run Link(c, r) }
        }
    }
}
