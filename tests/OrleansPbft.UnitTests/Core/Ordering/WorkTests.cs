using System.Buffers;

namespace OrleansPbft.Core.Tests;

/// <summary>One client cannot make a batch take long, and nobody is blamed for the time that it does take.</summary>
public sealed class WorkTests
{
    private static readonly TimeSpan Ms = TimeSpan.FromMilliseconds(1);

    [Theory]
    [InlineData("steps", 5)]
    [InlineData("failures", 4)]
    [InlineData("results", 42)]
    [InlineData("misfits", 32)]
    public void Requests_beyond_the_work_limit_of_a_client_are_deferred(string kind, int executed)
    {
        var backup = new ReplicaUnderTest(
            configure: static o => o with { MaxBatchBytes = 8 << 20 },
            secondService: kind == "steps" ? new CountedService() : null
        ).WithFirstBatch();

        backup.Execute(Make.PrePrepare(2, [.. Enumerable.Range(1, 50).Select(number => Expensive(number, kind))]));

        Assert.Equal(Enumerable.Range(1, executed), backup.Replies.Select(static reply => (int)reply.Request.Number));
        var report = Assert.Single(backup.Events(ProtocolEventKind.Deferred));
        Assert.Equal((50 - executed, Make.Client().ToString()), (report.Requests, report.Detail));
    }

    [Fact]
    public void A_deferred_request_is_executed_once_in_a_later_batch()
    {
        var backup = new ReplicaUnderTest().WithFirstBatch();
        var late = Make.Request(5, operations: "late");

        backup.Execute(Make.PrePrepare(2, [.. EnoughWork(), late]));
        Assert.Empty(backup.Service.Applied);

        backup.Execute(Make.PrePrepare(3, late, late));
        Assert.Equal(["late"], backup.Service.Applied);
    }

    /// <summary>
    /// If one client's work deferred another client's request, a faulty primary could censor that request by ordering
    /// costly requests before it, and backups would see nothing wrong.
    /// </summary>
    [Fact]
    public void The_work_of_one_client_defers_no_request_of_another_client()
    {
        var backup = new ReplicaUnderTest().WithFirstBatch();

        backup.Execute(
            Make.PrePrepare(2, [Make.Ping(client: 2), .. EnoughWork(), Make.Request(1, session: 2, client: 2, "other")])
        );

        Assert.Equal(["other"], backup.Service.Applied);
    }

    /// <summary>
    /// The client sends each request once. One is executed in each batch, so they take far longer than any time-out.
    /// </summary>
    [Theory]
    [InlineData(0)]
    [InlineData(1)]
    public void Replicas_keep_deferred_requests_and_do_not_suspect_the_primary(int to)
    {
        var cluster = new ClusterUnderTest(configure: static o =>
            o with
            {
                MaxClientWork = 1,
                CheckpointInterval = 128,
                LogWindow = 256,
                PrimaryTerm = TimeSpan.FromDays(1),
            }
        )
        {
            Latency = 20 * Ms,
        };
        cluster.WarmUp(1, 20 * Ms);

        for (var number = 1; number <= 60; number++)
            cluster.Submit(Make.Request(number), to);

        Assert.True(cluster.Pass(TimeSpan.FromSeconds(10), () => cluster[1].Service.Applied.Count == 60, 5 * Ms));
        Assert.All(Enumerable.Range(0, 4), i => Assert.Empty(cluster.Events(i, ProtocolEventKind.Suspected)));
    }

    /// <summary>
    /// Deferring requests bounds the memory for uncertified changes. Empty batches then advance the cluster to the
    /// checkpoint.
    /// </summary>
    [Fact]
    public void Requests_are_deferred_to_the_next_checkpoint_once_the_change_set_is_too_large()
    {
        var cluster = new ClusterUnderTest(configure: static o => o with { MaxChangedWeight = 1 });

        for (var number = 1; number <= 3; number++)
            cluster.Submit(Make.Request(number));

        Assert.Empty(cluster.Events(1, ProtocolEventKind.Deferred));
        Assert.Equal([1, 5, 9], cluster.RepliesOf(1).Select(static reply => reply.Sequence.Value));
        Assert.All(Enumerable.Range(0, 4), i => Assert.Empty(cluster.Events(i, ProtocolEventKind.Suspected)));
    }

    [Fact]
    public void The_leader_proposes_empty_batches_at_once_while_requests_would_be_deferred()
    {
        var leader = new Leader(new(0), new() { Cluster = new(4) });
        var output = new EffectBuffer();
        var update = new LeaderUpdate(View.Initial, true, new(11), new(10), default) { DefersUntil = new(128) };
        leader.Step(Make.Noon, LeaderInput.Of(update), output);
        Assert.Empty(BatchSizes());

        leader.Step(Make.Noon, LeaderInput.Of(Make.Request(1)), output);
        Assert.Equal(new int[118], BatchSizes());

        leader.Step(Make.Noon, LeaderInput.Of(update with { LastExecuted = new(128) }), output);
        Assert.Equal([.. new int[118], 1], BatchSizes());

        int[] BatchSizes() =>
            [
                .. output
                    .Effects.ToArray()
                    .Where(static effect => effect.Kind == EffectKind.Broadcast)
                    .Select(static effect => ((PrePrepare)effect.Message!).Batch.Requests.Length),
            ];
    }

