/// The rules that keep OrleansPbft safe (docs/internals/protocol.md), and what they promise.
///
/// A rule says what a correct replica may do, but not when. So time-outs, retransmission and the order of messages
/// are left open. A faulty replica has no rules: it counts as having signed every message.
module pbft {
  pure val N = 4
  pure val F = (N - 1) / 3
  pure val QUORUM = (N + F + 2) / 2
  pure val K = 2 // the checkpoint interval
  pure val L = 4 // the size of the window
  pure val REPLICAS = 0.to(N - 1)

  pure def primaryOf(view: int): int = view % N
  pure def maxOf(numbers: Set[int]): int = numbers.fold(0, (a, b) => if (a > b) a else b)

  // ---- Batches, states and messages

  /// A batch is its own digest. All but these three are ordinary batches of clients' requests.
  type Batch = str
  pure val NULL = "null"
  pure val END = "end" // completes a change of the configuration, and so ends the epoch
  pure val FORGED = "forged" // has a request that no client signed

  /// A state is the list of all batches that led to it, in all epochs. Its length is its sequence number.
  type State = List[Batch]

  pure def hasEnded(state: State, epoch: int): bool = state.select(batch => batch == END).length() > epoch

  type Entry = { view: int, n: int, batch: Batch }
  type ViewChange = { sender: int, view: int, stable: State, p: Set[Entry], q: Set[Entry] }
  type Decision = { view: int, start: int, reproposals: List[Batch] }
  type NewView = { viewChanges: Set[ViewChange], decision: Decision }

  type Message =
    | PRE_PREPARE(Entry)
    | PREPARE(Entry)
    | COMMIT(Entry)
    | CHECKPOINT(State)
    | VIEW_CHANGE(ViewChange)
    | NEW_VIEW(NewView)

  // ---- Replicas and the cluster

  type Committed = { epoch: int, n: int, batch: Batch }

  /// Everything but `state` is in the journal before a message that relies on it is sent.
  type Replica = {
    id: int,
    epoch: int,
    start: State, // with which the epoch began
    view: int,
    entered: Decision, // of the last view that was active here
    decisions: Set[Decision], // of all NEW-VIEWs that it has verified
    leader: { view: int, next: int }, // the last view that it led, and the first free sequence number there
    accepted: Set[Entry], // the source of Q
    prepared: Set[Entry], // the source of P: the latest entry for each sequence number
    committed: Set[Committed],
    stable: State, // the last stable checkpoint. The replica knows its digest, but may lack the state
    state: State,
    isSaved: bool, // false while `state` follows from a fetched state that is not on disk yet
  }

  type Cluster = {
    faulty: Set[int],
    replicas: int -> Replica, // the correct ones
    sent: Set[{ epoch: int, sender: int, message: Message }], // each may arrive anywhere, at any time, or never
    history: Set[Committed], // what any correct replica has ever committed. Only the invariants read it
  }

  pure def newReplica(id: int, epoch: int, start: State, state: State): Replica = {
    id: id, epoch: epoch, start: start,
    view: 0, entered: { view: 0, start: start.length(), reproposals: [] }, decisions: Set(),
    leader: { view: if (id == primaryOf(0)) 0 else -1, next: start.length() + 1 },
    accepted: Set(), prepared: Set(), committed: Set(),
    stable: start, state: state, isSaved: true,
  }

  pure def newCluster(faulty: Set[int]): Cluster = {
    faulty: faulty,
    replicas: REPLICAS.exclude(faulty).mapBy(id => newReplica(id, 0, [], [])),
    sent: Set(),
    history: Set(),
  }

  pure def low(r: Replica): int = r.stable.length()
  pure def isInWindow(r: Replica, n: int): bool = low(r) < n and n <= low(r) + L
  pure def isActive(r: Replica): bool = r.entered.view == r.view
  pure def isActiveIn(r: Replica, view: int): bool = r.view == view and r.isActive()
  pure def hasState(r: Replica): bool = r.state.length() >= low(r)

