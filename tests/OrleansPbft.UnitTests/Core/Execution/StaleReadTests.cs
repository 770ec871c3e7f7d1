using FsCheck.Fluent;
using OrleansPbft.Tests;

namespace OrleansPbft.Core.Tests;

/// <summary>
/// No read is answered from a state that is older than one that any replica executed before the read began. This tests
/// the argument of <see cref="QuorumRead"/>.
/// </summary>
/// <remarks>
/// The model follows the rules of a correct cluster. A correct replica executes a batch only if the correct replicas
/// that prepared it, together with all faulty replicas, form a quorum. A correct replica reports everything that it
/// prepared. The value of a state is its last executed sequence number.
/// </remarks>
public sealed class StaleReadTests
{
    [Fact]
    [Trait("Category", "Long")]
    public void A_read_from_four_replicas_is_never_stale_whatever_a_Byzantine_replica_does()
    {
        var accepted = 0;
        var stale = 0;
        foreach (var correct in PropertyCheck.Cases(StatesOfThree()))
        {
            var frontier = HighestExecuted(correct);
            foreach (var lie in Lies())
            {
                foreach (var order in Orders)
                {
                    var read = QuorumReadTests.New();
                    foreach (var replica in order)
                    {
                        var reply = replica < 3 ? Truth(replica, correct[replica]) : lie;
                        if (reply is not null)
                            read.OnReply(Make.Noon, reply);
                    }

                    if (read.Accepted is null)
                        continue;
                    accepted++;
                    if (!long.TryParse(QuorumReadTests.Text(read), out var value) || value < frontier)
                        stale++;
                }
            }
        }

        Assert.Equal(0, stale);
        Assert.True(
            accepted > (PropertyCheck.IsThorough() ? 800 * Orders.Length : 0),
            $"Only {accepted} reads were accepted: nothing was shown."
        );
    }

    /// <summary>
    /// Shows that the model can find stale reads: it finds some if f + 1 equal answers are accepted without checking
    /// their age.
    /// </summary>
    [Fact]
    public void F_plus_1_equal_answers_alone_would_be_stale()
    {
        var stale = StatesOfThree()
            .Count(correct =>
                correct
                    .GroupBy(static state => state.Executed)
                    .Any(group => group.Count() >= 2 && group.Key < HighestExecuted(correct))
            );

        Assert.True(stale > 0);
    }

    [Fact]
    [Trait("Category", "Long")]
    public void Reads_are_monotonic_despite_faulty_or_slow_replicas()
    {
        var accepted = 0;
        PropertyCheck.Holds(
            from n in Gen.Choose(4, 10)
            from faulty in Gen.Choose(0, (n - 1) / 3)
            from choices in Gen.ArrayOf(Gen.Choose(0, 1_000_000), 1_500)
            select (n, faulty, choices),
            input => accepted += new Cluster(input.n, input.faulty, input.choices).Run(),
            tests: 400
        );

        if (!PropertyCheck.IsThorough(usual: 400))
            return;
        Assert.True(accepted > 2_000, $"Only {accepted} reads were accepted: nothing was shown.");
    }

    [Fact]
    public void An_idle_cluster_answers_every_read_even_if_f_replicas_lie()
    {
        PropertyCheck.Holds(
            from n in Gen.Choose(4, 10)
            from choices in Gen.ArrayOf(Gen.Choose(0, 1_000_000), 60)
            select (n, choices),
            static input =>
            {
                var cluster = new Cluster(input.n, (input.n - 1) / 3, input.choices);
                cluster.Rest(5);
                var read = QuorumReadTests.New(input.n);
                foreach (var reply in cluster.Replies())
                    read.OnReply(Make.Noon, reply);
                Assert.Equal("5", QuorumReadTests.Text(read));
            }
        );
    }

    private static readonly int[][] Orders =
    [
        .. from a in Enumerable.Range(0, 4)
        from b in Enumerable.Range(0, 4)
        from c in Enumerable.Range(0, 4)
        from d in Enumerable.Range(0, 4)
        where new[] { a, b, c, d }.Distinct().Count() == 4
        select new[] { a, b, c, d },
    ];

    /// <summary>All possible states of three correct replicas with up to 2 executed and 3 prepared.</summary>
    private static IEnumerable<State[]> StatesOfThree()
    {
        State[] candidates =
        [
            .. from e in Enumerable.Range(0, 3) from p in Enumerable.Range(e, 4 - e) select new State(e, p),
        ];
        return from a in candidates
            from b in candidates
            from c in candidates
            let states = new[] { a, b, c }
            where IsPossible(states, new(4))
            select states;
    }

