/// Schedules that random runs rarely find. Each is harmless with the real rules, which refuse one of its actions, and
/// violates an invariant with its mistake of mistakes.txt. The first three are forks that this project has had.
module attacks {
  import pbft.* from "./pbft"
  import reactions.* from "./reactions"

  pure def entry(view: int, n: int, batch: Batch): Entry = { view: view, n: n, batch: batch }

  /// The replicas take each action that the rules allow them, in lockstep.
  pure def act(c: Cluster, ids: Set[int], actions: List[Action]): Cluster =
    actions.foldl(c, (before, a) => ids.fold(before, (d, id) => d.attempt(id, a)))

  /// With the faulty replica's votes, two correct ones are a quorum.
  pure def agree(c: Cluster, ids: Set[int], e: Entry): Cluster =
    c.act(ids, [
      Propose(e), Accept(e), Prepare(e), SendCommit(e), Commit(e), Execute({ n: e.n, batch: e.batch }),
      SignCheckpoint(e.n),
    ])

  /// Two correct replicas go to view 1. The faulty one claims to have prepared `p`, and to have accepted `q`.
  pure def changeView(c: Cluster, ids: Set[int], p: Set[Entry], q: Set[Entry]): Cluster =
    val honest = ids.map(id => c.replicas.get(id).viewChangeOf(1))
    val lies = c.faulty.map(id => { sender: id, view: 1, stable: [], p: p, q: q })
    val left = honest.fold(c, (before, vc) => before.attempt(vc.sender, LeaveView(vc)))
    left.act(ids, [EnterView(newViewOf(1, honest.union(lies)))])

  /// Replica 1 is faulty. Replica 0 has a stable checkpoint at 2, replica 2 has signed it, and 3 has heard nothing.
  pure val afterCheckpoint = newCluster(Set(1))
    .agree(Set(0, 2), entry(0, 1, "a"))
    .agree(Set(0, 2), entry(0, 2, "a"))
    .act(Set(0), [MoveWindow(["a", "a"])])

  /// The faulty primary re-proposes "a", and also proposes "b" at the same number.
  pure val contradictTheNewView = newCluster(Set(1))
    .agree(Set(0, 2), entry(0, 1, "a"))
    .changeView(Set(2, 3), Set(), Set(entry(0, 1, "a")))
    .agree(Set(2, 3), entry(1, 1, "b"))

  /// The window of replica 2 ends at 4, so its VIEW-CHANGE cannot name a vote at 5.
  pure val proposeBeyondTheWindow = afterCheckpoint
    .agree(Set(0, 2), entry(0, 5, "a"))
    .changeView(Set(2, 3), Set(), Set(entry(0, 1, "a"), entry(0, 2, "a")))
    .act(Set(2, 3), [MoveWindow(["a", "a"])])
    .agree(Set(2, 3), entry(1, 5, "b"))

  /// Replica 3 votes while it waits for the state, and then crashes.
  pure val crashInATransfer = afterCheckpoint
    .act(Set(2, 3), [MoveWindow(["a", "a"])])
    .agree(Set(0, 3), entry(0, 3, "a"))
    .act(Set(3), [Restart(false)])
    .changeView(Set(2, 3), Set(), Set(entry(0, 3, "a")))
    .agree(Set(2, 3), entry(1, 3, "b"))

  /// The faulty primary proposes another batch to a replica that has restarted.
  pure val proposeTwice = newCluster(Set(0))
    .agree(Set(1, 2), entry(0, 1, "a"))
    .act(Set(2), [Restart(true)])
    .agree(Set(2, 3), entry(0, 1, "b"))

  /// The faulty primary has "a" committed, but shows "b" to replica 1. Then it claims that "b" prepared.
  pure val claimTheOtherProposal = newCluster(Set(0))
    .act(Set(1), [Accept(entry(0, 1, "b"))])
    .agree(Set(2, 3), entry(0, 1, "a"))
    .changeView(Set(1, 3), Set(entry(0, 1, "b")), Set(entry(0, 1, "b")))
    .agree(Set(1, 3), entry(1, 1, "b"))

  /// The faulty replica denies that it knows the committed batch.
  pure val denyTheProposal = newCluster(Set(1))
    .agree(Set(0, 2), entry(0, 1, "a"))
    .changeView(Set(2, 3), Set(), Set())
    .agree(Set(2, 3), entry(1, 1, NULL))

  /// The next checkpoint needs replica 3, whose state a crash would take.
  pure val relyOnAnUnsavedState = afterCheckpoint
    .act(Set(3), [MoveWindow(["a", "a"]), FetchState])
    .agree(Set(0, 3), entry(0, 3, "a"))
    .agree(Set(0, 3), entry(0, 4, "a"))
    .act(Set(0), [MoveWindow(["a", "a", "a", "a"])])

  /// Both epochs commit a batch at 3, after the checkpoint at which the second one begins.
  pure def continueBothEpochs(last: Batch): Cluster = newCluster(Set(0))
    .agree(Set(1, 2), entry(0, 1, "a"))
    .agree(Set(1, 2), entry(0, 2, last))
    .agree(Set(1, 2), entry(0, 3, "a"))
    .act(Set(2, 3), [EnterEpoch({ epoch: 1, start: ["a", last] }), FetchState])
    .agree(Set(2, 3), entry(0, 3, "b"))

  pure val commitAfterTheEnd = continueBothEpochs(END)
  pure val handOverTooEarly = continueBothEpochs("a")
}