  pure def hasSigned(c: Cluster, epoch: int, id: int, message: Message): bool =
    c.faulty.contains(id) or c.sent.contains({ epoch: epoch, sender: id, message: message })

  pure def signers(c: Cluster, epoch: int, message: Message): Set[int] =
    REPLICAS.filter(id => c.hasSigned(epoch, id, message))

  pure def isCertified(c: Cluster, epoch: int, state: State): bool =
    c.signers(epoch, CHECKPOINT(state)).size() >= QUORUM

  /// A rule refuses, or gives the replica's next state and the messages that it sends.
  type Outcome = Refused | Done({ replica: Replica, sends: Set[Message] })

  pure def done(r: Replica, sends: Set[Message]): Outcome = Done({ replica: r, sends: sends })

  // ---- Agreement

  pure def lastOf(d: Decision): int = d.start + d.reproposals.length()
  pure def reproposalAt(d: Decision, n: int): Batch = d.reproposals[n - d.start - 1]

  /// The leader runs beside its replica, so it may still propose in a view that the replica has left.
  pure def propose(r: Replica, e: Entry): Outcome =
    if (e.view == r.leader.view and r.leader.next <= e.n and e.n <= low(r) + L and e.batch != FORGED)
      done(
        { ...r, leader: { view: e.view, next: e.n + 1 }, accepted: r.accepted.union(Set(e)) },
        Set(PRE_PREPARE(e))
      )
    else Refused

  pure def isProposed(c: Cluster, r: Replica, e: Entry): bool =
    if (e.n <= r.entered.lastOf()) e.batch == r.entered.reproposalAt(e.n)
    else c.hasSigned(r.epoch, primaryOf(e.view), PRE_PREPARE(e)) and e.batch != FORGED

  pure def accept(c: Cluster, r: Replica, e: Entry): Outcome =
    if (and {
      r.isActiveIn(e.view),
      r.isInWindow(e.n),
      r.accepted.forall(other => other.view != e.view or other.n != e.n or other == e),
      c.isProposed(r, e) or c.signers(r.epoch, COMMIT(e)).size() > F,
    })
      done({ ...r, accepted: r.accepted.union(Set(e)) }, if (r.id == primaryOf(e.view)) Set() else Set(PREPARE(e)))
    else Refused

  pure def prepare(c: Cluster, r: Replica, e: Entry): Outcome =
    if (and {
      r.isActiveIn(e.view),
      r.accepted.contains(e),
      c.signers(r.epoch, PREPARE(e)).exclude(Set(primaryOf(e.view))).size() >= QUORUM - 1,
    })
      done({ ...r, prepared: r.prepared.filter(other => other.n != e.n).union(Set(e)) }, Set())
    else Refused

  pure def committedOf(r: Replica, e: Entry): Committed = { epoch: r.epoch, n: e.n, batch: e.batch }

  /// A batch that has committed here in an earlier view needs no PREPAREs.
  pure def sendCommit(r: Replica, e: Entry): Outcome =
    if (and {
      r.isActiveIn(e.view),
      r.accepted.contains(e),
      r.prepared.contains(e) or r.committed.contains(r.committedOf(e)),
    })
      done(r, Set(COMMIT(e)))
    else Refused

  /// The replica need not have voted for the batch. If it has prepared the batch, it may have left the view since.
  pure def commit(c: Cluster, r: Replica, e: Entry): Outcome =
    if (and {
      r.isActiveIn(e.view) or r.prepared.contains(e),
      e.n > low(r),
      c.signers(r.epoch, COMMIT(e)).size() >= QUORUM,
    })
      done({ ...r, committed: r.committed.union(Set(r.committedOf(e))) }, Set())
    else Refused

  // ---- Execution and checkpoints

