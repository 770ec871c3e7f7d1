/// Random runs of the model. Single random messages would rarely decide anything. So each step is a whole round, and
/// dice say which replicas each of its phases reaches, and what the faulty replica tells them.
module runs {
  import pbft.* from "./pbft"
  import reactions.* from "./reactions"

  type Dice = {
    pivot: int, // the round takes place in the epoch and view of this correct replica
    first: Set[int], second: Set[int], third: Set[int], // whom the phases reach
    victims: Set[int], // who gets the faulty replica's other story
    batch: Batch, otherBatch: Batch,
    roll: int, lie: int, absent: int,
  }

  pure def replica(x: Run, id: int): Replica = x.cluster.replicas.get(id)

  /// Gives each correct replica of a group, if it is in the epoch, the inputs that suit it.
  pure def giveEach(x: Run, epoch: int, group: Set[int], inputsOf: (Run, Replica) => Set[Input]): Run =
    group.exclude(x.cluster.faulty).fold(x, (before, id) =>
      if (before.replica(id).epoch != epoch) before
      else inputsOf(before, before.replica(id)).fold(before, (y, input) => y.give(id, input))
    )

  pure def only(condition: bool, input: Input): Set[Input] = if (condition) Set(input) else Set()

  pure def sentIn(x: Run, epoch: int): Set[Message] =
    x.cluster.sent.filter(one => one.epoch == epoch).map(one => one.message)

  // ---- The three phases at one sequence number

  pure def proposeRound(x: Run, d: Dice, epoch: int, view: int, n: int): Run =
    val primary = primaryOf(view)
    val own = { view: view, n: n, batch: d.batch }
    val proposed = x.giveEach(epoch, Set(primary), (_, r) =>
      only(r.isActiveIn(view) and r.propose(own) != Refused, OwnProposal(own))
    )
    proposed.giveEach(epoch, d.first.exclude(Set(primary)), (y, r) =>
      if (r.view != view or y.buffered.get(r.id).at(view, n) != Set()) Set()
      else if (y.cluster.faulty.contains(primary))
        Set(Proposal({ ...own, batch: if (d.victims.contains(r.id)) d.otherBatch else d.batch }))
      else y.replica(primary).accepted.at(view, n)
        .filter(e => y.cluster.hasSigned(epoch, primary, PRE_PREPARE(e)) and not(r.accepted.contains(e)))
        .map(e => Proposal(e))
    )

  /// A replica that has not sent its COMMIT gets a quorum of them or none, so that no votes have to be buffered.
  pure def voteRound(x: Run, d: Dice, epoch: int, view: int, n: int): Run =
    val entries = x.cluster.correct().foldl(Set(), (seen, r) => seen.union(r.accepted.at(view, n)))
    x.giveEach(epoch, d.second, (_, r) =>
      if (r.isActiveIn(view)) r.accepted.at(view, n).exclude(r.prepared).map(e => Prepares(e)) else Set()
    ).giveEach(epoch, d.third, (y, r) =>
      entries.filter(e => and {
        r.isActiveIn(view) and not(r.committed.contains(r.committedOf(e))),
        r.isInWindow(n) or r.accepted.contains(e),
        y.cluster.hasSigned(epoch, r.id, COMMIT(e)) or y.cluster.commit(r, e) != Refused,
      }).filter(e => n > low(r)).map(e => Commits(e))
    )

  pure def agreementRound(x: Run, d: Dice, n: int): Run =
    val r = x.replica(d.pivot)
    x.proposeRound(d, r.epoch, r.view, n).voteRound(d, r.epoch, r.view, n)

  pure def firstOpen(r: Replica): int =
    val taken = r.committed.map(one => one.n)
    range(low(r) + 1, low(r) + L + 1).foldl(low(r) + 1, (n, k) => if (n == k and taken.contains(k)) n + 1 else n)

  pure def firstUnused(r: Replica): int =
    r.accepted.filter(e => e.view == r.view).map(e => e.n).union(Set(low(r))).maxOf() + 1

  // ---- A view change

