/*
 * One sequence number, through the normal case and the view changes of three correct replicas and a Byzantine one.
 * README.md says why the views can run one after the other, and why one sequence number is enough.
 */
#include "checks.pml"

/* The bounds VIEWS and MAX_Q come from eng/check-spin. Views count from 1 here, so that 0 can mean "never". */

#define BYZANTINE       3                       /* replicas 0 to 2 are correct */
#define NOBODY          4

#define NONE            0
#define NULL_BATCH      1
#define LAST_DIGEST     3                       /* 2 and 3 are batches of requests */
#define FREE            4                       /* a NEW-VIEW re-proposes nothing here, so any proposal is allowed */

typedef Entry { byte digest; byte view };

typedef Slot {
    Entry p;                                    /* P: what prepared last */
    byte q[LAST_DIGEST + 1];                    /* Q: for each digest, the last view in which it was accepted */
    Entry late;                                 /* proposed by its own leader, and not in Q yet */
    bool disproved;                             /* some valid NEW-VIEW disproves p */
    bool forgotten;                             /* so the next VIEW-CHANGE lacks p. A restart may bring it back */
    bool truncated                              /* its stable checkpoint covers the sequence number */
};

Slot slot[4];                                   /* of the Byzantine replica: what its VIEW-CHANGE claims */
byte view = 1;
byte decisions = bit(FREE);                     /* what the valid NEW-VIEWs of this view say: digests, or FREE */
byte committed = NONE;                          /* the digest for which q COMMITs exist, in any view */

/* These are used within one phase, and are zero between the phases. */
byte primary;
byte offered;                                   /* the digests that the primary proposes */
byte accepted[3];
byte r, d;

/* These are used within one d_step. */
hidden byte i, j, oldest, claimed, absent, latest, chosen, swapped;

/* Counts the correct replicas r for which f(r, x) holds. */
#define correct(f, x)   (f(0, x) + f(1, x) + f(2, x))

/* ---- The normal case (Agreement, Slot) ---- */

#define proposable      (has(decisions, FREE) -> bit(NULL_BATCH) | bit(2) | bit(3) : decisions)
#define is_prepared(r)  (slot[r].p.view == view)

/* The Byzantine replica votes for every digest. The primary's PRE-PREPARE is its vote, so its PREPARE is ignored. */
#define sent_prepare(r, d)  (accepted[r] == d && r != primary)
#define prepares(d)         (correct(sent_prepare, d) + (primary != BYZANTINE))

/* A replica that knows a batch to be committed sends its COMMIT without PREPAREs, and leaves P as it is. */
#define sent_commit(r, d)   (accepted[r] == d && (is_prepared(r) || committed == d))
#define commits(d)          (correct(sent_commit, d) + 1)

#define q_size(r)       ((slot[r].q[1] > 0) + (slot[r].q[2] > 0) + (slot[r].q[3] > 0))

inline choose_offered() {
    if
    :: has(offered, NULL_BATCH) -> d = NULL_BATCH
    :: has(offered, 2) -> d = 2
    :: has(offered, 3) -> d = 3
    fi
}

inline add_to_q(batch, in_view) {
    slot[r].q[batch] = (in_view > slot[r].q[batch] -> in_view : slot[r].q[batch]);
    if
    :: q_size(r) > MAX_Q ->
        oldest = NONE;
        for (j : 1 .. LAST_DIGEST) {
            if
            :: slot[r].q[j] > 0 && (oldest == NONE || slot[r].q[j] < slot[r].q[oldest]) -> oldest = j
            :: else
            fi
        }
        slot[r].q[oldest] = 0
    :: else
    fi
}

inline accept() {
    d_step { accepted[r] = d; add_to_q(d, view) }
}

inline pre_prepare() {
    offered = proposable;
    select (primary : 0 .. BYZANTINE);
    if
    :: primary == BYZANTINE                     /* each backup may get another NEW-VIEW, and another proposal */
    :: primary != BYZANTINE && !slot[primary].truncated && offered != 0 ->
        r = primary;
        choose_offered();
        offered = bit(d);
        if
        :: accept()
        :: has(decisions, FREE) && slot[r].late.digest == NONE ->
            slot[r].late.digest = d;            /* its leader proposes after the replica has left the view */
            slot[r].late.view = view
        fi
    :: else -> offered = 0
    fi;
    for (r : 0 .. 2) {
        if
        :: r != primary && !slot[r].truncated && offered != 0 -> choose_offered(); accept()
        :: true                                 /* the message is lost, refused, or too late */
        fi
    }
}

