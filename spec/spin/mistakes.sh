# shellcheck shell=bash disable=SC2034
# Deliberate mistakes, which eng/check-spin makes one at a time.
# Each has a description, the invariant that it must violate, a text of the model, and what replaces that text.

model=(view-change -DVIEWS=3 -DMAX_Q=4)
survives="a committed batch is re-proposed"
decides="the correct replicas can decide"

mistake "f + 1 COMMITs commit" "agreement" \
  'commits(i) >= QUORUM ->' 'commits(i) >= WEAK_QUORUM ->'
mistake "a replica sends COMMIT for a committed batch that it has not accepted" "COMMITs prove PREPAREs" \
  '(accepted[r] == d && (is_prepared(r) || committed == d))' '(accepted[r] == d && is_prepared(r) || committed == d)'
mistake "a Byzantine primary's PREPARE counts" "$decides" \
  '+ (primary != BYZANTINE))' '+ 1)'
mistake "a backup accepts what the NEW-VIEW does not re-propose" "agreement" \
  '(has(decisions, FREE) ->' '(true ->'
mistake "A1 needs only f + 1 VIEW-CHANGEs" "$survives" \
  '(members(agrees_with, e) >= QUORUM)' '(members(agrees_with, e) >= WEAK_QUORUM)'
mistake "A1 overlooks another digest of the same view" "$survives" \
  ' && slot[m].p.digest == e.digest' ''
mistake "A2 trusts one VIEW-CHANGE" "a correct replica has each re-proposed batch" \
  '(members(has_accepted, e) >= WEAK_QUORUM)' '(members(has_accepted, e) >= 1)'
mistake "A2 ignores the views in Q" "$survives" \
  'slot[m].q[e.digest] >= e.view' 'slot[m].q[e.digest] > 0'
mistake "f + 1 empty entries of P give the null batch" "$survives" \
  'members(is_unprepared, 0) >= QUORUM' 'members(is_unprepared, 0) >= WEAK_QUORUM'
mistake "a view starts below the highest checkpoint" "$survives" \
  '(members(is_truncated, 0) > 0)' '(members(is_truncated, 0) > 1)'
mistake "a NEW-VIEW also disproves what it re-proposes" "$survives" \
  '(decisions & ~bit(slot[i].p.digest)) != 0' 'decisions != 0'
mistake "a COMMIT without PREPAREs enters P" "$decides" \
  'prepares(accepted[r]) >= QUORUM - 1 ->' '(prepares(accepted[r]) >= QUORUM - 1 || committed == accepted[r]) ->'
mistake "a late proposal never enters Q" "$decides" \
  'add_to_q(slot[r].late.digest, slot[r].late.view); ' ''

model=(view-change -DVIEWS=4 -DMAX_Q=2)

mistake "a full Q drops its newest entry" "$decides" \
  'slot[r].q[j] < slot[r].q[oldest]' 'slot[r].q[j] > slot[r].q[oldest]'

model=(handover)
reads="a read sees an acknowledged call"
completes="a handover completes"

mistake "a replica answers reads after the end" "$reads" \
  'me.has_state && !has_ended)' 'me.has_state)'
mistake "a replica executes after the end" "$completes" \
  'BATCHES && !has_ended)' 'BATCHES)'
mistake "the last state does not move to a checkpoint" "$completes" \
  '(me.state.sequence + K - 1) / K * K' 'me.state.sequence'
mistake "any checkpoint passes for the end of its epoch" "an epoch has one certificate" \
  ' && s.successor != NONE)' ')'
mistake "f + 1 signatures are a certificate" "$completes" \
  'correct(has_signed, s) + !calm >= QUORUM' 'correct(has_signed, s) + !calm >= WEAK_QUORUM'
mistake "two of four members may go at once" "$completes" \
  '(size(FOUNDERS & next) >= 3)' '(size(FOUNDERS & next) >= 2)'
mistake "a member advances before it has executed its journal" "$completes" \
  ' && !is_replaying ->' ' ->'
mistake "a member starts the next epoch from any state" "$reads" \
  'me.epoch == 1 && same(me.state, start)' 'me.epoch == 1'
mistake "a fetched state lacks the sessions" "a call takes effect at most once" \
  'copy(me.state, start);' 'copy(me.state, start); me.state.answered = false;'
