/*
 * The rule for skipped calls (Verdict.ProvesFailure), for drafts of any length and N replicas of which F are Byzantine.
 *
 * The model goes through a draft call by call, and follows the endorsements that agree on all earlier calls. A correct
 * replica skips a call that is not admitted. After any call that it has run, the replica may be out of time, and then
 * skips all further calls. A Byzantine replica signs anything.
 */
#include "checks.pml"

#define F               ((N - 1) / 3)

/* A sound call has one outcome. A bad call has any outcome at each replica, or none. */
#define NOT_ADMITTED    0
#define SOUND           1
#define BAD             2

/* What an endorsement says about a call. 2 to 4 are outcomes. */
#define NONE            0
#define SKIPPED         1
#define OUTCOME         2
#define LAST_OUTCOME    4

byte running, stopped, liars;   /* the agreeing endorsements: of correct replicas with and without time left, of others */
byte call;
byte votes[5];
byte of_running[5];
bool is_head = true;            /* the call is the first of its draft */
bool has_run;                   /* an earlier call of the draft was not skipped */
bool was_undecided;             /* the draft before has neither accepted nor failed this call */

#define accepts(vote)   (votes[vote] > F)
#define has_outcome     (accepts(2) || accepts(3) || accepts(4))
#define is_disputed     (!has_outcome && !accepts(SKIPPED))
#define fails           (running + stopped + liars > 2 * F && is_disputed && (is_head || votes[SKIPPED] == 0))

/* A correct primary decides with any 2f + 1 or more endorsements, and a Byzantine primary fails no call with fewer. */
inline begin_draft() {
    select(liars : 0 .. F);
    running = 2 * F + 1 - liars;
    do
    :: running < N - F -> running++
    :: break
    od;
    stopped = 0; has_run = false
}

inline endorse() {
    do
    :: has_run && running > 0 -> running--; stopped++
    :: break
    od;
    votes[SKIPPED] = stopped;
    for (i : 1 .. running) {
        if
        :: call == NOT_ADMITTED -> vote = SKIPPED
        :: call == SOUND -> vote = OUTCOME
        :: call == BAD -> vote = NONE
        :: call == BAD -> select(vote : OUTCOME .. LAST_OUTCOME)
        fi;
        votes[vote]++; of_running[vote]++
    }
    for (i : 1 .. liars) {
        select(vote : NONE .. LAST_OUTCOME);
        votes[vote]++
    }
}

inline check() {
    invariant("only a bad call fails", !fails || call == BAD);
    invariant("the first admitted call is not skipped", has_run || call == NOT_ADMITTED || !accepts(SKIPPED));
    invariant("an undecided call is settled by the next draft", !was_undecided || call == NOT_ADMITTED || has_outcome || fails);
    witness("a liar defers a bad call behind calls that are not admitted", call == BAD && !has_run && is_disputed && !fails);
    witness("a replica that is out of time defers a sound call", call == SOUND && stopped > 0 && is_disputed);
    witness("a deferred call fails although a liar has skipped it", was_undecided && fails && votes[SKIPPED] > 0)
}

active proctype decide() {
    byte i, vote;
    begin_draft();
    select(call : NOT_ADMITTED .. BAD);
    do
    ::  endorse();
        vote = 0;
        d_step { check(); skip }
        select(vote : SKIPPED .. LAST_OUTCOME);
end:    if
        :: accepts(vote) ->
            running = of_running[vote];
            stopped = (vote == SKIPPED -> stopped : 0);
            has_run = has_run || vote != SKIPPED;
            is_head = false; was_undecided = false;
            select(liars : 0 .. F);
            select(call : NOT_ADMITTED .. BAD)
        :: is_disputed && !fails ->
            begin_draft();
            is_head = true; /* DraftOrder */
            was_undecided = true
        fi;
        d_step { for (i : NONE .. LAST_OUTCOME) { votes[i] = 0; of_running[i] = 0 }; vote = 0 }
    od
}