inline prepare() {
    for (r : 0 .. 2) {
        if
        :: accepted[r] != NONE && prepares(accepted[r]) >= QUORUM - 1 ->
            slot[r].p.digest = accepted[r];
            slot[r].p.view = view;
            slot[r].disproved = false
        :: true
        fi
    }
}

inline commit() {
    for (i : 1 .. LAST_DIGEST) {
        if
        :: commits(i) >= QUORUM ->
            invariant("agreement", committed == NONE || committed == i);
            invariant("COMMITs prove PREPAREs", prepares(i) >= QUORUM - 1);
            witness("a batch commits again before the last view change", committed == i && view == VIEWS - 1);
            witness("a batch first commits just before the last view change", committed == NONE && view == VIEWS - 1);
            witness("a batch commits while a correct replica has accepted another",
                    accepted[0] != NONE && accepted[0] != i);
            witness("a batch commits with a COMMIT that had no PREPAREs", !is_prepared(0) && !is_prepared(1));
            committed = i
        :: else
        fi
    }
    primary = 0; offered = 0; accepted[0] = NONE; accepted[1] = NONE; accepted[2] = NONE; r = 0; d = NONE
}

/* ---- What else may happen to a slot before the replica's next VIEW-CHANGE ---- */

inline clear(entry) { entry.digest = NONE; entry.view = 0 }

inline note_late_proposal() { add_to_q(slot[r].late.digest, slot[r].late.view); clear(slot[r].late) }

inline truncate() {
    clear(slot[r].p); clear(slot[r].late);
    slot[r].disproved = false;
    slot[r].q[1] = 0; slot[r].q[2] = 0; slot[r].q[3] = 0;
    slot[r].truncated = true
}

inline between_views() {
    for (r : 0 .. 2) {
        if
        :: d_step { slot[r].late.digest != NONE -> note_late_proposal() }
        :: true
        fi;
        if
        :: slot[r].disproved -> slot[r].forgotten = true
        :: d_step { committed != NONE && !slot[r].truncated -> truncate() }
        :: true
        fi
    }
    r = 0
}

/* ---- The view change (ViewChangeDecision) ---- */

/* The set has the VIEW-CHANGEs of all replicas but `absent`. members(f, e) counts those for which f(m, e) holds. */
#define in_set(m)       (m != absent)
#define members(f, e)   ((in_set(0) && f(0, e)) + (in_set(1) && f(1, e)) + (in_set(2) && f(2, e)) + \
                         (in_set(3) && f(3, e)))

#define is_truncated(m, unused)     slot[m].truncated
#define is_unprepared(m, unused)    (slot[m].p.digest == NONE || slot[m].forgotten)
#define has_prepared(m, unused)     (!is_unprepared(m, 0))
#define agrees_with(m, e)           (is_unprepared(m, 0) || slot[m].p.view < e.view || \
                                     (slot[m].p.view == e.view && slot[m].p.digest == e.digest))
#define has_accepted(m, e)          (slot[m].q[e.digest] >= e.view)

#define may_have_committed(e)       (members(agrees_with, e) >= QUORUM)         /* A1 */
#define was_proposed(e)             (members(has_accepted, e) >= WEAK_QUORUM)   /* A2 */
#define starts_above                (members(is_truncated, 0) > 0)

/* Sets `chosen` to what the set decides, or to 0. It has both digests where the code prefers the smaller one. */
inline decide() {
    chosen = 0;
    latest = 0;
    for (i : 0 .. BYZANTINE) {
        if
        :: in_set(i) && has_prepared(i, 0) && slot[i].p.view >= latest &&
           may_have_committed(slot[i].p) && was_proposed(slot[i].p) ->
            chosen = (slot[i].p.view > latest -> 0 : chosen) | bit(slot[i].p.digest);
            latest = slot[i].p.view
        :: else
        fi
    }
    if
    :: chosen == 0 && members(is_unprepared, 0) >= QUORUM ->
        /* If nobody has prepared anything here, it depends on the later sequence numbers. */
        chosen = bit(NULL_BATCH) | (members(has_prepared, 0) == 0 -> bit(FREE) : 0)
    :: else
    fi
}

#define is_late(r, unused)  (slot[r].late.digest != NONE)
#define holds(r, d)         (slot[r].q[d] > 0)

/*
 * A full Q may have dropped the digest that the P of a peer still names. If its newest entry is later and has another
 * digest, the replica relays the NEW-VIEW of that entry, and the peer forgets its own (RelayDisproof).
 */
