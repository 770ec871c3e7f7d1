using System.Buffers;
using System.Globalization;
using System.Text;

namespace OrleansPbft.Core.Tests;

/// <summary>
/// The effect of an operation depends only on the agreed order and state, not on anything that differs between
/// replicas.
/// </summary>
public sealed class SameOutcomeTests
{
    /// <summary>Reads leave nothing behind that could influence the next operation, such as a larger buffer.</summary>
    [Fact]
    public void A_replica_that_answered_reads_gets_the_same_results_as_the_others()
    {
        ReplicatedState one = NewState(),
            other = NewState();
        Execute(one, Make.Ping());
        Execute(other, Make.Ping());

        one.Query(Make.Read(1, 9, "say 33000"), out _);
        one.Query(Make.Read(2, 9, "say 40000"), out _);

        Assert.Equal(("Done", 60_002), Execute(one, Make.Request(1, operations: "say 60000")));
        Assert.Equal(("Done", 60_002), Execute(other, Make.Request(1, operations: "say 60000")));
        Assert.Equal(one.ComputeDigest(), other.ComputeDigest());
    }

    /// <summary>
    /// Earlier operations leave nothing behind either. A replica that restarted or fetched a state has not seen them.
    /// </summary>
    [Fact]
    public void A_replica_that_restarted_gets_the_same_results_as_the_others()
    {
        ReplicatedState stayed = NewState(),
            restarted = NewState();
        Execute(stayed, Make.Ping());
        Execute(stayed, Make.Request(1, operations: "say 33000"));
        Execute(stayed, Make.Request(2, operations: "say 40000"));
        while (stayed.Checkpoint.Sequence != stayed.LastExecuted)
            stayed.Execute(stayed.LastExecuted.Next, BatchEncoding.Null, View.Initial, default, new());
        Assert.True(restarted.Restore(stayed.Checkpoint));

        Assert.Equal(
            Execute(stayed, Make.Request(3, operations: "say 60000")),
            Execute(restarted, Make.Request(3, operations: "say 60000"))
        );
        Assert.Equal(stayed.ComputeDigest(), restarted.ComputeDigest());
    }

    /// <summary>
    /// A client reads at two of four correct replicas, and then writes. If reads affected later results, the replicas
    /// would split into two pairs without a common checkpoint.
    /// </summary>
    [Fact]
    public void Reads_at_some_replicas_do_not_make_their_states_differ()
    {
        var cluster = new ClusterUnderTest();
        cluster.Submit(Make.Ping());
        foreach (var reader in new[] { 0, 1 })
        {
            cluster[reader].Step(Make.Read(1, 9, "say 33000"));
            cluster[reader].Step(Make.Read(2, 9, "say 40000"));
        }

        cluster.Submit(Make.Request(1, operations: ["say 60000"]), Make.Request(2), Make.Request(3));

        Assert.All(cluster.Members, static member =>
            Assert.Equal(("say 60000", 4L), (member.Service.Applied[0], member.Replica.StableCheckpoint.Value))
        );
    }

    /// <summary>A service may ask for more room than it uses. Only the bytes that it writes must fit.</summary>
    [Theory]
    [InlineData(1015, 0, "Done")]
    [InlineData(1015, 1015, "Done")]
    [InlineData(1015, 4096, "Done")]
    [InlineData(1015, 60_000, "Done")]
    [InlineData(1016, 0, "ResultTooLarge")]
    [InlineData(1016, 1016, "ResultTooLarge")]
    [InlineData(1016, 60_000, "ResultTooLarge")]
    public void Only_the_bytes_written_decide_whether_a_result_fits(int bytes, int room, string status)
    {
        var state = NewState(
            new Writer(result =>
            {
                for (var written = 0; written < bytes; )
                {
                    var now = Math.Min(bytes - written, result.GetSpan(room).Length);
                    result.Advance(now);
                    written += now;
                }
            }),
            maxResultBytes: 1024
        );

        Assert.Equal((status, status == "Done" ? bytes : 0), Execute(state, Make.Request(1)));
    }

    /// <summary>
    /// If a service asks for more room than any result may have, it is refused and nothing is allocated, however much
    /// memory this machine has.
    /// </summary>
    [Theory]
    [InlineData(int.MaxValue)]
    [InlineData(1 << 30)]
    [InlineData(1 << 20)]
    public void A_service_that_asks_for_far_too_large_a_buffer_is_refused(int room)
    {
        var state = NewState(new Writer(result => result.GetSpan(room)[0] = 1), maxResultBytes: 1024);
        Execute(state, Make.Ping());
        var before = GC.GetAllocatedBytesForCurrentThread();

        var outcome = Execute(state, Make.Request(1));

        Assert.Equal(("ResultTooLarge", 0), outcome);
        Assert.InRange(GC.GetAllocatedBytesForCurrentThread() - before, 0, 1 << 19);
    }

