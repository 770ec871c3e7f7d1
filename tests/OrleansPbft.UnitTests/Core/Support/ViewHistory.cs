namespace OrleansPbft.Core.Tests;

/// <summary>
/// A random history of what n replicas, f of them Byzantine, prepare and commit through several views. It models PBFT
/// without messages.
/// </summary>
/// <remarks>
/// The model is written independently of the real replica. A correct replica prepares a batch only if a quorum may have
/// voted for it. If a view-change decision loses a committed batch, <see cref="Run"/> fails the test.
/// </remarks>
internal sealed class ViewHistory
{
    private const int K = 2;
    private const int Window = 4;

    private readonly Random _random;
    private readonly ClusterSize _cluster;
    private readonly int _correct;
    private readonly Member[] _members;
    private readonly Dictionary<long, Digest> _committed = [];
    private readonly bool _isHarsh;
    private long _certified;

    public ViewHistory(int seed)
    {
        _random = new(seed);
        _cluster = new(new[] { 4, 5, 6, 7, 10 }[seed % 5]);
        _correct = _cluster.Replicas - _cluster.MaxFaulty;
        _isHarsh = _random.Next(2) == 0;
        _members = [.. Enumerable.Range(0, _correct).Select(static _ => new Member())];
    }

    /// <summary>How many committed digests were checked against later decisions.</summary>
    public int Carried { get; private set; }

    /// <summary>How many decisions started from a checkpoint above zero.</summary>
    public int Bases { get; private set; }

    /// <summary>How many sets of VIEW-CHANGEs gave no decision.</summary>
    public int Waits { get; private set; }

    private int Byzantine => _cluster.MaxFaulty;

    public ViewHistory Run(int views)
    {
        // The numbers of the correct replicas are 0 ... n - f - 1. The primary of a view may be a Byzantine replica,
        // whatever its number.
        for (var view = 0L; view < views; view++)
        {
            var isByzantine = _random.Next(2) == 0;
            var decisions = view == 0 ? [null] : Decide(view, isByzantine ? 2 : 1);
            if (decisions.Count == 0)
                continue; // nobody could begin this view
            var entering = new ViewChangeDecision?[_correct];
            var enters = new bool[_correct];
            for (var i = 0; i < _correct; i++)
            {
                entering[i] = decisions[_random.Next(decisions.Count)];
                enters[i] = Chance();
                if (enters[i] && entering[i] is { } decision)
                    _members[i].MoveTo(decision.Start);
            }

            for (var n = 1L; n <= _members.Max(static m => m.Stable) + Window; n++)
                Order(view, n, entering, enters, isByzantine);
            TakeCheckpoints();
        }

        return this;
    }

    private bool Chance() => _random.Next(10) < (_isHarsh ? 6 : 9);

    private List<ViewChangeDecision?> Decide(long view, int most)
    {
        var correct = _members.Select((m, i) => m.Describe(view, i)).ToArray();
        Assert.NotNull(ViewChangeDecision.Decide(_cluster, correct)); // liveness: the correct ones are enough
        var decisions = new List<ViewChangeDecision?>();
        for (var i = 0; i < most; i++)
        {
            ViewChange[] all = [.. correct, .. Enumerable.Range(_correct, Byzantine).Select(j => Lie(view, j))];
            Assert.NotNull(ViewChangeDecision.Decide(_cluster, all)); // whatever the others say
            _random.Shuffle(all);
            var set = all[.._random.Next(_cluster.Quorum, all.Length + 1)];
            var decision = ViewChangeDecision.Decide(_cluster, set);
            _random.Shuffle(set);
            Assert.Equal(decision, ViewChangeDecision.Decide(_cluster, set));
            if (decision is null)
                Waits++;
            else
                Check(decision);
            if (decision is not null)
                decisions.Add(decision);
        }

        return decisions;
    }

    private void Check(ViewChangeDecision decision)
    {
        Assert.Equal(Claims.Held(decision.Start.Sequence.Value), decision.Start);
        if (decision.Start.Sequence > SequenceNumber.Zero)
            Bases++;
        Assert.True(decision.Reproposals.Length <= Window);
        foreach (var (n, digest) in _committed)
        {
            var sequence = new SequenceNumber(n);
            if (sequence <= decision.Start.Sequence)
                continue;
            Assert.True(sequence <= decision.Last, $"{sequence} committed and was not chosen: {decision}");
            Assert.Equal(digest, decision.ReproposalAt(sequence));
            Carried++;
        }
    }