  /// The batch that is next to execute, if there is one.
  pure def executable(r: Replica): Set[Batch] =
    if (r.state.hasEnded(r.epoch)) Set()
    else r.committed.filter(one => one.n == r.state.length() + 1).map(one => one.batch)

  /// The last batch of an epoch leads straight to the next checkpoint.
  pure def after(state: State, batch: Batch): State =
    val skipped = if (batch == END) K - 1 - state.length() % K else 0
    range(0, skipped).foldl(state.append(batch), (longer, _) => longer.append(NULL))

  pure def execute(r: Replica, n: int, batch: Batch): Outcome =
    if (n == r.state.length() + 1 and r.executable().contains(batch))
      done({ ...r, state: r.state.after(batch) }, Set())
    else Refused

  pure def signCheckpoint(r: Replica, n: int): Outcome =
    if (n % K == 0 and low(r) < n and n <= r.state.length() and r.isSaved)
      done(r, Set(CHECKPOINT(r.state.slice(0, n))))
    else Refused

  pure def moveWindow(c: Cluster, r: Replica, stable: State): Outcome =
    val h = stable.length()
    if (h > low(r) and c.isCertified(r.epoch, stable))
      done({
        ...r,
        stable: stable,
        accepted: r.accepted.filter(e => e.n > h),
        prepared: r.prepared.filter(e => e.n > h),
        committed: r.committed.filter(one => one.n > h),
      }, Set())
    else Refused

  pure def fetchState(r: Replica): Outcome =
    if (r.hasState()) Refused else done({ ...r, state: r.stable, isSaved: false }, Set())

  pure def saveState(r: Replica): Outcome = done({ ...r, isSaved: true }, Set())

  // ---- View change (TOCS 2002, section 4.5 and figure 4)

  /// What a later view did not re-propose has not committed, and never will.
  pure def disproves(d: Decision, e: Entry): bool =
    e.view < d.view and e.n > d.start and (e.n > d.lastOf() or d.reproposalAt(e.n) != e.batch)

  pure def pOf(r: Replica): Set[Entry] =
    r.prepared.filter(e => r.isInWindow(e.n) and not(r.decisions.exists(d => d.disproves(e))))

  pure def qOf(r: Replica): Set[Entry] =
    r.accepted.filter(e =>
      r.isInWindow(e.n) and not(r.accepted.exists(later => later.view > e.view and { ...later, view: e.view } == e))
    )

  /// P may still name a disproved entry, and Q may lack entries. That can delay the next view, but does no harm.
  pure def leaveView(r: Replica, vc: ViewChange): Outcome =
    if (and {
      vc.view > r.view and vc.sender == r.id and vc.stable == r.stable,
      r.pOf().subseteq(vc.p) and vc.p.subseteq(r.prepared),
      vc.q.subseteq(r.accepted),
    })
      done({ ...r, view: vc.view }, Set(VIEW_CHANGE(vc)))
    else Refused

  /// A1: a quorum does not contradict the entry.
  pure def mayHaveCommitted(s: Set[ViewChange], e: Entry): bool =
    s.filter(vc => vc.p.forall(other => other.n != e.n or other.view < e.view or other == e)).size() >= QUORUM

  /// A2: a correct replica has accepted the batch, in that view or later.
  pure def wasAccepted(s: Set[ViewChange], e: Entry): bool =
    s.filter(vc => vc.q.exists(other => other.n == e.n and other.batch == e.batch and other.view >= e.view)).size() > F

  /// What the VIEW-CHANGEs allow at one sequence number. Nothing, if more of them are needed.
  pure def choices(s: Set[ViewChange], n: int): Set[Batch] =
    val candidates = s.map(vc => vc.p).flatten().filter(e => e.n == n and s.mayHaveCommitted(e) and s.wasAccepted(e))
    val latest = candidates.map(e => e.view).maxOf()
    if (candidates != Set()) candidates.filter(e => e.view == latest).map(e => e.batch)
    else if (s.filter(vc => vc.p.forall(e => e.n != n)).size() >= QUORUM) Set(NULL)
    else Set()