mistake "a client adds up the replies of two epochs" "$reads" \
  'client_epoch = 1; lies = 0' 'client_epoch = 1'

model=(voting-key)
remembers="a key signs only beside the journal of its votes"

mistake "a member keeps its key when its journal is lost" "$remembers" \
  '!holds(epoch) || journal[epoch] != NONE' 'true'
mistake "a new key is made beside one that has voted" "$remembers" \
  'key == NONE && next_key == NONE && pointer == NO_EPOCH' 'true'
mistake "the marker stays when the key votes" "$remembers" \
  'is_voting -> write(unused = false)' 'is_voting'
mistake "a member enters its own epoch again" "$remembers" \
  'pointer + 1 .. newest' 'pointer .. newest'
mistake "a retired key survives a crash" "$remembers" \
  'retired -> erase_keys()' 'retired'

model=(endorsement -DN=4)
innocent="a call fails only if correct replicas differ or cannot finish it"
mistake "f endorsements prove an outcome" "a correct replica has computed each outcome" '(F + 1)' '(F)'
mistake "an outcome needs f + 2 endorsements" "$innocent" '(F + 1)' '(F + 2)'
mistake "2f endorsements prove a failure" "$innocent" '(2 * F + 1)' '(2 * F)'
mistake "replicas with another first outcome count for the failure of the second call" "$innocent" \
  'first[a] >= TO_FAIL' 'first[a] >= TO_ACCEPT && received >= TO_FAIL'
mistake "a failure needs all endorsements" "the correct replicas' endorsements settle a call" '(2 * F + 1)' '(N)'
mistake "the primary decides with 2f endorsements" "a deterministic draft is accepted whole" '(F + F + 1)' '(F + F)'

model=(skipped-calls -DN=4)
only_bad="only a bad call fails"
settled="an undecided call is settled by the next draft"
mistake "a skip counts as a disagreement" "$only_bad" '(is_head || votes[SKIPPED] == 0)' 'true'
mistake "a replica that is out of time ends its chain" "$only_bad" 'votes[SKIPPED] = stopped' 'votes[NONE] = stopped'
mistake "a replica can be out of time before the first call" "$only_bad" 'has_run && running > 0' 'running > 0'
mistake "a replica can be out of time after a call that is not admitted" "the first admitted call is not skipped" \
  'has_run && running > 0' '!is_head && running > 0'
mistake "a skip also saves the first call" "$settled" 'is_head || votes' 'votes'
mistake "an undecided call keeps its place" "$settled" 'is_head = true; /* DraftOrder */' 'skip;'

model=(held-batch)
soon="a batch is executed soon or never"
mistake "an endorsed batch is never too old" "$soon" 'is_endorsed && age <= MAX_AGE' 'is_endorsed'
mistake "only an endorsement causes a null request" "$soon" '(endorsed | accepted)' 'endorsed'
mistake "peers do not join a null request" "$soon" '(overdue | asked)' 'overdue'
mistake "a null request starts no time-out" "$soon" 'suspecting >= WEAK_QUORUM' 'false'
mistake "only a proposal causes a null request" "an endorsed slot is decided soon" \
  '(endorsed | accepted)' 'accepted'
mistake "a backup does not pass on a null request" "a correct primary is not suspected" \
  'asked = ALL' 'asked = (has(endorsed | accepted, r) -> ALL : asked)'
mistake "every replica sends null requests" "an idle cluster is quiet" '(overdue | asked)' 'ALL'

model=(view-timers)
bounded="a primary gains time only in proportion to a trial"
patient="a slow call does not end the view"
mistake "a trial restarts the time-out" "$bounded" 'is_trying = false;' 'is_trying = false; waited = 0;'
mistake "a trial extends the term by a time-out" "$bounded" '-> 2 * trial :' '-> trial + TIMEOUT :'
mistake "each trial moves the end of the term" "$bounded" 'term + has_progress' 'term + (has_progress && !is_trying)'
mistake "a slot can have several drafts" "$bounded" '!has_draft ->' '!is_trying ->'
mistake "the time-out runs during a trial" "$patient" 'waited + !is_trying' 'waited + 1'
mistake "a trial does not extend the term" "$patient" '-> 2 * trial :' '-> 0 :'
