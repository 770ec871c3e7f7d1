/// How the parties of a circle confirm private calls. The cluster is one correct machine here, which pbft.qnt justifies.
/// A digest stands for what it covers, so a history is its own digest.
module circle {
  pure val PARTIES = Set(0, 1, 2)
  pure val CALLS = 1.to(6)

  // Outcomes that change no rows. All others are at least 0.
  pure val NOT_AGREED = -1
  pure val REPEATED = -2

  type Entry = { call: int, outcome: int }
  type History = List[Entry]
  type Confirmation = { party: int, after: History, entry: Entry }

  type Host = {
    copy: History, // what it has seen settled, and stored
    tried: History, // the copy, and its own outcomes that have not settled yet
    promised: History, // for the invariant only: its longest copy since its operator last accepted a rollback
  }

  type Circle = {
    needed: int, liars: Set[int],
    queue: List[int], settled: History, ballots: Set[Confirmation], agreed: Set[Entry], // the cluster's
    sent: Set[Confirmation], // any of them may arrive again
    hosts: int -> Host,
    opened: Set[History], // the last outcome of each has left a host, with its disclosures
    everSettled: Set[History], // for the invariants only: also what a rollback has undone
    events: Set[str], // for the witnesses only
  }

  pure def startsWith(h: History, start: History): bool =
    start.length() <= h.length() and h.slice(0, start.length()) == start

  pure def note(c: Circle, condition: bool, event: str): Circle =
    if (condition) { ...c, events: c.events.union(Set(event)) } else c

  pure def withHost(c: Circle, party: int, h: Host): Circle = { ...c, hosts: c.hosts.set(party, h) }

  pure def correct(c: Circle): Set[int] = PARTIES.exclude(c.liars)

  // ---- A correct host

  /// The application. Its outcome depends on the calls that ran before, and each signed call runs once.
  pure def execute(history: History, call: int): Entry =
    val ran = history.select(e => e.outcome >= 0)
    val isRepeated = ran.select(e => e.call == call).length() > 0
    { call: call, outcome: if (isRepeated) REPEATED else ran.foldl(call, (sum, e) => sum + 10 * e.call) }

  /// The host does not wait for its earlier outcomes to settle.
  pure def tryNext(c: Circle, party: int): Circle =
    val h = c.hosts.get(party)
    if (h.tried.length() >= c.queue.length()) c
    else
      val entry = h.tried.execute(c.queue[h.tried.length()])
      c.withHost(party, { ...h, tried: h.tried.append(entry) })
        .note(h.tried.length() > c.settled.length(), "ranAhead")
        .confirm({ party: party, after: h.tried, entry: entry })

  /// Reads the head by a quorum, and the rows from one replica, which may lie.
  pure def follow(c: Circle, party: int, rows: History): Circle =
    val h = c.hosts.get(party)
    if (rows != c.settled) c.note(true, "refusedRows")
    else if (not(rows.startsWith(h.copy))) c.note(true, "refusedRollback")
    else
      val isStillValid = and {
        h.tried.startsWith(rows),
        h.tried.indices().forall(n => n < c.queue.length() and h.tried[n].call == c.queue[n]),
      }
      c.withHost(party, {
        copy: rows,
        tried: if (isStillValid) h.tried else rows,
        promised: if (rows.length() > h.promised.length()) rows else h.promised,
      }).note(not(rows.startsWith(h.tried)) and not(isStillValid), "ranAgain")

  pure def restart(c: Circle, party: int): Circle =
    val h = c.hosts.get(party)
    c.withHost(party, { ...h, tried: h.copy })

  /// Also a host that has lost its copy.
  pure def acceptRollback(c: Circle, party: int): Circle =
    c.withHost(party, { copy: c.settled, tried: c.settled, promised: c.settled })

