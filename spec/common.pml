/*
 * Definitions that all models share.
 */

/* A set of nodes is a byte, in which bit n stands for node n. */
#define only(n)         (1 << (n))
#define has(set, n)     (((set) >> (n)) & 1)
#define add(set, n)     set = set | only(n)
#define remove(set, n)  set = set & ~only(n)
#define size(set)       (has(set, 0) + has(set, 1) + has(set, 2) + has(set, 3) + has(set, 4))

#define isMajority(set, members)  (2 * size((set) & (members)) > size(members))

#define min(a, b)      ((a) < (b) -> (a) : (b))
#define max(a, b)      ((a) > (b) -> (a) : (b))
#define implies(a, b)  (!(a) || (b))

/* check asserts a condition under the name of an invariant, so that Spin reports "assertion violated I5". */
#define check(invariant, condition)  invariant = (condition); assert(invariant)

/* A model follows WALLE, unless -DVARIANT=Name replaces one of its rules by a rejected design. */
#ifndef VARIANT
#define VARIANT 0
#endif
#define rejected(design)  (VARIANT == design)