  /// The faulty replica hides what it knows, confirms what others have prepared, or invents entries.
  pure def lieOf(d: Dice, id: int, view: int, start: State, others: Set[ViewChange]): ViewChange =
    val stable = others.fold(start, (best, vc) => if (vc.stable.length() > best.length()) vc.stable else best)
    val known = others.map(vc => vc.p).flatten().filter(e => e.n > stable.length())
    val invented = Set({ view: view - 1, n: stable.length() + 1, batch: d.otherBatch })
    val oldest = known.filter(e => known.forall(other => other.n != e.n or other == e or other.view > e.view))
    val empty = { sender: id, view: view, stable: start, p: Set(), q: Set() }
    [
      empty,
      { ...empty, stable: stable, q: oldest },
      { ...empty, stable: stable, p: oldest, q: oldest },
      { ...empty, stable: stable, p: invented, q: invented },
    ][d.lie]

  /// The primary's VIEW-CHANGE comes first. A quorum is used if it decides, and otherwise all.
  pure def viewChangesFor(x: Run, d: Dice, r: Replica, view: int): List[ViewChange] =
    val honest = x.sentIn(r.epoch).map(m => match m { | VIEW_CHANGE(vc) => Set(vc) | _ => Set() }).flatten()
      .filter(vc => vc.view == view)
    val available = honest.union(x.cluster.faulty.map(id => lieOf(d, id, view, r.start, honest)))
    pure def rank(id: int): int = if (id == primaryOf(view)) 0 else if (id == d.absent) 2 else 1
    val list = range(0, 3).foldl([], (sorted, k) =>
      available.filter(vc => rank(vc.sender) == k).fold(sorted, (longer, vc) => longer.append(vc))
    )
    val quorum = if (list.length() > QUORUM) list.slice(0, QUORUM) else list
    if (quorum.setOf().decides(newViewOf(view, quorum.setOf()).decision)) quorum else list

  pure def viewChangeRound(x: Run, d: Dice, view: int): Run =
    val epoch = x.replica(d.pivot).epoch
    val primary = primaryOf(view)
    val left = x.giveEach(epoch, d.first, (_, r) => only(r.view < view, Suspects(view)))
    val list = left.viewChangesFor(d, x.replica(d.pivot), view)
    val s = list.setOf()
    val right = newViewOf(view, s)
    // The core breaks a tie by the order of digests, which the model does not have.
    if ((s.startOf() + 1).to(s.endOf()).exists(n => s.choices(n).size() > 1) or s.size() < QUORUM) left
    else if (x.cluster.faulty.contains(primary))
      val wrong = { ...right, decision: { ...right.decision, reproposals: [] } }
      val early = if (d.roll < 5) left.proposeRound({ ...d, victims: REPLICAS }, epoch, view, s.startOf() + 1) else left
      early.giveEach(epoch, d.second, (_, r) =>
        only(r.mayEnter(view), NewViewArrives(if (d.roll == 9) wrong else right))
      )
    else
      left.giveEach(epoch, Set(primary), (_, r) => only(r.view == view and not(r.isActive()), ViewChanges(list)))
        // A primary that cannot decide forgets these VIEW-CHANGEs, so that none have to be buffered.
        .giveEach(epoch, Set(primary), (_, r) => only(r.view == view and not(r.isActive()), Crash))
        .giveEach(epoch, d.second, (y, r) =>
          if (not(r.mayEnter(view))) Set()
          else y.sentIn(epoch).map(m => match m {
            | NEW_VIEW(nv) => only(nv.decision.view == view, NewViewArrives(nv))
            | _ => Set()
          }).flatten()
        )

  // ---- Checkpoints, state transfer and the handover

  pure def checkpointRound(x: Run, d: Dice): Run =
    val pivot = x.replica(d.pivot)
    val epoch = pivot.epoch
    val reached = pivot.state.slice(0, pivot.state.length() / K * K)
    val state = if (d.roll == 9) pivot.stable.concat([FORGED, END]) else reached
    val end = { epoch: epoch + 1, start: state }
    val moved = x.giveEach(epoch, d.first, (y, r) =>
      if (state.length() <= low(r) or not(r.hasState())) Set()
      else if (r.isSaved and state.length() <= r.state.length() and state == reached) Set(Checkpoints(state))
      else only(y.cluster.isCertified(epoch, state), Certificate(state))
    )
    val fetched = moved
      .giveEach(epoch, d.third, (_, r) => only(not(r.isSaved), StateSaved))
      .giveEach(epoch, d.second, (_, r) => only(not(r.hasState()), Chunks))
    // The host verifies an epoch's certificate, so the core never sees a wrong one.
    d.third.exclude(x.cluster.faulty).fold(fetched, (y, id) =>
      val successor = if (y.replica(id).epoch < epoch) { epoch: epoch, start: pivot.start } else end
      if (y.cluster.enterEpoch(y.replica(id), successor.epoch, successor.start) == Refused) y
      else y.give(id, EpochCertificate(successor))
    )

