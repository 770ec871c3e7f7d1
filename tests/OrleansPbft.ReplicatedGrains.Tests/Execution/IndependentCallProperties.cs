using System.Collections.Immutable;
using Microsoft.Extensions.DependencyInjection;
using OrleansPbft.Client;
using OrleansPbft.Core;

namespace OrleansPbft.ReplicatedGrains.Tests;

public interface ICostlyGrain : IReplicatedGrain, IGrainWithStringKey
{
    /// <summary>Counts the call, uses an amount of a resource, and returns a text that begins with the count.</summary>
    Task<string> Use(string resource, int amount);

    [AllowWhenFull]
    Task Resize(int chars);
}

/// <summary>Stands for all that differs between replicas, or that ends a trial.</summary>
[Trusted]
public sealed class UnreliableMachine
{
    private int _readings;

    public string Ask(string resource) =>
        resource switch
        {
            "differs" => $"{_readings++}",
            "memory" => throw new InsufficientMemoryException(),
            _ => "",
        };
}

public sealed class CostlyGrain(UnreliableMachine machine) : ReplicatedGrain, ICostlyGrain
{
    private int _calls;
    private string _stored = "";

    public Task<string> Use(string resource, int amount)
    {
        _calls++;
        for (var step = 0; resource == "steps" && step < amount; step++) { }
        if (resource == "error")
            throw new InvalidOperationException(new('e', amount));
        _stored = resource == "writes" ? new((char)('a' + (_calls % 26)), amount) : machine.Ask(resource);
        return Task.FromResult($"{_calls} {_stored.Length}".PadRight(resource == "result" ? amount : 0));
    }

    public Task Resize(int chars)
    {
        _stored = new('x', chars);
        return Task.CompletedTask;
    }
}

/// <summary>A call either does not begin, or has the outcome that it would have had alone.</summary>
public sealed class IndependentCallProperties
{
    private static readonly ProtocolOptions Limits = new()
    {
        Cluster = new(4),
        LedgerMiB = 16,
        MaxOperationsPerRequest = 256,
        MaxRequestBytes = 32 << 10,
        MaxBatchBytes = 32 << 10,
        MaxResultBytes = 4 << 10,
    };

    [Fact]
    [Trait("Category", "Long")]
    public void The_outcome_of_a_call_does_not_depend_on_unrelated_calls_in_its_batch() =>
        Sweep(firstSeed: 0, seeds: 10);

    [Fact]
    [Trait("Category", "Nightly"), Trait("Category", "Sweep")]
    public void Calls_are_independent_for_many_seeds() => Sweep(firstSeed: 10, seeds: 500);

    [Fact]
    public void Whether_a_call_is_executed_does_not_depend_on_the_size_of_its_result()
    {
        var grains = CreateGrains(replicas: 1);
        HashSet<ExecutionStatus> seen = [];
        for (var padding = Limits.MaxResultBytes - 40; padding < Limits.MaxResultBytes; padding++)
        {
            var status = StatusAfter(padding, resultChars: 4);
            Assert.Equal(status, StatusAfter(padding, resultChars: Limits.MaxResultDataBytes - 2));
            seen.Add(status);
        }

        Assert.Equal([ExecutionStatus.Done, ExecutionStatus.NotExecuted], seen.Order());

        ExecutionStatus StatusAfter(int padding, int resultChars) =>
            grains.Submit(new(2), Use("result", padding).Encode(), Use("result", resultChars).Encode())[1].Status;
    }

    [Fact]
    public void A_full_state_refuses_a_call_whether_or_not_it_would_grow_unless_its_method_frees_space()
    {
        var grains = CreateGrains(
            replicas: 1,
            new()
            {
                Cluster = new(4),
                LedgerMiB = 16,
                MaxStateMiB = 1,
            }
        );
        grains.Call(Use("writes", 600_000) with { Id = "first" });
        grains.Call(Use("writes", 600_000) with { Key = "b" });

        Assert.Contains("[AllowWhenFull]", Submit(Use("writes", 600_001)), StringComparison.Ordinal);
        Assert.Contains("[AllowWhenFull]", Submit(Use("writes", 1)), StringComparison.Ordinal);
        Assert.Equal("\"1 600000\"", Submit(Use("writes", 600_000) with { Id = "first" }));
        Assert.Equal($"Rejected: {StateQuota.Refusal}", Submit(Resize(600_001)));
        Assert.Equal("null", Submit(Resize(0)));
        Assert.Equal("\"2 1\"", Submit(Use("writes", 1)));

        string Submit(GrainCall call) => $"{grains.Submit(ExecutedGrains.Authority, call.Encode())[0]}";
        static GrainCall Resize(int chars) => ExecutedGrains.CallOf<CostlyGrain>(nameof(ICostlyGrain.Resize), chars);
    }

