/*
 * A Byzantine primary tries to keep an endorsed batch for later, in one slot of an idle cluster (NullRequester).
 *
 * Time passes in ticks of NullRequester.Interval, and messages between the three correct replicas arrive at once. As
 * soon as one correct replica has accepted the batch, the attacker can have it executed at any time, until the slot is
 * decided. That stands for every way to do so, such as a false claim in a view change.
 */
#include "checks.pml"

#define LIAR            3
#define ALL             7       /* the set of correct replicas */
#define MAX_SKEW        2
#define MAX_AGE         4       /* of a proposal with outcomes */
#define TIMEOUT         4
#define TO_DECIDE       (3 + TIMEOUT)
#define MAX_MISHAPS     2       /* restarts, and view changes for other reasons. Each may restart the time-outs */
#define SOON            (MAX_AGE + (1 + MAX_MISHAPS) * TO_DECIDE)

byte age;                       /* of the batch's timestamp */
byte primary = LIAR;
byte endorsed, asked;           /* sets of replicas, which a restart leaves. "asked" have received a null request */
byte overdue;                   /* their own slot has been open for a while, which is one tick here */
byte accepted;                  /* this set is in the journals */
byte waited[3];                 /* 1 + the ticks since a replica's own null request, or 0 */
byte mishaps;
bool is_endorsed, has_lied, is_decided;

hidden byte r, wanting, suspecting;

inline enter_view(next) {
    primary = next;
    for (r : 0 .. 2) { waited[r] = (waited[r] > 0) }
}

inline tick() {
    age++; suspecting = 0;
    wanting = (overdue | asked);
    overdue = (endorsed | accepted);
    for (r : 0 .. 2) {
        if
        :: has(wanting, r) -> waited[r]++; asked = ALL
        :: else
        fi;
        suspecting = suspecting + (waited[r] > TIMEOUT)
    }
    invariant("an idle cluster is quiet", wanting == 0 || is_endorsed || has_lied);
    invariant("a correct primary is not suspected", primary == LIAR || suspecting == 0);
    if
    :: suspecting >= WEAK_QUORUM -> enter_view(0)
    :: else
    fi;
    is_decided = primary != LIAR && waited[primary] > 0; /* it proposes an empty batch */
    invariant("an endorsed slot is decided soon", is_decided || !is_endorsed || mishaps > 0 || age < MAX_SKEW + TO_DECIDE);
    invariant("a batch is executed soon or never", is_decided || accepted == 0 || age < SOON);
    witness("one restarted backup has its accepted slot decided", is_decided && accepted == 2 && endorsed == 0 && !has_lied);
    witness("a forgotten endorsement expires", is_endorsed && !is_decided && age == SOON)
}

active [3] proctype backup() {
end:
    do
    :: d_step { primary == LIAR && age <= MAX_SKEW -> endorsed = endorsed | bit(_pid); is_endorsed = true }
    :: d_step { primary == LIAR && is_endorsed && age <= MAX_AGE -> accepted = accepted | bit(_pid) }
    :: d_step { asked = asked | bit(_pid); has_lied = true }
    :: d_step { mishaps < MAX_MISHAPS && primary != _pid -> /* it restarts */
        mishaps++; endorsed = endorsed & ~bit(_pid); asked = asked & ~bit(_pid);
        overdue = overdue & ~bit(_pid); waited[_pid] = 0 }
    od
}

active proctype cluster() {
end:
    do
    :: d_step { !is_decided && age < SOON -> tick(); skip }
    :: d_step { mishaps < MAX_MISHAPS -> mishaps++; enter_view((primary == LIAR -> 0 : LIAR)); skip }
    od
}
