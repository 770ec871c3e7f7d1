using OrleansPbft.Services;
using OrleansPbft.Simulator;

namespace OrleansPbft.Core.Tests;

/// <summary>
/// Several services run side by side. Each gets only its own operations, and has its own part of the state.
/// </summary>
public sealed class SeveralServicesTests
{
    private static readonly ProtocolOptions Options = new() { Cluster = new(4) };

    private readonly EffectBuffer _output = new();
    private long _number;

    [Fact]
    public void An_operation_reaches_the_service_to_which_it_is_addressed()
    {
        var state = Create(new KeyValueStore(), new Counter());

        var results = Execute(
            state,
            To(0, KeyValueOperation.Put("k", "v"u8)),
            To(1, Counter.Add(5)),
            To(0, KeyValueOperation.Get("k")),
            To(1, Counter.Add(2))
        );

        Assert.All(results, static result => Assert.Equal(ExecutionStatus.Done, result.Status));
        Assert.True(KeyValueResult.TryRead(results[2].Data, out var read));
        Assert.Equal("v"u8, read.Value.Span);
        Assert.True(Counter.TryRead(results[3].Data.Span, out var sum));
        Assert.Equal(7, sum);
        Assert.True(
            OperationResults.TryRead(
                state.Query(new(Make.Client(), 1, [To(1, Counter.Add(0))], Make.Bytes("read")), out _),
                out var asked
            )
        );
        Assert.Equal(results[3].Data.Span, asked[0].Data.Span);
    }

    [Fact]
    public void An_operation_without_a_valid_address_is_rejected()
    {
        var state = Create(new KeyValueStore(), new Counter());
        var before = state.Services.Select(static service => service.State.Root).ToArray();

        var results = Execute(
            state,
            KeyValueOperation.Put("k", "v"u8),
            Array.Empty<byte>(),
            To(2, Counter.Add(1)),
            new byte[] { 0xFF },
            new byte[] { 0 }
        );

        Assert.All(results, static result =>
            Assert.Equal(
                "Rejected: The operation does not begin with the number of one of the cluster's 2 services.",
                $"{result}"
            )
        );
        Assert.Equal(before, state.Services.Select(static service => service.State.Root));
    }

    /// <summary>In a cluster with only one service, operations carry no service address.</summary>
    [Fact]
    public void The_only_service_of_a_cluster_needs_no_address()
    {
        var operation = Counter.Add(5);

        Assert.True(ServiceAddress.Add(operation, service: 0, services: 1).Equals(operation));
        Assert.Equal(ExecutionStatus.Done, Execute(Create(new Counter()), operation)[0].Status);
        Assert.Throws<ArgumentOutOfRangeException>(() => ServiceAddress.Add(operation, service: 1, services: 1));
    }

    [Fact]
    public void All_services_are_restored_together_or_not_at_all()
    {
        var state = Create(new KeyValueStore(), new Counter());
        Execute(state, To(0, KeyValueOperation.Put("k", "v"u8)), To(1, Counter.Add(5)));
        var snapshot = state.TakeSnapshot();
        var same = Create(new KeyValueStore(), new Counter());
        var refusing = Create(new KeyValueStore(), new Refusing());
        var swapped = Create(new Counter(), new KeyValueStore());
        var empty = refusing.ComputeDigest();

        Assert.True(same.Restore(snapshot));
        Assert.False(refusing.Restore(snapshot));
        Assert.False(swapped.Restore(snapshot));

        Assert.Equal(snapshot.Digest, same.ComputeDigest());
        Assert.Equal(empty, refusing.ComputeDigest()); // the store was restored first, and then rolled back
    }

    /// <summary>
    /// A faulty primary may propose the request of an unlisted client, but no replica executes it, because the list of
    /// clients is replicated state.
    /// </summary>
    [Fact]
    public void Requests_of_an_unlisted_client_are_not_executed()
    {
        var state = Create(
            new Counter(),
            new ClientRegister([(Make.Client(), "operator")]) { RequiresConsent = false }
        );
        var stranger = Make.Client(2);
        var asked = Make.Batch(Make.Noon, Make.Ping(client: 2));

        Assert.Equal((ReplyStatus.NotListed, 0), Order(asked));
        Execute(state, To(1, new AllowClient($"{stranger}", "stranger").Encode()));
        Assert.Equal((ReplyStatus.Executed, 2), Order(asked));

        (ReplyStatus, int) Order(Batch batch)
        {
            _output.Clear();
            state.Execute(state.LastExecuted.Next, batch, View.Initial, new(0), _output);
            return (_output.Effects[0].ReplyMessage.Status, state.Sessions);
        }
    }

    private static ReadOnlyMemory<byte> To(int service, byte[] operation) =>
        ServiceAddress.Add(operation, service, services: 3);

    private static ReplicatedState Create(params IReplicatedService[] services) => new(Options, new(42), services);

    private OperationResult[] Execute(ReplicatedState state, params ReadOnlyMemory<byte>[] operations)
    {
        _number++;
        _output.Clear();
        state.Execute(
            state.LastExecuted.Next,
            Make.Batch(Make.Noon, new Request(Make.Id(_number), [.. operations], Make.Bytes("request"))),
            View.Initial,
            new(0),
            _output
        );
        Assert.True(OperationResults.TryRead(_output.Effects[0].ReplyMessage.Results, out var results));
        return [.. results];
    }

    /// <summary>A counter that refuses to restore any state except its initial state.</summary>
    private sealed class Refusing : IStateMachine
    {
        private readonly Counter _counter = new();

        public string Name => _counter.Name;

        public StateTable State => _counter.State;

        public void Apply(
            ReadOnlySpan<byte> operation,
            in OperationContext context,
            System.Buffers.IBufferWriter<byte> result
        ) => _counter.Apply(operation, context, result);

        public void Query(ReadOnlySpan<byte> operation, System.Buffers.IBufferWriter<byte> result) =>
            _counter.Query(operation, result);

        public bool Restore(StateTable state) => state.Root == State.Root && _counter.Restore(state);
    }
}