  /// A ballot can be lost or replaced by an older one, so the host compares the cluster's with its own.
  pure def confirmAgain(c: Circle, party: int): Circle =
    val tried = c.hosts.get(party).tried
    val n = c.settled.length()
    if (n >= tried.length()) c else c.confirm({ party: party, after: tried.slice(0, n), entry: tried[n] })

  /// A confirmation has only the outcome's digest. The outcome itself, with its disclosures, follows once it is agreed.
  pure def upload(c: Circle, party: int): Circle =
    val tried = c.hosts.get(party).tried
    val ready = c.agreed.map(entry => c.settled.concat([entry])).filter(history => tried.startsWith(history))
    { ...c, opened: c.opened.union(ready) }

  // ---- The cluster

  /// A party has one ballot for each waiting call, and its latest confirmation replaces it, unless only the old one counts.
  pure def confirm(c: Circle, new: Confirmation): Circle =
    val n = new.after.length()
    val isOutdated = n == c.settled.length() and not(c.isCurrent(new))
      and c.ballots.exists(old => old.party == new.party and c.isCurrent(old))
    val others = c.ballots.filter(old => old.party != new.party or old.after.length() != n)
    if (n < c.settled.length() or n >= c.queue.length() or isOutdated) c
    else { ...c, ballots: others.union(Set(new)), sent: c.sent.union(Set(new)) }.count()

  pure def isCurrent(c: Circle, one: Confirmation): bool =
    c.settled.length() < c.queue.length() and one.after == c.settled and one.entry.call == c.queue[c.settled.length()]

  pure def record(c: Circle, entry: Entry): Circle =
    val longer = c.settled.concat([entry])
    { ...c, settled: longer, agreed: Set(), everSettled: c.everSettled.union(Set(longer)) }

  /// Finds the agreed outcome of the oldest waiting call, or fails a call that cannot get one.
  pure def count(c: Circle): Circle =
    val cast = c.ballots.filter(one => c.isCurrent(one))
    def votesFor(entry: Entry): int = cast.filter(one => one.entry == entry).size()
    val entries = cast.map(one => one.entry)
    val silent = PARTIES.size() - cast.size()
    val leading = entries.filter(entry => votesFor(entry) >= c.needed)
    if (leading != Set()) { ...c, agreed: leading }.note(entries.size() > 1, "outvoted")
    else if (c.agreed.intersect(entries) != Set()) c.note(true, "keptAgreed")
    else if (entries != Set() and entries.forall(entry => votesFor(entry) + silent < c.needed))
      c.record({ call: c.queue[c.settled.length()], outcome: NOT_AGREED }).note(true, "notAgreed")
    else { ...c, agreed: Set() }

  /// The upload of the agreed outcome arrives. A liar can upload any outcome.
  pure def settle(c: Circle): Circle =
    c.agreed.filter(entry => c.liars != Set() or c.opened.contains(c.settled.concat([entry]))).fold(c, (_, entry) =>
      c.record(entry)
        .note(true, "settled")
        .note(entry.outcome == REPEATED, "refusedReplay")
        .note(c.settled.select(e => e.outcome == NOT_AGREED).length() > 0, "settledAfterNotAgreed")
    ).count()

  /// A recovery from an older backup. Later calls get the same numbers again, and old confirmations can be replayed.
  pure def rollBack(c: Circle, kept: int): Circle =
    if (kept > c.settled.length()) c
    else {
      ...c, settled: c.settled.slice(0, kept), queue: c.queue.slice(0, kept), ballots: Set(), agreed: Set(),
      everSettled: c.everSettled.union(c.opened),
    }

  // ---- Runs

  var current: Circle

