/*
 * The endorsement of one draft with two calls, by N replicas of which F are Byzantine (docs/internals/endorsement.md).
 *
 * A correct replica computes one of three outcomes for each call, or cannot finish the call. A Byzantine replica
 * signs any digests. The primary has any subset of the endorsements, and a Byzantine primary proposes whatever that
 * subset lets it prove. The rules only count endorsements, so the state has counts and no identities.
 */
#include "checks.pml"

#define F               ((N - 1) / 3)
#define TO_ACCEPT       (F + 1)
#define TO_FAIL         (2 * F + 1)
#define TO_DECIDE       (F + F + 1)

/* An outcome is 1 to 3, and 0 stands for none. The digest after the second call also covers the first. */
#define chain(a, b)     (4 * (a) + (b))

byte replicas;          /* how many have had their turn */
byte received;          /* how many endorsements the primary has */
byte first[4];          /* how many of those have each digest after the first call */
byte second[16];        /* and after the second */
byte linked[16];        /* the same, if both digests fit together. Those of a Byzantine replica need not */
int computed;           /* the set of chains in the received endorsements of correct replicas */

#define computed_first(a)   ((computed >> (4 * (a))) & 15)
#define only_first(a)       ((computed & ~(15 << (4 * (a)))) == 0)
#define is_uniform(set)     ((set) == 2 || (set) == 4 || (set) == 8)

hidden byte a, b, agreed, agreed_after;
hidden byte is_complete;

inline receive(digest1, digest2) {
    received++; first[digest1]++; second[digest2]++;
    linked[digest2] = linked[digest2] + (digest2 / 4 == digest1)
}

/* Checks every proposal that the received endorsements prove, and what a correct primary makes of them. */
inline check() {
    agreed = false; is_complete = false;
    for (a : 1 .. 3) {
        agreed = agreed || first[a] >= TO_ACCEPT;
        invariant("a correct replica has computed each outcome", first[a] < TO_ACCEPT || computed_first(a));
        agreed_after = false;
        for (b : 1 .. 3) {
            invariant("a correct replica has computed each outcome", second[chain(a, b)] < TO_ACCEPT || has(computed, chain(a, b)));
            is_complete = is_complete || second[chain(a, b)] >= TO_ACCEPT;
            agreed_after = agreed_after || linked[chain(a, b)] >= TO_ACCEPT
        }
        if
        :: first[a] >= TO_FAIL && !agreed_after ->
            invariant("a call fails only if correct replicas differ or cannot finish it", computed_first(a) && !is_uniform(computed_first(a)));
            witness("the second call fails beside an accepted first one", true)
        :: else
        fi
    }
    if
    :: received >= TO_FAIL && !agreed ->
        invariant("a call fails only if correct replicas differ or cannot finish it", !only_first(1) && !only_first(2) && !only_first(3));
        witness("the first call fails", true)
    :: else
    fi;
    invariant("the correct replicas' endorsements settle a call", received < N - F || (received >= TO_DECIDE && (agreed || received >= TO_FAIL)));
    invariant("a deterministic draft is accepted whole", computed != bit(chain(1, 1)) || received < TO_DECIDE || is_complete);
    witness("a correct replica is outvoted", second[chain(1, 1)] >= TO_ACCEPT && !only_first(1))
}

active proctype endorse() {
    byte x, y, z;
    do
    :: atomic { replicas < N ->
        select(x : 0 .. 3);
        select(y : 0 .. 3);
        if
        :: replicas < N - F -> y = (x == 0 -> 0 : y); z = x; computed = computed | bit(chain(x, y))
        :: else -> select(z : 1 .. 3)
        fi;
        receive(x, chain(z, y));
        replicas++; x = 0; y = 0; z = 0 }
    :: d_step { replicas < N -> replicas++ } /* its endorsement is late, lost or withheld, or the primary leaves it out */
    :: d_step { replicas == N -> check(); skip } /* leaving the loop would triple the number of states */
    od
}
