/*
 * The time-outs of one backup in a new view, while a request waits that the primary never proposes (ViewTimers).
 *
 * The primary sends drafts and has batches executed whenever it likes. Time passes in ticks.
 */
#include "checks.pml"

#define TIMEOUT         4
#define TERM            10
#define MAX_TRIAL       12

byte elapsed;           /* since the view began */
byte waited;            /* since the last batch, without the trial */
byte term;              /* since the first batch */
byte extension;
byte trial;             /* how long the trial for the next slot has taken */
byte longest;           /* of all trials */
bool has_progress, has_draft, is_trying;

#define suspects        (waited >= TIMEOUT || term - (is_trying -> trial : 0) >= TERM + extension)

active proctype backup() {
end:
    do
    :: d_step { !suspects && !has_draft -> has_draft = true; is_trying = true; trial = 0 }
    :: d_step { is_trying ->
        is_trying = false;
        extension = (term - trial < TERM -> 2 * trial : 0);
        invariant("a slow call does not end the view", !suspects);
        witness("a trial outlasts the term", term > TERM && trial > TERM); skip }
    :: d_step { !suspects && !is_trying -> /* a batch is executed */
        has_progress = true; has_draft = false; waited = 0; extension = 0; trial = 0 }
    :: d_step { !suspects && !(is_trying && trial == MAX_TRIAL) ->
        elapsed++;
        waited = waited + !is_trying;
        term = term + has_progress;
        trial = trial + is_trying;
        longest = (trial > longest -> trial : longest);
        invariant("a primary gains time only in proportion to a trial", elapsed < TIMEOUT + TERM + 3 * longest);
        witness("a primary gains three times a trial", longest > 0 && elapsed + 1 == TIMEOUT + TERM + 3 * longest); skip }
    od
}
