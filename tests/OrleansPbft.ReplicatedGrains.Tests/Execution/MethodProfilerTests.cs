using System.Diagnostics;
using System.Diagnostics.Metrics;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.Metrics.Testing;

namespace OrleansPbft.ReplicatedGrains.Tests;

/// <summary>
/// Checks what docs/reference/diagnosis.md says is counted. Three replicas try each call of a logbook.
/// </summary>
public sealed class MethodProfilerTests : LogbookRig
{
    private MethodTotals[] Methods => Grains.Profiler.Snapshot().Methods;

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void The_cost_of_a_nested_call_counts_only_for_the_called_method(bool fails)
    {
        const int Rounds = 10_000;
        const int Iterations = 2 * Rounds; // the lowest level is called twice, and an iteration is one step
        var (light, heavy) = (Run(rounds: 0), Run(Rounds));

        Assert.Equal(["Ordered", "Nested", "Nested"], heavy.Select(static totals => totals.Kind));
        Assert.Equal([1L, 2L, 2L], heavy.Select(static totals => totals.Calls));
        Assert.InRange(heavy[0].Steps - light[0].Steps, 0, 10); // the larger argument may take a few steps
        Assert.InRange(heavy[1].Steps - light[1].Steps, 0, 10);
        Assert.InRange(heavy[2].Steps - light[2].Steps, Iterations, 2 * Iterations); // with storing the letters
        Assert.Equal(light[0].BytesWritten, heavy[0].BytesWritten);
        Assert.Equal(light[1].BytesWritten, heavy[1].BytesWritten);
        Assert.Equal(fails, heavy[2].BytesWritten < Iterations); // each iteration stores one letter

        MethodTotals[] Run(int rounds)
        {
            var grains = new ExecutedGrains(typeof(NestedCallGrain));
            var call = ExecutedGrains.CallOf<NestedCallGrain>(nameof(INestedCallGrain.Begin), rounds, fails);
            var began = Stopwatch.GetTimestamp();
            grains.Call(call);
            var methods = grains.Profiler.Snapshot().Methods;
            Assert.All(methods, static totals => Assert.True(totals.Seconds > 0));
            Assert.True(methods.Sum(static totals => totals.Seconds) <= Stopwatch.GetElapsedTime(began).TotalSeconds);
            return [.. methods.OrderBy(static totals => totals.Method, StringComparer.Ordinal)];
        }
    }

    [Fact]
    public void A_changed_state_counts_in_full_and_an_unchanged_state_counts_nothing()
    {
        const int Lines = 100;
        const int Bytes = Replicas * Lines * Logbook.LettersInLine; // the replicas share one profiler
        Call("a", nameof(ILogbook.Insert), 0, Lines);
        Call("a", nameof(ILogbook.Note), "x");
        Call("a", nameof(ILogbook.Remove), 0, 0);

        Assert.InRange(TotalsOf("Note").BytesWritten, Bytes, Bytes * 1.1); // with the lengths of the lines
        Assert.Equal(0, TotalsOf("Remove").BytesWritten);
    }

    [Fact]
    public void The_call_with_the_most_steps_names_its_grain()
    {
        Call("b", nameof(ILogbook.Insert), 0, 100);
        foreach (var key in new[] { "a", "b", "c" })
            Call(key, nameof(ILogbook.Note), "x");

        Assert.Equal("b", TotalsOf("Note").MaxStepsKey);
    }

    [Fact]
    public void A_discarded_trial_is_counted()
    {
        Assert.Equal(
            ExecutionStatus.NotAgreed,
            Grains.Submit(ExecutedGrains.Authority, Note("differing", "x"))[0].Status
        );

        Assert.Equal(3, TotalsOf("Note").Calls);
        Assert.True(TotalsOf("Note").BytesWritten > 0);
    }

    [Fact]
    public void A_repeated_call_that_gets_the_stored_result_does_not_count()
    {
        var call = CallOf("a", nameof(ILogbook.Note), "x") with { Id = "once" };
        Grains.Call(call);
        Grains.Call(call);

        Assert.Equal(3, TotalsOf("Note").Calls);
    }

    [Fact]
    public void Reads_count_apart_from_ordered_calls_of_the_same_method()
    {
        Read("a");
        Grains.Service.Query(CallOf("a", nameof(ILogbook.Read)).Encode());

        Assert.Equal(
            [(1L, "Read"), (3L, "Ordered")],
            Methods.Select(static totals => (totals.Calls, totals.Kind)).Order()
        );
    }

    [Theory]
    [InlineData("reminder", "ReceiveReminder")]
    [InlineData("call", "NoteOneWay")]
    [InlineData("callback", "OnAnswer")]
    [InlineData("item", "OnNextAsync")]
    public void Scheduled_work_counts_under_a_name_from_the_program(string kind, string method)
    {
        Schedule("a", kind);
        RunScheduledAfter(seconds: 2);

        var scheduled = Assert.Single(Methods, static totals => totals.Kind != "Ordered");
        Assert.Equal(($"Logbook.{method}", "Scheduled", 3L), (scheduled.Method, scheduled.Kind, scheduled.Calls));
    }