    private static void Sweep(int firstSeed, int seeds) =>
        Assert.Equal(
            Enum.GetValues<ExecutionStatus>().Except([ExecutionStatus.Failed]),
            Enumerable.Range(firstSeed, seeds).SelectMany(Compare).Distinct().Order()
        );

    /// <summary>Sends the calls of three clients until all have ended, and returns the statuses that occurred.</summary>
    private static List<ExecutionStatus> Compare(int seed)
    {
        var random = new Random(seed);
        var (together, alone) = (CreateGrains(replicas: 3), CreateGrains(replicas: 3));
        List<byte[]>[] waiting =
        [
            .. Enumerable.Range(0, 3).Select(_ => Enumerable.Range(0, 12).Select(_ => RandomCall(random)).ToList()),
        ];
        List<ExecutionStatus> statuses = [];
        while (waiting.Index().Where(static client => client.Item.Count > 0).ToArray() is [_, ..] clients)
        {
            var monitor = new CountingMonitor(random.Next(4) == 0 ? random : null);
            together.Monitor = monitor;
            ImmutableArray<Core.Request> requests =
            [
                .. clients.Select(client => together.RequestOf(new((UInt128)client.Index + 2), client.Item)),
            ];
            var ended = 0;
            foreach (var (results, request, (_, calls)) in together.Execute(requests).Zip(requests, clients))
            {
                statuses.AddRange(results.Select(static result => result.Status));
                var begun = results.TakeWhile(static result => result.Status != ExecutionStatus.NotExecuted).ToArray();
                Assert.All(results[begun.Length..], static rest =>
                    Assert.Equal((ExecutionStatus.NotExecuted, null), (rest.Status, rest.LedgerIndex))
                );
                foreach (var (call, result) in calls.Zip(begun))
                    Assert.Equal($"seed {seed}: {alone.Submit(request.Id.Client, call)[0]}", $"seed {seed}: {result}");
                calls.RemoveRange(0, begun.Length);
                ended += begun.Length;
            }

            Assert.NotEqual(0, ended);
            Assert.Equal(RecordsOf(alone), RecordsOf(together));

            // Only a failure, or replicas that stop at different places, can make a call run in vain.
            if (!monitor.WasOverdue && together.LastBatch.Outcome is { FailsNext: false })
                Assert.Equal(3 * ended, monitor.Calls);
        }

        return statuses;
    }

    private static byte[] RandomCall(Random random)
    {
        var call = random.Next(20) switch
        {
            0 => Use("differs", 0),
            1 => Use("memory", 0),
            2 => Use("steps", Around(GrainPrices.MaxSteps)),
            < 5 => Use("error", Around(500)),
            < 8 => Use("writes", Around(Limits.MaxOutcomeBytes)),
            < 13 => Use("result", Around(Limits.MaxResultBytes)),
            _ => Use("nothing", 0),
        };
        return (call with { Key = $"{random.Next(2)}", Id = random.Next(4) == 0 ? $"{random.Next()}" : null }).Encode();

        int Around(int limit) => random.Next(limit * 5 / 4);
    }

    private static GrainCall Use(string resource, int amount) =>
        ExecutedGrains.CallOf<CostlyGrain>(nameof(ICostlyGrain.Use), resource, amount);

    private static IEnumerable<string> RecordsOf(ExecutedGrains grains) =>
        grains
            .Service.Values.RangeBytes(nameof(CostlyGrain))
            .Select(static record => $"{record.Key} {Digest.Of(record.Bytes.Span)}");

    private static ExecutedGrains CreateGrains(int replicas, ProtocolOptions? options = null) =>
        new(
            replicas,
            options ?? Limits,
            new ServiceCollection().AddSingleton<UnreliableMachine>(),
            typeof(CostlyGrain)
        );

    /// <param name="delays">Makes the replicas run out of time at random; null if they never do.</param>
    private sealed class CountingMonitor(Random? delays) : ICallMonitor
    {
        public int Calls { get; private set; }

        public bool WasOverdue { get; private set; }

        public bool IsOverdue => delays?.Next(3) == 0 && (WasOverdue = true);

        public void OnRequest(RequestId request) { }

        public void OnCall(in CallName call) => Calls++;
    }
}