  pure def startOf(s: Set[ViewChange]): int = s.map(vc => vc.stable.length()).maxOf()
  pure def endOf(s: Set[ViewChange]): int = s.map(vc => vc.p.map(e => e.n)).flatten().union(Set(s.startOf())).maxOf()

  pure def decides(s: Set[ViewChange], d: Decision): bool =
    d.start == s.startOf() and d.lastOf() == s.endOf()
      and (d.start + 1).to(d.lastOf()).forall(n => s.choices(n).contains(d.reproposalAt(n)))

  pure def isWellFormed(vc: ViewChange): bool =
    vc.p.map(e => e.n).size() == vc.p.size()
      and vc.p.union(vc.q).forall(e => e.view < vc.view and vc.stable.length() < e.n and e.n <= vc.stable.length() + L)

  pure def isValid(c: Cluster, r: Replica, nv: NewView): bool = and {
    r.id == primaryOf(nv.decision.view) or c.hasSigned(r.epoch, primaryOf(nv.decision.view), NEW_VIEW(nv)),
    nv.viewChanges.size() >= QUORUM,
    nv.viewChanges.map(vc => vc.sender).size() == nv.viewChanges.size(),
    nv.viewChanges.forall(vc => and {
      vc.view == nv.decision.view and vc.isWellFormed(),
      c.hasSigned(r.epoch, vc.sender, VIEW_CHANGE(vc)),
      vc.stable == r.start or c.isCertified(r.epoch, vc.stable),
    }),
    nv.viewChanges.decides(nv.decision),
  }

  pure def mayEnter(r: Replica, view: int): bool = view >= r.view and view > r.entered.view

  /// The primary sends the NEW-VIEW, and a backup has received it. Both have moved their window first.
  pure def enterView(c: Cluster, r: Replica, nv: NewView): Outcome =
    val d = nv.decision
    val inView = { ...r, view: d.view, entered: d, decisions: r.decisions.union(Set(d)) }
    if (r.mayEnter(d.view) and low(r) >= d.start and c.isValid(r, nv))
      if (r.id == primaryOf(d.view))
        done({ ...inView, leader: { view: d.view, next: d.lastOf() + 1 } }, Set(NEW_VIEW(nv)))
      else done(inView, Set())
    else Refused

  /// The NEW-VIEW of a view that the replica has missed can still disprove entries of its P.
  pure def learnDecision(c: Cluster, r: Replica, nv: NewView): Outcome =
    if (c.isValid(r, nv)) done({ ...r, decisions: r.decisions.union(Set(nv.decision)) }, Set()) else Refused

  // ---- Restart and epochs

  pure def journalHasState(r: Replica): bool = r.hasState() and r.isSaved

  /// The replica after a crash: it executes again what its journal has committed after the stable checkpoint.
  pure def recovered(r: Replica, findsState: bool): Replica =
    val opened = { ...r, state: if (findsState) r.stable else [], isSaved: true }
    r.committed.fold(opened, (before, _) =>
      before.executable().fold(before, (_, batch) => { ...before, state: before.state.after(batch) })
    )

  /// A state that was still being saved may be found or not.
  pure def restart(r: Replica, findsState: bool): Outcome =
    if (r.journalHasState() implies findsState) done(r.recovered(findsState), Set()) else Refused

  /// The last checkpoint of an epoch starts the next one. A member that is behind may skip epochs.
  pure def enterEpoch(c: Cluster, r: Replica, epoch: int, start: State): Outcome =
    if (epoch > r.epoch and start.hasEnded(epoch - 1) and c.isCertified(epoch - 1, start))
      done(newReplica(r.id, epoch, start, if (r.state == start) start else []), Set())
    else Refused

  // ---- Steps