  // ---- The state machine

  var current: Run

  /// How often the rounds come, as a list to draw from. Each run has one mix.
  var mix: List[str]

  pure val MIXES = Set(
    ["open", "open", "open", "next", "view", "view", "same view", "crash"],
    ["open", "open", "next", "next", "next", "checkpoint", "checkpoint", "crash"],
    ["open", "open", "open", "end", "checkpoint", "checkpoint", "checkpoint", "next"],
    ["open", "open", "open", "next", "end", "checkpoint", "checkpoint", "view", "same view", "crash"]
  )

  pure def round(x: Run, kind: str, d: Dice): Run =
    val r = x.replica(d.pivot)
    if (kind == "checkpoint") x.checkpointRound(d)
    else if (kind == "crash") x.giveEach(r.epoch, d.victims.union(Set(r.id)), (_, _) => Set(Crash))
    else if (kind == "same view" and r.view > 0) x.viewChangeRound(d, r.view)
    else if (kind == "view" or not(r.isActive())) x.viewChangeRound(d, r.view + 1)
    else if (kind == "next") x.agreementRound(d, r.firstUnused())
    else x.agreementRound(if (kind == "end") { ...d, batch: END } else d, r.firstOpen())

  /// A phase reaches everybody, or all but one, or a single replica.
  pure def groupOf(roll: int): Set[int] =
    if (roll < N) Set(roll) else REPLICAS.exclude(Set(roll - N))

  action init = {
    nondet faulty = REPLICAS.powerset().filter(ids => ids.size() == F).oneOf()
    nondet drawn = MIXES.oneOf()
    all {
      current' = { cluster: newCluster(faulty), buffered: REPLICAS.mapBy(_ => Set()), log: [] },
      mix' = drawn,
    }
  }

  action step = {
    nondet kind = mix.indices().oneOf()
    nondet pivot = current.cluster.replicas.keys().oneOf()
    nondet first = N.to(4 * N).oneOf()
    nondet second = 0.to(5 * N).oneOf()
    nondet third = 0.to(4 * N).oneOf()
    nondet victims = Set(Set(), Set(pivot), REPLICAS.exclude(Set(pivot))).oneOf()
    nondet batch = Set("a", "b").oneOf()
    nondet otherBatch = Set("a", "b", FORGED).oneOf()
    nondet roll = 0.to(9).oneOf()
    nondet lie = 0.to(3).oneOf()
    nondet absent = REPLICAS.oneOf()
    val dice = {
      pivot: pivot, first: groupOf(first), second: groupOf(second), third: groupOf(third), victims: victims,
      batch: batch, otherBatch: otherBatch, roll: roll, lie: lie, absent: absent,
    }
    all { current' = round({ ...current, log: [] }, mix[kind], dice), mix' = mix }
  }

  val agreement = current.cluster.hasAgreement()
  val validity = current.cluster.hasValidity()
  val durability = current.cluster.hasDurability()

  // ---- Witnesses: what must happen in some runs, or the invariants would prove little

  def some(holds: Replica => bool): bool = current.cluster.correct().select(holds) != []

  val decided = current.cluster.history != Set()
  val changedView = some(r => r.entered.view > 0)
  val reproposed = some(r => r.entered.reproposals.select(batch => batch != NULL) != [])
  val decidedInLaterView = some(r => r.prepared.exists(e => e.view > 0 and r.committed.contains(r.committedOf(e))))
  val movedWindow = some(r => r.stable != r.start)
  val fetchedState = some(r => not(r.isSaved))
  val restartedWithVotes = current.log.select(one => one.input == Crash and one.after.prepared != Set()) != []
  val crossedEpoch = some(r => r.epoch > 0)
  val decidedInLaterEpoch = current.cluster.history.exists(one => one.epoch > 0)
}
