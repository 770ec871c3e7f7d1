/*
 * The handover from epoch 0 to epoch 1. Each has three correct members and a Byzantine one. A client makes
 * one call, and then reads. Within an epoch the replicas agree on the order, which view-change.pml checks.
 */
#include "checks.pml"

#define BATCHES         3                       /* of epoch 0. Epoch 1 has one */
#define K               2                       /* the checkpoint interval */
#define CHECKPOINTS     2

/* 0 to 2 are correct founders, and 3 and 4 correct newcomers. A configuration is a set of members. */
#define BAD_FOUNDER     5
#define BAD_NEWCOMER    6
#define FOUNDERS        (bit(0) | bit(1) | bit(2) | bit(BAD_FOUNDER))
#define BYZANTINE       (bit(BAD_FOUNDER) | bit(BAD_NEWCOMER))

/* A batch has the client's call, or the last approval of a configuration. A refused one changes nothing. */
#define NONE            0
#define CALL            bit(7)
#define SAME_MEMBERS    FOUNDERS
#define REPLACE_CORRECT (bit(3) | bit(1) | bit(2) | bit(BAD_FOUNDER))
#define REPLACE_BAD     (bit(0) | bit(1) | bit(2) | bit(BAD_NEWCOMER))
#define REPLACE_TWO     (bit(3) | bit(4) | bit(2) | bit(BAD_FOUNDER))

#define OUTSIDE         2                       /* in place of an epoch: not yet a member, or no longer */

typedef Snapshot {
    byte sequence;                              /* the last one executed */
    byte effects;                               /* how often the call has taken effect */
    bool answered;                              /* the call's session has its result */
    byte successor                              /* the header: the next configuration, once one is decided */
};

typedef Member {
    byte epoch;
    bool has_state;
    Snapshot state;
    Snapshot checkpoint[CHECKPOINTS]               /* what it has signed in epoch 0 */
};

Member member[5];
byte order[BATCHES];                            /* of epoch 0. A batch is chosen when the first replica executes it */
byte executed[2];                               /* in each epoch, the highest that a correct replica has executed */
bool decided;                                   /* a batch has ended epoch 0 */
Snapshot start;                                    /* what the epoch's certificate proves, once there is one */

byte client_epoch;
byte lies;                                      /* the Byzantine members whose replies the client has counted */
bool acknowledged;
byte read_bound[2];                             /* a read after the acknowledgement accepts no older state */

bool calm;                                      /* from now on nobody restarts, and the Byzantine members are silent */

/* Counts the correct members m for which f(m, x) holds. */
#define correct(f, x)   (f(0, x) + f(1, x) + f(2, x) + f(3, x) + f(4, x))

#define size(set)       (has(set, 0) + has(set, 1) + has(set, 2) + has(set, 3) + has(set, 4) + \
                         has(set, 5) + has(set, 6))
#define certified       (start.sequence > 0)
#define members(epoch)  (epoch == 0 -> FOUNDERS : start.successor)
#define same(a, b)      (a.sequence == b.sequence && a.effects == b.effects && a.answered == b.answered && \
                         a.successor == b.successor)

inline copy(to, from) {
    to.sequence = from.sequence; to.effects = from.effects; to.answered = from.answered; to.successor = from.successor
}

inline clear(it) { it.sequence = 0; it.effects = 0; it.answered = false; it.successor = NONE }

/* ---- A correct member ---- */

#define me              member[id]
#define has_ended       (me.epoch == 0 && me.state.successor != NONE)

/* n - (q - f) + 1 members must stay, and a quorum of the next epoch. Both are 3. */
#define may_follow(next)    (size(FOUNDERS & next) >= 3)

/* A CHECKPOINT is sent only when the journal leads to its state. */
#define is_replaying    (me.state.sequence < me.checkpoint[0].sequence || me.state.sequence < me.checkpoint[1].sequence)

/* The Byzantine member signs any checkpoint, and votes for any batch, as long as it takes part at all. */
#define has_signed(m, s)    (same(member[m].checkpoint[s.sequence / K - 1], s))
#define is_in(m, e)         (member[m].epoch == e)
#define is_certificate(s)   (s.sequence > 0 && correct(has_signed, s) + !calm >= QUORUM && s.successor != NONE)
#define may_order_again     (client_epoch == 1 && correct(is_in, 1) + !calm >= QUORUM)

#define can_execute     (me.epoch == 0 && me.state.sequence < BATCHES && !has_ended)
#define can_answer      (me.epoch != OUTSIDE && me.has_state && !has_ended)

inline apply_call() {
    me.state.effects = me.state.effects + !me.state.answered;
    me.state.answered = true;
    invariant("a call takes effect at most once", me.state.effects == 1)
}

