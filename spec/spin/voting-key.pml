/*
 * The directory of one correct member (MemberDirectory), through handovers, crashes and lost files. The other models
 * assume that a correct replica remembers its votes. This one checks that a key never signs without that memory.
 */
#include "checks.pml"

#define EPOCHS          3
#define KEYS            4                       /* numbered from 1 */
#define NONE            0
#define NO_EPOCH        EPOCHS

mtype = { empty_journal, with_votes };

/* The cluster. */
byte newest;
byte key_of[EPOCHS] = 1;                        /* the member's voting key in each epoch; NONE if it is no member */
bool has_voted[EPOCHS];
byte keys_made = 1;

/* The files, as MemberDirectory.Create leaves them. */
byte key = 1;
byte next_key = NONE;
bool unused = true;                             /* the marker that the key has never signed */
bool retired;
byte pointer = NO_EPOCH;                        /* the epoch of the cluster file */
mtype journal[EPOCHS];                          /* NONE if there is none */

byte epoch;                                     /* in memory: the epoch that the member is in, or is entering */

/* Each change of a file is atomic, and the process may crash before any of them. */
#define write(change)   if :: change :: goto crashed fi

#define holds(e)        (key_of[e] != NONE && (key == key_of[e] || next_key == key_of[e]))
#define was_installed(k, e) (key_of[0] == k || (e >= 1 && key_of[1] == k) || (e >= 2 && key_of[2] == k))
#define is_voting       (key != NONE && key == key_of[epoch])

inline make_key(file) {
    if
    :: keys_made < KEYS -> keys_made++; write(file = keys_made)
    :: else -> goto crashed                     /* the bound is reached */
    fi
}

inline erase_keys() { write(key = NONE); write(next_key = NONE) }

/* A member without its key or its journal refuses to start. */
inline require_journal() {
    if
    :: retired -> erase_keys()
    :: !retired && key != NONE && (unused || (pointer != NO_EPOCH && (!holds(epoch) || journal[epoch] != NONE)))
    :: else -> goto crashed
    fi
}

inline enter() {
    if
    :: holds(epoch) -> write(journal[epoch] = NONE); write(journal[epoch] = empty_journal)
    :: else
    fi;
    write(pointer = epoch)
}

inline settle() {
    if
    :: next_key != NONE && next_key == key_of[epoch] -> write(d_step { key = next_key; next_key = NONE })
    :: else
    fi;
    if
    :: is_voting -> write(unused = false)
    :: !is_voting && key != NONE && !was_installed(key, epoch)      /* it waits for an epoch with this key */
    :: else -> write(retired = true); erase_keys()
    fi
}

inline vote() {
    invariant("a key signs only beside the journal of its votes", !has_voted[epoch] || journal[epoch] == with_votes);
    witness("a member votes with a new key after it has lost its journal",
            epoch == 1 && key != key_of[0] && has_voted[0] && journal[0] == NONE && keys_made == 2);
    witness("a member votes with a third key", epoch == 2 && key_of[0] != key_of[1] && key_of[1] != key);
    witness("a member skips an epoch", epoch == 2 && has_voted[0] && journal[1] == NONE && !has_voted[1]);
    journal[epoch] = with_votes;
    has_voted[epoch] = true
}

active proctype member() {
open:
    if
    :: pointer != NO_EPOCH ->
        epoch = pointer;
        require_journal()
    :: else ->
        select (epoch : 0 .. newest);           /* the cluster file that it is given may be old */
        require_journal();
        enter()
    fi;
    settle();
    do
    :: d_step { is_voting -> vote() }
    :: is_voting && next_key == NONE -> make_key(next_key)
    :: epoch < newest -> select (epoch : pointer + 1 .. newest); enter(); settle()
    :: goto crashed
    od;

crashed:                                        /* and while it is down, any of its files may be lost */
    epoch = 0;
    do
    :: key = NONE
    :: next_key = NONE
    :: unused = false
    :: retired = false
    :: pointer = NO_EPOCH
    :: journal[0] = NONE
    :: journal[1] = NONE
    :: journal[2] = NONE
    :: !retired && (unused || (key == NONE && next_key == NONE && pointer == NO_EPOCH)) ->
        write(unused = true); make_key(key)     /* its operator declares the journal lost */
    :: goto open
    od
}

/* The next epoch removes the member, or has any key that it has ever made. */
active proctype cluster() {
    byte k;
    do
    :: atomic {
           newest < EPOCHS - 1 ->
           select (k : NONE .. keys_made);
           key_of[newest + 1] = k;
           newest++;
           k = 0
       }
    :: else -> break
    od
}