    /// <summary>
    /// The possible answers of a faulty replica: none, or any claimed progress with each plausible value and one
    /// impossible value.
    /// </summary>
    private static ReadReply?[] Lies() =>
        [
            null,
            .. from e in Enumerable.Range(0, 4)
            from p in Enumerable.Range(0, 4)
            from value in new[] { "0", "1", "2", "lie" }
            select QuorumReadTests.Reply(3, value, e, p),
        ];

    private static bool IsPossible(State[] correct, ClusterSize cluster) =>
        correct.All(state =>
            CanExecute(state.Executed, correct.Select(static other => other.Prepared), cluster, cluster.MaxFaulty)
        );

    private static bool CanExecute(
        long sequence,
        IEnumerable<long> preparedByCorrect,
        ClusterSize cluster,
        int faulty
    ) => sequence == 0 || preparedByCorrect.Count(prepared => prepared >= sequence) >= cluster.Quorum - faulty;

    /// <summary>
    /// The highest number that any correct replica has executed. A client can know that this is done.
    /// </summary>
    private static long HighestExecuted(IEnumerable<State> correct) => correct.Max(static state => state.Executed);

    private static ReadReply Truth(int replica, State state) =>
        QuorumReadTests.Reply(
            replica,
            state.Executed.ToString(System.Globalization.CultureInfo.InvariantCulture),
            state.Executed,
            state.Prepared
        );

    private readonly record struct State(long Executed, long Prepared);

    /// <summary>
    /// A cluster whose correct replicas prepare and execute within the rules, while one read follows another.
    /// </summary>
    private sealed class Cluster
    {
        private readonly ClusterSize _size;
        private readonly int _faulty;
        private readonly int[] _choices;
        private readonly State[] _states;
        private int _next;

        public Cluster(int n, int faulty, int[] choices)
        {
            _size = new(n);
            _faulty = faulty;
            _choices = choices;
            _states = new State[n - faulty];
        }

        public int Run()
        {
            var accepted = 0;
            while (_next < _choices.Length)
            {
                Move();
                var frontier = HighestExecuted(_states);
                var read = QuorumReadTests.New(_size.Replicas);
                var named = _states.Select(static state => state.Prepared).ToArray(); // when the read arrived
                for (var i = 0; i < 4 * _size.Replicas && read.Accepted is null; i++)
                {
                    var replica = Choose(_size.Replicas);
                    read.OnReply(
                        Make.Noon,
                        replica >= _states.Length ? Lie(replica)
                            : Choose(4) == 0 ? QuorumReadTests.Probed(replica, named[replica])
                            : Truth(replica, _states[replica] with { Prepared = named[replica] })
                    );
                    if (Choose(3) == 0)
                        Move();
                }

                if (read.Accepted is null)
                    continue;
                accepted++;
                var value = long.Parse(QuorumReadTests.Text(read), System.Globalization.CultureInfo.InvariantCulture);
                Assert.InRange(value, frontier, HighestExecuted(_states));
                Assert.True(read.Accepted.Sequence.Value <= value);
            }

            return accepted;
        }

        public void Rest(long sequence) => Array.Fill(_states, new(sequence, sequence));

        /// <summary>One answer from each replica, in a random order.</summary>
        public ReadReply[] Replies() =>
            Enumerable
                .Range(0, _size.Replicas)
                .OrderBy(_ => Choose(1000))
                .Select(i => i < _states.Length ? Truth(i, _states[i]) : Lie(i))
                .ToArray();

        private void Move()
        {
            for (var moves = Choose(6); moves > 0; moves--)
            {
                var i = Choose(_states.Length);
                var state = _states[i];
                var most = HighestExecuted(_states);
                if (Choose(3) == 0)
                {
                    _states[i] = new(most, Math.Max(state.Prepared, most)); // it catches up, in whatever way
                }
                else if (Choose(2) == 0 && state.Prepared < most + 2)
                {
                    _states[i] = state with { Prepared = state.Prepared + 1 };
                }
                else if (CanExecute(state.Executed + 1, _states.Select(static other => other.Prepared), _size, _faulty))
                {
                    _states[i] = new(state.Executed + 1, Math.Max(state.Prepared, state.Executed + 1));
                }
            }
        }

        private ReadReply Lie(int replica) =>
            QuorumReadTests.Reply(
                replica,
                Choose(3) == 0 ? "-1" : Choose(8).ToString(System.Globalization.CultureInfo.InvariantCulture),
                Choose(3) == 0 ? WireLimits.MaxNumber : Choose(12),
                Choose(3) == 0 ? WireLimits.MaxNumber : Choose(12)
            );

        private int Choose(int below) => _next < _choices.Length ? _choices[_next++] % below : 0;
    }
}