inline execute(batch) {
    can_execute && (order[me.state.sequence] == NONE || order[me.state.sequence] == batch) ->
    order[me.state.sequence] = batch;
    me.state.sequence++;
    executed[0] = (me.state.sequence > executed[0] -> me.state.sequence : executed[0]);
    if
    :: batch == CALL -> apply_call()
    :: batch != CALL && may_follow(batch) ->
        witness("an epoch ends between two checkpoints", me.state.sequence % K != 0);
        decided = true;
        me.state.successor = batch;
        me.state.sequence = (me.state.sequence + K - 1) / K * K
    :: else
    fi;
    if
    :: me.state.sequence % K == 0 -> copy(me.checkpoint[me.state.sequence / K - 1], me.state)
    :: else
    fi
}

/* Anybody may collect the signatures. From here on some correct member or client knows the certificate. */
inline certify(s) {
    is_certificate(s) && !(certified && same(s, start)) ->
    invariant("an epoch has one certificate", !certified);
    copy(start, s)
}

inline advance() {
    witness("a member follows the certificate without the last state", me.epoch == 0 && !has_ended);
    me.epoch = (has(start.successor, id) -> 1 : OUTSIDE);
    me.has_state = me.epoch == 1 && same(me.state, start);
    if
    :: !me.has_state -> clear(me.state)
    :: else
    fi
}

#define is_donor(m, unused) (member[m].epoch == 1 && member[m].has_state)

inline fetch_state() {
    witness("a newcomer fetches the state from its only holder", id >= 3 && correct(is_donor, 0) == 1);
    copy(me.state, start);
    me.has_state = true
}

inline execute_in_next_epoch() {
    witness("a call of epoch 0 is ordered again in epoch 1", me.state.answered);
    me.state.sequence = start.sequence + 1;
    executed[1] = me.state.sequence;
    apply_call()
}

proctype correct_member(byte id) {
end:
    do
    :: d_step { execute(CALL) }
    :: d_step { execute(SAME_MEMBERS) }
    :: d_step { execute(REPLACE_CORRECT) }
    :: d_step { execute(REPLACE_BAD) }
    :: d_step { execute(REPLACE_TWO) }
    :: d_step { certify(me.checkpoint[0]) }
    :: d_step { certify(me.checkpoint[1]) }
    :: d_step { certified && me.epoch == 0 && !is_replaying -> advance() }
    :: d_step { certified && me.epoch == OUTSIDE && has(start.successor, id) -> advance() }
    :: d_step { me.epoch == 1 && !me.has_state && correct(is_donor, 0) > 0 -> fetch_state() }
    :: d_step {
           me.epoch == 1 && me.has_state && me.state.sequence <= start.sequence && may_order_again ->
           execute_in_next_epoch()
       }
    :: d_step {                                 /* a restart */
           me.epoch == 0 && !calm ->
           witness("a member restarts after it has signed the last state", has_ended && certified);
           clear(me.state)
       }
    :: d_step {                                 /* with the Byzantine member, one correct answer is f + 1 */
           acknowledged && !calm && can_answer && me.state.sequence >= read_bound[me.epoch] ->
           invariant("a read sees an acknowledged call", me.state.effects == 1);
           witness("epoch 1 reads a call that epoch 0 has acknowledged", me.epoch == 1 && client_epoch == 0)
       }
    od
}

/* ---- The client. It signs its call again in each epoch that it enters ---- */

#define replies(m, e)   (member[m].epoch == e && member[m].state.answered)

proctype client() {
end:
    do
    :: d_step { client_epoch == 0 && certified -> client_epoch = 1; lies = 0 }
    :: d_step { !acknowledged && !calm -> lies = lies | (members(client_epoch) & BYZANTINE) }
    :: d_step {
           !acknowledged && correct(replies, client_epoch) + size(lies) >= WEAK_QUORUM ->
           witness("epoch 1 acknowledges a call while a member is still in epoch 0",
                   client_epoch == 1 && !start.answered && correct(is_in, 0) > 0);
           acknowledged = true;
           lies = 0;
           read_bound[0] = executed[0];
           read_bound[1] = executed[1]
       }
    od
}

#define has_caught_up(m, unused)    (member[m].epoch == 1 && member[m].state.effects == 1)

init {
    atomic {
        member[0].has_state = true; member[1].has_state = true; member[2].has_state = true;
        member[3].epoch = OUTSIDE; member[4].epoch = OUTSIDE;
        run correct_member(0); run correct_member(1); run correct_member(2);
        run correct_member(3); run correct_member(4);
        run client()
    }
    calm = true;
    timeout;                                    /* nothing more can happen */
    d_step {
        invariant("a handover completes", !decided || (correct(has_caught_up, 0) == 3 && acknowledged));
        witness("a handover replaces a correct member", start.successor == REPLACE_CORRECT);
        witness("a handover replaces the Byzantine member", start.successor == REPLACE_BAD)
    }
}
