/// How a replica of the core reacts to an input: it applies every rule that the input enables, at once.
///
/// Each input is logged with the replica's projection after it. `ModelReplay` gives the same inputs to the core.
module reactions {
  import pbft.* from "./pbft"

  /// Votes and CHECKPOINTs come from all who have signed them, so also from the faulty replicas. They may be too few.
  type Input =
    | OwnProposal(Entry)
    | Proposal(Entry)
    | Prepares(Entry)
    | Commits(Entry)
    | Checkpoints(State)
    | Certificate(State)
    | Chunks
    | StateSaved
    | Suspects(int) // the others have given up all views before this one
    | ViewChanges(List[ViewChange])
    | NewViewArrives(NewView)
    | Crash
    | EpochCertificate({ epoch: int, start: State })

  type Projection = {
    epoch: int, hasEnded: bool, view: int, isActive: bool, checkpoint: int, executed: int,
    accepted: Set[Entry], prepared: Set[Entry], committed: Set[{ n: int, batch: Batch }],
  }

  pure def projectionOf(r: Replica): Projection = {
    epoch: r.epoch,
    hasEnded: r.state.hasEnded(r.epoch),
    view: r.view,
    isActive: r.isActive(),
    checkpoint: low(r),
    executed: if (r.hasState()) r.state.length() else -1,
    accepted: r.qOf(),
    prepared: r.pOf(),
    committed: r.committed.map(one => { n: one.n, batch: one.batch }),
  }

  type Run = {
    cluster: Cluster,
    buffered: int -> Set[Entry], // proposals that a replica could not accept yet
    log: List[{ replica: int, input: Input, after: Projection }],
  }

  pure def attempt(c: Cluster, id: int, a: Action): Cluster = c.apply(c.outcomeOf(c.replicas.get(id), a))

  pure def at(entries: Set[Entry], view: int, n: int): Set[Entry] = entries.filter(e => e.view == view and e.n == n)

  pure def vote(c: Cluster, id: int, e: Entry): Cluster = c.attempt(id, Accept(e)).attempt(id, SendCommit(e))

  /// Tries the buffered proposals, and then the re-proposals. The rules must make this order harmless.
  pure def resume(c: Cluster, id: int, buffered: Set[Entry]): Cluster =
    val d = c.replicas.get(id).entered
    val reproposals = (d.start + 1).to(d.lastOf()).map(n => { view: d.view, n: n, batch: d.reproposalAt(n) })
    val early = buffered.fold(c, (before, e) => before.vote(id, e))
    reproposals.fold(early, (before, e) => before.vote(id, e))

  pure def executeAndSign(c: Cluster, id: int): Cluster =
    val executed = c.replicas.get(id).committed.fold(c, (before, _) =>
      val r = before.replicas.get(id)
      r.executable().fold(before, (b, batch) => b.attempt(id, Execute({ n: r.state.length() + 1, batch: batch })))
    )
    val r = executed.replicas.get(id)
    (low(r) / K + 1).to(r.state.length() / K).fold(executed, (before, k) => before.attempt(id, SignCheckpoint(k * K)))

  pure def enter(c: Cluster, id: int, nv: NewView, buffered: Set[Entry]): Cluster =
    if (c.isValid(c.replicas.get(id), nv))
      nv.viewChanges.filter(vc => vc.stable.length() == nv.decision.start)
        .fold(c, (before, vc) => before.attempt(id, MoveWindow(vc.stable)))
        .attempt(id, EnterView(nv))
        .resume(id, buffered)
    else c

  pure def viewChangeOf(r: Replica, view: int): ViewChange =
    { sender: r.id, view: view, stable: r.stable, p: r.pOf(), q: r.qOf() }

  /// Where the VIEW-CHANGEs allow nothing, this has the null batch, and is not valid.
  pure def newViewOf(view: int, s: Set[ViewChange]): NewView =
    val reproposals = range(s.startOf() + 1, s.endOf() + 1)
      .foldl([], (list, n) => list.append(s.choices(n).fold(NULL, (_, batch) => batch)))
    { viewChanges: s, decision: { view: view, start: s.startOf(), reproposals: reproposals } }

  pure def setOf(list: List[a]): Set[a] = list.foldl(Set(), (seen, one) => seen.union(Set(one)))

  pure def react(c: Cluster, id: int, input: Input, buffered: Set[Entry]): Cluster =
    val r = c.replicas.get(id)
    match input {
      | OwnProposal(e) => c.attempt(id, Propose(e)).attempt(id, SendCommit(e))
      | Proposal(e) => c.vote(id, e)
      | Prepares(e) => c.attempt(id, Prepare(e)).attempt(id, SendCommit(e))
      | Commits(e) =>
          if (c.commit(r, e) == Refused) c
          else c.attempt(id, Accept(e)).attempt(id, Prepare(e)).attempt(id, Commit(e)).attempt(id, SendCommit(e))
            .executeAndSign(id)
      | Checkpoints(state) => c.attempt(id, MoveWindow(state)).resume(id, buffered)
      | Certificate(state) => c.attempt(id, MoveWindow(state)).resume(id, buffered)
      | Chunks => c.attempt(id, FetchState).executeAndSign(id)
      | StateSaved => c.attempt(id, SaveState).executeAndSign(id)
      | Suspects(view) => c.attempt(id, LeaveView(r.viewChangeOf(view)))
      | ViewChanges(list) => c.enter(id, newViewOf(r.view, list.setOf()), buffered)
      | NewViewArrives(nv) => c.enter(id, nv, buffered)
      | Crash => c.attempt(id, Restart(r.journalHasState())).executeAndSign(id)
      | EpochCertificate(successor) => c.attempt(id, EnterEpoch(successor))
    }

  pure def give(x: Run, id: int, input: Input): Run =
    val before = x.buffered.get(id)
    val cluster = x.cluster.react(id, input, before)
    val r = cluster.replicas.get(id)
    val buffered = match input {
      | Proposal(e) => before.union(Set(e))
      | Crash => Set()
      | _ => if (r.epoch == x.cluster.replicas.get(id).epoch) before else Set()
    }
    {
      cluster: cluster,
      buffered: x.buffered.set(id, buffered.filter(e =>
        e.view == r.view and low(r) < e.n and e.n <= low(r) + 2 * L and r.accepted.at(e.view, e.n) == Set()
      )),
      log: x.log.append({ replica: id, input: input, after: r.projectionOf() }),
    }
}