  type Action =
    | Propose(Entry)
    | Accept(Entry)
    | Prepare(Entry)
    | SendCommit(Entry)
    | Commit(Entry)
    | Execute({ n: int, batch: Batch })
    | SignCheckpoint(int)
    | MoveWindow(State)
    | FetchState
    | SaveState
    | LeaveView(ViewChange)
    | EnterView(NewView)
    | LearnDecision(NewView)
    | Restart(bool)
    | EnterEpoch({ epoch: int, start: State })

  pure def outcomeOf(c: Cluster, r: Replica, a: Action): Outcome =
    match a {
      | Propose(e) => propose(r, e)
      | Accept(e) => accept(c, r, e)
      | Prepare(e) => prepare(c, r, e)
      | SendCommit(e) => sendCommit(r, e)
      | Commit(e) => commit(c, r, e)
      | Execute(one) => execute(r, one.n, one.batch)
      | SignCheckpoint(n) => signCheckpoint(r, n)
      | MoveWindow(stable) => moveWindow(c, r, stable)
      | FetchState => fetchState(r)
      | SaveState => saveState(r)
      | LeaveView(vc) => leaveView(r, vc)
      | EnterView(nv) => enterView(c, r, nv)
      | LearnDecision(nv) => learnDecision(c, r, nv)
      | Restart(findsState) => restart(r, findsState)
      | EnterEpoch(successor) => enterEpoch(c, r, successor.epoch, successor.start)
    }

  /// The cluster after an outcome. This is the only way in which it changes.
  pure def apply(c: Cluster, outcome: Outcome): Cluster =
    match outcome {
      | Refused => c
      | Done(d) => {
          ...c,
          replicas: c.replicas.set(d.replica.id, d.replica),
          sent: c.sent.union(d.sends.map(m => { epoch: d.replica.epoch, sender: d.replica.id, message: m })),
          history: c.history.union(d.replica.committed),
        }
    }

  // ---- Invariants

  pure def correct(c: Cluster): List[Replica] =
    c.replicas.keys().fold([], (list, id) => list.append(c.replicas.get(id)))

  pure def statesOf(c: Cluster): Set[State] =
    c.correct().foldl(Set(), (states, r) => states.union(Set(r.state, r.stable)))

  /// Correct replicas commit one batch at each sequence number of an epoch, and all their states lie on one line.
  pure def hasAgreement(c: Cluster): bool =
    val states = c.statesOf()
    c.history.map(one => (one.epoch, one.n)).size() == c.history.size()
      and tuples(states, states).forall(((a, b)) => a.length() > b.length() or b.slice(0, a.length()) == a)

  /// No correct replica commits a request that no client signed, or takes over a state that has one.
  pure def hasValidity(c: Cluster): bool =
    c.history.forall(one => one.batch != FORGED) and c.statesOf().forall(s => s.select(b => b == FORGED) == [])

  /// If all replicas crashed now, every quorum would have a correct one that reports each committed batch in its next
  /// VIEW-CHANGE, and one that can rebuild each stable state. A later checkpoint or epoch stands in for both.
  pure def hasDurability(c: Cluster): bool =
    val survivors = c.correct().foldl([], (list, r) => list.append(r.recovered(r.journalHasState())))
    pure def isInEveryQuorum(holds: Replica => bool): bool = survivors.select(holds).length() > N - QUORUM
    pure def reports(r: Replica, one: Committed): bool =
      if (r.epoch != one.epoch) r.epoch > one.epoch
      else low(r) >= one.n or r.pOf().exists(e => e.n == one.n and e.batch == one.batch)
    c.history.forall(one => isInEveryQuorum(r => r.reports(one)))
      and c.correct().foldl(Set(), (hs, r) => hs.union(Set(low(r))))
        .forall(h => isInEveryQuorum(r => low(r) > h or r.state.length() >= h))

  pure def isSafe(c: Cluster): bool = c.hasAgreement() and c.hasValidity() and c.hasDurability()
}