  action init = {
    nondet needed = Set(2, 3).oneOf()
    nondet liars = PARTIES.powerset().filter(some => some.size() < needed).oneOf()
    current' = {
      needed: needed, liars: liars, queue: [], settled: [], ballots: Set(), agreed: Set(), sent: Set(),
      hosts: PARTIES.mapBy(_ => { copy: [], tried: [], promised: [] }),
      opened: Set(), everSettled: Set([]), events: Set(),
    }
  }

  /// A liar runs a correct host too, and may confirm anything else besides.
  pure def lie(c: Circle, liar: int, after: History, outcome: int): Circle =
    if (not(c.liars.contains(liar)) or after.length() >= c.queue.length()) c
    else c.confirm({ party: liar, after: after, entry: { call: c.queue[after.length()], outcome: outcome } })

  /// A round: perhaps a call, then a fault, and then some hosts read and some confirm.
  action step = {
    nondet call = CALLS.oneOf()
    nondet roll = 0.to(15).oneOf()
    nondet party = PARTIES.oneOf()
    nondet readers = PARTIES.powerset().oneOf()
    nondet absent = 0.to(5).oneOf()
    nondet small = 0.to(3).oneOf()
    nondet late = current.sent.filter(one => one.after.length() >= current.settled.length()).map(one => Set(one))
      .union(Set(Set())).oneOf()
    val submitted =
      if (current.queue.length() > current.settled.length() + 2) current
      else { ...current, queue: current.queue.append(call) }
    val c = submitted
    val faulted =
      if (roll < 3) c.lie(party, c.settled, small)
      else if (roll < 5) c.lie(party, c.hosts.get(party).tried, small)
      else if (roll == 5) c.liars.fold(c, (x, liar) => x.lie(liar, c.settled, small))
      else if (roll == 6) c.restart(party)
      else if (roll == 7) c.follow(party, c.settled.concat([{ call: call, outcome: small }]))
      else if (roll == 8) c.rollBack(small)
      else if (roll < 12) c.acceptRollback(party)
      else late.fold(c, (x, one) => x.confirm(one))
    val read = readers.fold(faulted, (x, reader) => x.follow(reader, x.settled))
    val confirmed = PARTIES.exclude(Set(absent)).fold(read, (x, host) => x.tryNext(host))
    val uploaded = readers.fold(confirmed, (x, host) => x.confirmAgain(host).upload(host))
    val betrayed = if (roll < 8) uploaded.lie(party, uploaded.settled, call) else uploaded
    current' = if (small == 0) betrayed else betrayed.settle()
  }

  // ---- Invariants

  pure def isTrue(h: History): bool =
    h.indices().forall(n => h[n].outcome == NOT_AGREED or h[n] == h.slice(0, n).execute(h[n].call))

  /// Each applied outcome is what a correct host computes from the settled calls before it.
  val validity = current.settled.isTrue() and current.hosts.keys().forall(p => current.hosts.get(p).copy.isTrue())

  val atMostOnce =
    val ran = current.settled.select(e => e.outcome >= 0)
    ran.indices().map(n => ran[n].call).size() == ran.length()

  /// Enough correct parties never get NotAgreed, however far some of them have run ahead.
  val fairness =
    current.correct().size() < current.needed or current.settled.select(e => e.outcome == NOT_AGREED).length() == 0

  /// An outcome that has left a host has settled, or is still the agreed one.
  val secrecy = current.opened.subseteq(current.everSettled.union(current.agreed.map(e => current.settled.concat([e]))))

  /// A host goes back only with its operator's consent.
  val finality = PARTIES.forall(p => current.hosts.get(p).copy.startsWith(current.hosts.get(p).promised))

  /// Once all hosts have read the head and confirmed, the oldest waiting call is decided.
  val progress =
    val c = current
    def catchUp(x: Circle, p: int): Circle =
      (if (c.settled.startsWith(c.hosts.get(p).copy)) x.follow(p, c.settled) else x.acceptRollback(p)).tryNext(p)
        .confirmAgain(p)
    val uploaded = PARTIES.fold(PARTIES.fold(c, catchUp), (x, p) => x.upload(p))
    c.settled.length() == c.queue.length() or uploaded.settle().settled.length() > c.settled.length()
}
