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
    queue: List[int], settled: History, confirmations: Set[Confirmation], // the cluster's
    hosts: int -> Host,
    opened: Set[History], // the last outcome of each has been disclosed, or told to a guest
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

  pure def open(c: Circle, party: int): Circle =
    val known = c.hosts.get(party).copy
    { ...c, opened: c.opened.union(Set(known)) }

  // ---- The cluster

  /// A party has one confirmation for each predecessor and call. Its first one counts.
  pure def confirm(c: Circle, new: Confirmation): Circle =
    val isSecond = c.confirmations.exists(old =>
      old.party == new.party and old.after == new.after and old.entry.call == new.entry.call
    )
    if (isSecond) c else { ...c, confirmations: c.confirmations.union(Set(new)) }

  pure def record(c: Circle, entry: Entry): Circle =
    val longer = c.settled.concat([entry])
    { ...c, settled: longer, everSettled: c.everSettled.union(Set(longer)) }

  pure def settle(c: Circle): Circle =
    if (c.settled.length() >= c.queue.length()) c
    else
      val call = c.queue[c.settled.length()]
      val current = c.confirmations.filter(one => one.after == c.settled and one.entry.call == call)
      def votesFor(entry: Entry): int = current.filter(one => one.entry == entry).map(one => one.party).size()
      val entries = current.map(one => one.entry)
      val silent = PARTIES.exclude(current.map(one => one.party)).size()
      val agreed = entries.filter(entry => votesFor(entry) >= c.needed)
      if (agreed != Set())
        agreed.fold(c, (_, entry) => c.record(entry)
          .note(true, "settled")
          .note(entries.size() > 1, "outvoted")
          .note(entry.outcome == REPEATED, "refusedReplay")
          .note(c.settled.select(e => e.outcome == NOT_AGREED).length() > 0, "settledAfterNotAgreed"))
      else if (entries != Set() and entries.forall(entry => votesFor(entry) + silent < c.needed))
        c.record({ call: call, outcome: NOT_AGREED }).note(true, "notAgreed")
      else c

  /// A recovery from an older backup. Later calls get the same numbers again, and old confirmations can be replayed.
  pure def rollBack(c: Circle, kept: int): Circle =
    if (kept > c.settled.length()) c
    else { ...c, settled: c.settled.slice(0, kept), queue: c.queue.slice(0, kept) }

  // ---- Runs

  var current: Circle

  action init = {
    nondet needed = Set(2, 3).oneOf()
    nondet liars = PARTIES.powerset().filter(some => some.size() < needed).oneOf()
    current' = {
      needed: needed, liars: liars, queue: [], settled: [], confirmations: Set(),
      hosts: PARTIES.mapBy(_ => { copy: [], tried: [], promised: [] }),
      opened: Set(), everSettled: Set([]), events: Set(),
    }
  }

  /// A liar runs a correct host too, and may confirm anything else before that does.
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
      else c.open(party)
    val read = readers.fold(faulted, (x, reader) => x.follow(reader, x.settled))
    val confirmed = PARTIES.exclude(Set(absent)).fold(read, (x, host) => x.tryNext(host))
    current' = if (small == 0) confirmed else confirmed.settle()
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

  /// Nothing leaves the circle for a call that has not settled.
  val secrecy = current.opened.subseteq(current.everSettled)

  /// A host goes back only with its operator's consent.
  val finality = PARTIES.forall(p => current.hosts.get(p).copy.startsWith(current.hosts.get(p).promised))

  /// Once all hosts have read the head and confirmed, the oldest waiting call is decided.
  val progress =
    val c = current
    def catchUp(x: Circle, p: int): Circle =
      (if (c.settled.startsWith(c.hosts.get(p).copy)) x.follow(p, c.settled) else x.acceptRollback(p)).tryNext(p)
    c.settled.length() == c.queue.length() or PARTIES.fold(c, catchUp).settle().settled.length() > c.settled.length()
}