    [Fact]
    public void A_batch_executes_no_request_if_the_change_set_is_already_too_large()
    {
        var backup = new ReplicaUnderTest(
            configure: static o => o with { MaxChangedWeight = 10_000 }, // the limit within a batch is not reached
            secondService: new CountedService(bytesOfWrite: 10_000)
        ).WithFirstBatch();
        backup.Execute(Make.PrePrepare(2, [Expensive(1, "steps")]));
        Assert.Contains(backup.Replies, static reply => reply.Sequence.Value == 2);

        backup.Execute(Make.PrePrepare(3, [Expensive(2, "steps")]));

        Assert.DoesNotContain(backup.Replies, static reply => reply.Sequence.Value == 3);
    }

    [Fact]
    public void A_batch_ends_early_once_its_own_changes_are_far_too_large()
    {
        var backup = new ReplicaUnderTest(
            configure: static o => o with { MaxChangedWeight = 20_000 },
            secondService: new CountedService(bytesOfWrite: 10_000)
        ).WithFirstBatch();

        backup.Execute(
            Make.PrePrepare(2, [.. Enumerable.Range(1, 5).Select(static number => Expensive(number, "steps"))])
        );

        Assert.Equal([1, 2, 3], backup.Replies.Select(static reply => reply.Request.Number));
    }

    /// <summary>
    /// If newer requests of the same client could go first, a deferred request could be deferred again in every batch.
    /// </summary>
    [Theory]
    [InlineData(0)]
    [InlineData(1)]
    public void Deferred_requests_precede_newer_requests(int to)
    {
        var cluster = new ClusterUnderTest(configure: static o =>
            o with
            {
                MaxClientWork = 1,
                MaxBatchSize = 4,
                Pipeline = 1,
            }
        )
        {
            Latency = Ms,
        };
        cluster.WarmUp(1, Ms);
        string[] operations = [.. Enumerable.Range(1, 12).Select(static number => $"{number}")];

        for (var number = 1; number <= 12; number++)
            cluster.Submit(Make.Request(number, operations: $"{number}"), to);

        Assert.True(cluster.Pass(TimeSpan.FromSeconds(10), () => cluster[1].Service.Applied.Count == 12, Ms));
        Assert.Equal(operations, cluster[1].Service.Applied);
    }

    [Fact]
    public void A_primary_reports_deferred_requests_to_its_leader()
    {
        var primary = new ReplicaUnderTest(self: 0, configure: static o =>
            o with
            {
                MaxClientWork = 1,
            }
        ).WithFirstBatch();
        Request[] requests = [.. Enumerable.Range(1, 3).Select(static number => Make.Request(number))];
        foreach (var request in requests)
            primary.Step(request);

        primary.Execute(Make.PrePrepare(2, requests));

        var update = Assert
            .Single(primary.Effects, static effect => effect.Kind == EffectKind.InformLeader)
            .LeaderUpdate;
        Assert.Equal([2L, 3L], update.Deferred!.Select(static id => id.Number).Order());
        Assert.Equal(2, primary.Replica.Pending);
    }

    /// <summary>
    /// If every batch contained all of a client's deferred requests again, a little client traffic could saturate the
    /// links between replicas.
    /// </summary>
    [Fact]
    public void Deferred_requests_are_not_repeated_in_every_batch()
    {
        var cluster = new ClusterUnderTest(configure: static o =>
            o with
            {
                CheckpointInterval = 128,
                LogWindow = 256,
                SessionWindow = 1024,
            }
        )
        {
            Latency = Ms,
        };
        cluster.WarmUp(1, Ms);
        cluster.Forget();

        for (var number = 1; number <= 40; number++)
            cluster.Submit(Make.Request(number, operations: [.. Enumerable.Repeat("reject", 256)]), to: 0);
        for (var number = 41; number <= 540; number++)
            cluster.Submit(Make.Request(number), to: 0);

        Assert.True(
            cluster.Pass(
                TimeSpan.FromSeconds(10),
                () => cluster[1].Service.Applied.Count == 500 && cluster[0].Replica.Pending == 0,
                Ms
            )
        );
        var batches = cluster
            .Events(1, ProtocolEventKind.Executed)
            .Select(static executed => executed.Requests)
            .ToArray();
        Assert.InRange(batches.Sum(), 541, 3 * 540);
        Assert.InRange(batches.Length, 40, 100); // cheap requests share batches again
    }

    private static IEnumerable<Request> EnoughWork() =>
        Enumerable.Range(1, 4).Select(static number => Expensive(number, "failures"));

    private static Request Expensive(int number, string kind) =>
        kind switch
        {
            "steps" => new(Make.Id(number), [ServiceAddress.Add(new byte[1], service: 1, services: 2)], default),
            "failures" => Make.Request(number, operations: [.. Enumerable.Repeat("reject", 64)]),
            "results" => Make.Request(number, operations: new string('x', 100_000)),
            _ => Make.Request(number, operations: "huge"),
        };

    private sealed class CountedService(int bytesOfWrite = 0) : IStateMachine, ICountedService
    {
        public string Name => "Counted/1";

        public StateTable State { get; } = new();

        public int Steps { get; private set; }

        public void BeginRequest() => Steps = 0;

        public void Apply(ReadOnlySpan<byte> operation, in OperationContext context, IBufferWriter<byte> result)
        {
            State.Set([(byte)context.Position], new byte[bytesOfWrite]);
            Steps += 1_000_000;
        }

        public void Query(ReadOnlySpan<byte> operation, IBufferWriter<byte> result) =>
            throw new NotSupportedException();

        public bool Restore(StateTable state) => throw new NotSupportedException();
    }
}