    /// <summary>One sequence number in one view: who pre-prepares what, who prepares, who commits.</summary>
    private void Order(long view, long n, ViewChangeDecision?[] entering, bool[] enters, bool isByzantine)
    {
        var proposals = new[] { Claims.D($"{view}.{n}"), Claims.D($"{view}.{n} other") };
        var accepted = new Digest?[_correct];
        for (var i = 0; i < _correct; i++)
        {
            var member = _members[i];
            if (!enters[i] || n <= member.Stable || n > member.Stable + Window || !Chance())
                continue;
            accepted[i] = entering[i] switch
            {
                { } decision when n <= decision.Start.Sequence.Value => null,
                { } decision when n <= decision.Last.Value => decision.ReproposalAt(new(n)),
                _ => proposals[isByzantine ? _random.Next(2) : 0],
            };
            if (accepted[i] is { } digest)
                member.PrePrepare(n, digest, view);
        }

        foreach (var digest in accepted.OfType<Digest>().Distinct().ToArray())
        {
            if (accepted.Count(d => d == digest) + Byzantine < _cluster.Quorum)
                continue;
            var prepared = 0;
            for (var i = 0; i < _correct; i++)
            {
                if (accepted[i] != digest || !Chance())
                    continue;
                _members[i].Prepare(n, digest, view);
                prepared++;
            }

            if (prepared + Byzantine < _cluster.Quorum || _random.Next(5) == 0)
                continue;
            Assert.True(_committed.TryAdd(n, digest) || _committed[n] == digest, $"n{n} committed twice, differently");
            foreach (var member in _members.Where(_ => Chance()))
                member.Committed.Add(n);
        }
    }

    private void TakeCheckpoints()
    {
        foreach (var member in _members)
            member.Execute();
        var highest = _members.Max(static m => m.Executed);
        for (var n = (long)K; n <= highest; n += K)
        {
            if (_members.Count(m => m.Executed >= n) + Byzantine < _cluster.Quorum)
                continue;
            _certified = n;
            foreach (var member in _members.Where(m => m.Executed >= n && Chance()))
                member.MoveTo(Claims.Held(n));
        }
    }

    /// <summary>
    /// What a Byzantine replica says: anything that its receivers accept as valid, most of it close to the truth.
    /// </summary>
    private ViewChange Lie(long view, int sender)
    {
        var stable = _random.Next((int)(_certified / K) + 1) * K; // it cannot invent a certificate
        var entries = new List<LogEntry>();
        var proposed = new List<LogEntry>();
        for (var n = stable + 1; n <= stable + Window; n++)
        {
            if (_random.Next(2) == 0)
                entries.Add(Entry(n));
            if (_random.Next(2) == 0)
                proposed.Add(Entry(n));
        }

        return new(new(view), Claims.Certificate(Claims.Held(stable)), [.. entries], [.. proposed], new(sender));

        LogEntry Entry(int n)
        {
            var v = _random.NextInt64(view);
            var known = _members[_random.Next(_correct)].Anything(n);
            return new(
                new(n),
                _random.Next(3) switch
                {
                    0 => Claims.D("lie"),
                    1 => BatchEncoding.Null.Digest,
                    _ => known ?? Claims.D($"{v}.{n}"),
                },
                new(v)
            );
        }
    }

    private sealed class Member
    {
        private readonly SortedDictionary<long, LogEntry> _prepared = [];
        private readonly SortedDictionary<long, Dictionary<Digest, long>> _proposed = [];

        public HashSet<long> Committed { get; } = [];

        public long Stable { get; private set; }

        public long Executed { get; private set; }

        public void PrePrepare(long n, Digest digest, long view)
        {
            if (!_proposed.TryGetValue(n, out var here))
                _proposed[n] = here = [];
            here[digest] = view;
        }

        public void Prepare(long n, Digest digest, long view) => _prepared[n] = new(new(n), digest, new(view));

        public Digest? Anything(long n) => _proposed.TryGetValue(n, out var here) ? here.Keys.First() : null;

        public void Execute()
        {
            while (Committed.Contains(Executed + 1))
                Executed++;
        }

        public void MoveTo(CheckpointId checkpoint)
        {
            if (checkpoint.Sequence.Value <= Stable)
                return;
            Stable = checkpoint.Sequence.Value;
            Executed = Math.Max(Executed, Stable);
            foreach (var n in _prepared.Keys.Where(n => n <= Stable).ToArray())
                _prepared.Remove(n);
            foreach (var n in _proposed.Keys.Where(n => n <= Stable).ToArray())
                _proposed.Remove(n);
        }

        public ViewChange Describe(long view, int sender)
        {
            return new(
                new(view),
                Claims.Certificate(Claims.Held(Stable)),
                [.. _prepared.Values],
                [
                    .. _proposed.SelectMany(static at =>
                        at.Value.Select(proposal => new LogEntry(new(at.Key), proposal.Key, new(proposal.Value)))
                            .OrderBy(static e => e.Digest)
                    ),
                ],
                new(sender)
            );
        }
    }
}