#define overtakes(r, e, d)  (d != e.digest && slot[r].q[d] > e.view && slot[r].q[d] >= slot[r].q[1] && \
                             slot[r].q[d] >= slot[r].q[2] && slot[r].q[d] >= slot[r].q[3])
#define can_disprove(r, e)  (MAX_Q < LAST_DIGEST && q_size(r) == MAX_Q && \
                             (overtakes(r, e, 1) || overtakes(r, e, 2) || overtakes(r, e, 3)))
#define awaits_disproof(r)  (has_prepared(r, 0) && slot[r].disproved && correct(can_disprove, slot[r].p) > 0)
#define awaits_any_disproof (awaits_disproof(0) || awaits_disproof(1) || awaits_disproof(2))

inline try_set() {
    if
    :: starts_above                             /* the new view has nothing to do with this sequence number */
    :: else ->
        decide();
        decisions = decisions | chosen;
        if
        :: chosen == 0 && absent >= BYZANTINE ->
            invariant("the correct replicas can decide", correct(is_late, 0) > 0 || awaits_any_disproof);
            witness("a view change waits for a late proposal", !awaits_any_disproof);
            witness("a view change waits for a relayed NEW-VIEW", correct(is_late, 0) == 0)
        :: else -> witness("q VIEW-CHANGEs are not enough", chosen == 0)
        fi
    fi
}

/* Collects what every set decides, with every VIEW-CHANGE that can help the Byzantine replica. */
inline change_view() {
    view++;
    decisions = 0;
    absent = BYZANTINE;
    try_set();
    for (d : NONE .. LAST_DIGEST) {
        for (claimed : (d == NONE -> 0 : 1) .. (d == NONE -> 0 : view - 1)) {
            slot[BYZANTINE].p.digest = d;
            slot[BYZANTINE].p.view = claimed;
            for (j : NONE .. LAST_DIGEST) {
                slot[BYZANTINE].q[j] = view - 1;
                for (absent : 0 .. NOBODY) {
                    if
                    :: absent != BYZANTINE -> try_set()
                    :: else
                    fi
                }
                slot[BYZANTINE].q[j] = 0
            }
        }
    }
    clear(slot[BYZANTINE].p);
    d = NONE;

    invariant("a committed batch is re-proposed", committed == NONE || (decisions & ~bit(committed)) == 0);
    for (i : NULL_BATCH + 1 .. LAST_DIGEST) {
        invariant("a correct replica has each re-proposed batch", !has(decisions, i) || correct(holds, i) > 0)
    }
    witness("a committed batch survives the last view change", view == VIEWS && committed != NONE && decisions != 0);
    witness("valid NEW-VIEWs re-propose different batches", has(decisions, 2) && has(decisions, 3));
    witness("every NEW-VIEW starts above the sequence number", decisions == 0 && correct(is_truncated, 0) > 1);

    /* From now on, any of these NEW-VIEWs may reach any replica (NewView.Disproves). */
    for (i : 0 .. 2) {
        slot[i].forgotten = false;
        if
        :: has_prepared(i, 0) && (decisions & ~bit(slot[i].p.digest)) != 0 -> slot[i].disproved = true
        :: else
        fi
    }
    witness("a NEW-VIEW disproves an entry of P", slot[2].disproved)
}

/* ---- Symmetry: the correct replicas are alike, so their order does not matter ---- */

#define key(s)  (s.p.view << 21 | s.p.digest << 19 | s.q[1] << 16 | s.q[2] << 13 | s.q[3] << 10 | \
                 s.late.view << 7 | s.late.digest << 5 | s.disproved << 2 | s.forgotten << 1 | s.truncated)

inline swap(x, y) { swapped = x; x = y; y = swapped }

inline order(a, b) {
    if
    :: key(a) > key(b) ->
        swap(a.p.digest, b.p.digest); swap(a.p.view, b.p.view);
        swap(a.q[1], b.q[1]); swap(a.q[2], b.q[2]); swap(a.q[3], b.q[3]);
        swap(a.late.digest, b.late.digest); swap(a.late.view, b.late.view);
        swap(a.disproved, b.disproved); swap(a.forgotten, b.forgotten); swap(a.truncated, b.truncated)
    :: else
    fi
}

inline sort_slots() { order(slot[0], slot[1]); order(slot[1], slot[2]); order(slot[0], slot[1]) }

active proctype cluster() {
    do
    :: atomic { view < VIEWS -> pre_prepare(); prepare(); d_step { commit(); decisions = 0; sort_slots() } };
       atomic { between_views(); d_step { sort_slots() } };
       d_step { change_view() }
    :: else -> break
    od
}