    /// <summary>
    /// If a service claims to have written more than it did, the rest of the result is zeroes, not bytes of earlier
    /// operations or reads.
    /// </summary>
    [Fact]
    public void A_service_finds_no_bytes_of_earlier_results_in_its_buffer()
    {
        var fills = true;
        var state = NewState(
            new Writer(result =>
            {
                var room = result.GetSpan(100);
                if (fills)
                    room.Fill(7);
                result.Advance(100);
            })
        );
        Execute(state, Make.Ping());
        Execute(state, Make.Request(1));
        fills = false;

        var results = Results(state, Make.Request(2));

        Assert.Equal(new byte[100], results[0].Data.ToArray());
    }

    /// <summary>
    /// A service must not be able to observe the real size of its result buffer, which may differ between replicas.
    /// </summary>
    [Fact]
    public void A_service_cannot_write_beyond_the_buffer_that_it_asked_for()
    {
        var state = NewState(
            new Writer(static result =>
            {
                result.GetSpan(2000);
                result.Advance(2001);
            })
        );
        Execute(state, Make.Ping());

        Assert.Equal(("Failed", 0), Execute(state, Make.Request(1)));
    }

    /// <summary>
    /// The host's culture writes a minus sign differently. The service must not notice, and the host must get its
    /// culture back.
    /// </summary>
    [Fact]
    public void The_culture_of_the_host_does_not_change_a_result()
    {
        var state = NewState(new Writer(static result => result.Write(Encoding.UTF8.GetBytes($"{-1.5}"))));
        Execute(state, Make.Ping());
        var before = CultureInfo.CurrentCulture;
        var hosts = (CultureInfo)CultureInfo.InvariantCulture.Clone();
        hosts.NumberFormat = new() { NegativeSign = "minus ", NumberDecimalSeparator = "," };
        CultureInfo.CurrentCulture = hosts;
        try
        {
            Assert.Equal("-1.5", Encoding.UTF8.GetString(Results(state, Make.Request(1))[0].Data.Span));
            Assert.True(OperationResults.TryRead(state.Query(Make.Read(1), out _), out var read));
            Assert.Equal("-1.5", Encoding.UTF8.GetString(read[0].Data.Span));
            Assert.Same(hosts, CultureInfo.CurrentCulture);
        }
        finally
        {
            CultureInfo.CurrentCulture = before;
        }
    }

    /// <summary>
    /// Other replicas may have had enough memory or stack. A replica that runs out must stop, not answer that the
    /// operation failed.
    /// </summary>
    [Fact]
    public void An_operation_that_runs_out_of_memory_or_stack_gives_no_result()
    {
        var state = NewState(
            new Writer(static _ =>
                throw new InvalidOperationException(
                    "The index could not be made.",
                    new InsufficientExecutionStackException()
                )
            )
        );

        Assert.Throws<InvalidOperationException>(() => Execute(state, Make.Request(1)));
        Assert.True(OperationResults.TryRead(state.Query(Make.Read(1), out _), out var read));
        Assert.Equal(ExecutionStatus.Failed, read[0].Status); // a read must not stop a replica
    }

    /// <summary>
    /// A service creates each result before its size is checked. Without this limit, a small request with a thousand
    /// oversized results would cost every replica much time.
    /// </summary>
    [Fact]
    public void Operations_after_a_result_that_does_not_fit_are_not_run()
    {
        var runs = 0;
        var state = NewState(
            new Writer(result =>
            {
                runs++;
                result.Write(new byte[2000]);
            }),
            maxResultBytes: 1024
        );

        var results = Results(state, Make.Request(1, operations: [.. Enumerable.Repeat("x", 16)]));

        Assert.Equal((15, 1), (results.Count(static result => result.Status == ExecutionStatus.NotExecuted), runs));
        Execute(state, Make.Request(2));
        Assert.Equal(2, runs);
    }

    private static ReplicatedState NewState(IReplicatedService? service = null, int maxResultBytes = 128 << 10) =>
        new(
            new()
            {
                Cluster = new(4),
                MaxOperationsPerRequest = 16,
                MaxResultBytes = maxResultBytes,
            },
            new(42),
            service ?? new RecordingService()
        );

    private static (string Status, int Bytes) Execute(ReplicatedState state, Request request) =>
        Results(state, request) is [var result, ..] ? (result.Status.ToString(), result.Data.Length) : default;

    private static OperationResult[] Results(ReplicatedState state, Request request)
    {
        var output = new EffectBuffer();
        state.Execute(state.LastExecuted.Next, Make.Batch(Make.Noon, request), View.Initial, new(0), output);
        return OperationResults.TryRead(output.Effects[0].ReplyMessage.Results, out var results) ? [.. results] : [];
    }

    /// <summary>A service without state. All its operations and queries write the same result.</summary>
    private sealed class Writer(Action<IBufferWriter<byte>> write) : IStateMachine
    {
        public string Name => "Writer/1";

        public StateTable State { get; } = new();

        public void Apply(ReadOnlySpan<byte> operation, in OperationContext context, IBufferWriter<byte> result) =>
            write(result);

        public void Query(ReadOnlySpan<byte> operation, IBufferWriter<byte> result) => write(result);

        public bool Restore(StateTable state) => true;
    }
}