    [Fact]
    public void A_client_cannot_add_method_names_to_the_profile()
    {
        var call = CallOf("a", nameof(ILogbook.Note), "x");
        Grains.Call(call);
        Grains.Call(call with { Key = "b", Call = "Note(String)" });
        Grains.Submit(ExecutedGrains.Authority, (call with { Call = "Unknown" }).Encode());
        Grains.Submit(ExecutedGrains.Authority, (call with { Grain = "Unknown" }).Encode());

        Assert.Equal(6, Assert.Single(Methods).Calls);
    }

    [Fact]
    public void Calls_from_concurrent_threads_are_all_counted()
    {
        Parallel.For(0, 500_000, _ => RecordNote());

        var totals = TotalsOf("Note");
        Assert.Equal((500_000L, 1_000_000L, 1_500_000L), (totals.Calls, totals.Steps, totals.BytesWritten));
    }

    [Fact]
    public void Only_the_first_calls_of_a_method_allocate()
    {
        RecordNote();
        RecordNote(); // the first successful look-up creates .NET's default comparers

        var before = GC.GetAllocatedBytesForCurrentThread();
        for (var i = 0; i < 100; i++)
            RecordNote();

        Assert.Equal(before, GC.GetAllocatedBytesForCurrentThread());
    }

    [Fact]
    public async Task A_silo_publishes_the_totals_as_metrics()
    {
        using var silo = await HostTests.StartAsync(typeof(CounterGrain));
        await silo.Services.GetRequiredService<IGrainFactory>().GetGrain<ICounterGrain>("shared").Add(2);
        // A slower replica may still run Add, so the exact values are checked with a method that never runs.
        silo.Services.GetRequiredService<GrainClasses>()
            .Profiler.Record(
                new("CounterGrain", "a"),
                "ScheduleReminder",
                InvocationKind.Nested,
                new(2 * Stopwatch.Frequency, 3, 4)
            );

        Assert.True(Measure<long>("calls", "CounterGrain.Add", "Ordered") >= 2); // f + 1 replicas have endorsed the call
        Assert.Equal(1, Measure<long>("calls", "CounterGrain.ScheduleReminder", "Nested"));
        Assert.Equal(2, Measure<double>("time", "CounterGrain.ScheduleReminder", "Nested"));
        Assert.Equal(3, Measure<long>("steps", "CounterGrain.ScheduleReminder", "Nested"));
        Assert.Equal(4, Measure<long>("written", "CounterGrain.ScheduleReminder", "Nested"));
        await silo.StopAsync(TestContext.Current.CancellationToken);

        T Measure<T>(string name, string method, string kind)
            where T : struct
        {
            var meters = silo.Services.GetRequiredService<IMeterFactory>();
            using var collector = new MetricCollector<T>(meters, "OrleansPbft", $"pbft.method.{name}");
            collector.RecordObservableInstruments();
            KeyValuePair<string, object?>[] tags = [new("pbft.method", method), new("pbft.call.kind", kind)];
            return Assert.Single(collector.GetMeasurementSnapshot(), measured => measured.MatchesTags(tags)).Value;
        }
    }

    private MethodTotals TotalsOf(string method) =>
        Assert.Single(Methods, totals => totals.Method == $"Logbook.{method}");

    private void RecordNote() =>
        Grains.Profiler.Record(new("Logbook", "a"), "Note", InvocationKind.Ordered, new(1, 2, 3));

    public interface INestedCallGrain : IReplicatedGrain, IGrainWithStringKey
    {
        Task Begin(int rounds, bool fails);

        Task<bool> Forward(int rounds, bool fails);

        Task Work(int rounds, bool fails);
    }

    /// <summary>Passes a job down two levels of grains, twice. Only the lowest level works.</summary>
    public sealed class NestedCallGrain : ReplicatedGrain, INestedCallGrain
    {
        private readonly List<string> _products = [];

        public async Task Begin(int rounds, bool fails)
        {
            await GrainFactory.GetGrain<INestedCallGrain>("b").Forward(rounds, fails);
            await GrainFactory.GetGrain<INestedCallGrain>("c").Forward(rounds, fails);
        }

        public async Task<bool> Forward(int rounds, bool fails)
        {
            try
            {
                await GrainFactory.GetGrain<INestedCallGrain>($"under {Key}").Work(rounds, fails);
                return true;
            }
            catch (InvalidOperationException)
            {
                return false;
            }
        }

        public Task Work(int rounds, bool fails)
        {
            var letters = new char[rounds];
            for (var i = 0; i < rounds; i++)
                letters[i] = 'x';
            _products.Add(new(letters));
            return fails ? throw new InvalidOperationException("The work has failed.") : Task.CompletedTask;
        }
    }
}
