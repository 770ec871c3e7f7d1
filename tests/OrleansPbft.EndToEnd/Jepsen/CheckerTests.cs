using OrleansPbft.Simulator;
using OrleansPbft.Simulator.Checkers;

namespace OrleansPbft.EndToEnd.Jepsen;

/// <summary>The checkers accept what a correct cluster may do, and nothing else.</summary>
public sealed class CheckerTests
{
    private static readonly Link[] FromZero = [new(0, 1), new(0, 2), new(0, 3)];
    private static readonly Link[] AroundZero = [.. FromZero, new(1, 0), new(2, 0), new(3, 0)];

    [Theory]
    [InlineData(nameof(Outcome.Ok), "a", false)]
    [InlineData(nameof(Outcome.Ok), "b", true)]
    [InlineData(nameof(Outcome.Info), "a", true)]
    [InlineData(nameof(Outcome.Info), "b", true)]
    [InlineData(nameof(Outcome.Fail), "a", true)]
    [InlineData(nameof(Outcome.Fail), "b", false)]
    public void A_read_sees_a_write_only_as_its_outcome_allows(string outcome, string read, bool isValid)
    {
        Operation[] history =
        [
            Call(
                0,
                Function.Write,
                new WorkloadOperation(WorkloadOperationKind.Put, "k", "a"),
                new ModelResult(KeyValueStatus.Written, 1)
            ),
            Call(
                2,
                Function.Write,
                new WorkloadOperation(WorkloadOperationKind.Put, "k", "b"),
                new ModelResult(KeyValueStatus.Written, 2),
                outcome
            ),
            Call(
                4,
                Function.Read,
                new WorkloadOperation(WorkloadOperationKind.Get, "k"),
                new ModelResult(KeyValueStatus.Found, read == "a" ? 1 : 2, read)
            ),
        ];

        Assert.Equal(isValid, !RegisterLoad.Check(history).Any());
    }

    [Theory]
    [InlineData(nameof(Outcome.Ok), new long[] { 2 })]
    [InlineData(nameof(Outcome.Info), new long[] { 1, 2 })]
    [InlineData(nameof(Outcome.Fail), new long[] { 1 })]
    public void A_transfer_is_executed_only_as_often_as_its_outcome_allows(string outcome, long[] valid)
    {
        var transfer = new TransferLoad.Transfer("0", "1", 5, "counter");
        Operation[] transfers =
        [
            Call(0, Function.Transfer, transfer, 1L),
            Call(2, Function.Transfer, transfer, 2L, outcome),
        ];

        Assert.Equal(
            valid,
            new long[] { 0, 1, 2, 3 }.Where(count =>
                !TransferLoad.Check([.. transfers, Call(4, Function.Balance, "counter", count)]).Any()
            )
        );
    }

    [Fact]
    public void A_sum_other_than_zero_is_found() =>
        Assert.Single(TransferLoad.Check([Call(0, Function.Sum, 4, 0L), Call(2, Function.Sum, 4, 5L)]));

    [Fact]
    public void A_replica_without_a_quorum_may_be_ready_only_for_the_grace_period()
    {
        AssertLie("CutOff", Lasting(FaultKind.Isolate, 0) with { Cuts = AroundZero });
        AssertLie("Skewed", Lasting(FaultKind.ClockStep, 0) with { ClockOffset = TimeSpan.FromMinutes(-2) });
        AssertLie(
            "NoQuorum",
            Lasting(FaultKind.Kill, 1),
            Lasting(FaultKind.Bridge, 3) with
            {
                Cuts = [new(2, 0), new(0, 2)],
            }
        );

        static void AssertLie(string situation, params Fault[] faults)
        {
            Assert.Empty(CheckReadyAt(14, faults));
            Assert.Contains(situation, Assert.Single(CheckReadyAt(16, faults)), StringComparison.Ordinal);
        }
    }

    [Fact]
    public void A_replica_that_may_have_a_quorum_or_is_Byzantine_may_be_ready()
    {
        Assert.Empty(CheckReadyAt(30, Lasting(FaultKind.Kill, 1), Lasting(FaultKind.Byzantine, 2)));
        Assert.Empty(CheckReadyAt(30, Lasting(FaultKind.OneWay, 0) with { Cuts = FromZero }));
        Assert.Empty(CheckReadyAt(30, Lasting(FaultKind.ClockStep, 0) with { ClockOffset = TimeSpan.FromSeconds(10) }));
        Assert.Empty(
            CheckReadyAt(30, Lasting(FaultKind.Byzantine, 0), Lasting(FaultKind.Isolate, 0) with { Cuts = AroundZero })
        );
    }

    [Theory]
    [InlineData(3, 39, false)]
    [InlineData(3, 20, true)]
    [InlineData(2, 39, true)]
    public void Writes_must_succeed_while_a_quorum_is_ready(int ready, int writeAt, bool isValid)
    {
        Probe[] probes =
        [
            .. Enumerable
                .Range(0, 40)
                .SelectMany(second => Enumerable.Range(0, ready).Select(member => Ready(second, member))),
        ];

        var checker = new ProbeChecker(
            probes,
            SpansOf(Lasting(FaultKind.Kill, 3)),
            [Call(writeAt, Function.Write, "", ""), Call(40, Function.Read, "", "")]
        );

        Assert.Equal(isValid, !checker.Check().Any());
    }

    [Theory]
    [InlineData(1L, 9, true)]
    [InlineData(null, 9, false)]
    [InlineData(null, 2, true)]
    public void A_call_may_lack_agreement_only_if_it_reads_a_clock_or_was_interrupted(
        long? ticksPerCent,
        int killedAt,
        bool isValid
    )
    {
        var transfer = new TransferLoad.Transfer("0", "1", 1, "counter", ticksPerCent);
        var failed = Call(2, Function.Transfer, transfer, 0L, nameof(Outcome.Fail)) with { Output = "not-agreed" };

        var problems = TransferLoad.CheckAgreement([failed], [(TimeSpan.FromSeconds(killedAt), TimeSpan.MaxValue)]);

        Assert.Equal(isValid, !problems.Any());
    }

    private static Operation Call(
        int second,
        Function function,
        object input,
        object output,
        string outcome = nameof(Outcome.Ok)
    ) =>
        new(
            TimeSpan.FromSeconds(second),
            TimeSpan.FromSeconds(second + 1),
            Process: 0,
            function,
            input,
            Enum.Parse<Outcome>(outcome),
            outcome == nameof(Outcome.Ok) ? output : "timeout"
        );

    private static Fault Lasting(FaultKind kind, int member) =>
        new(kind, [member], TimeSpan.Zero, TimeSpan.FromSeconds(40));

    private static FaultSpan[] SpansOf(params Fault[] faults) =>
        [
            .. faults.Select(fault => new FaultSpan(
                TimeSpan.Zero,
                fault.Duration,
                fault,
                new([0, 1, 2, 3], null, faults)
            )),
        ];

    private static Probe Ready(int second, int member) =>
        new(TimeSpan.FromSeconds(second), TimeSpan.FromSeconds(second), member, Readiness.Ready, "");

    private static IEnumerable<string> CheckReadyAt(int second, params Fault[] faults) =>
        new ProbeChecker([Ready(second, member: 0)], SpansOf(faults), []).Check();
}
