/* What the models have in common. eng/check-spin reads what these print. */

#define bit(i)          (1 << (i))
#define has(set, i)     (((set) & bit(i)) != 0)

/* Four replicas, of which one is Byzantine (ClusterSize). */
#define QUORUM          3
#define WEAK_QUORUM     2

/* Must hold whenever the model gets here. */
#define invariant(name, holds) \
    if \
    :: holds \
    :: else -> printf("violated: "); printf(name); printf("\n"); assert(false) \
    fi

/*
 * Must hold at least once, or the search would prove little. Use it inside a d_step. Hidden variables are no part of
 * the state, and the search does not restore them there, so each witness is printed once.
 */
hidden byte witnessed[1000];

#define witness(name, holds) \
    if \
    :: !witnessed[__LINE__] && (holds) -> witnessed[__LINE__] = true; printf("reached: "); printf(name); printf("\n") \
    :: else \
    fi
