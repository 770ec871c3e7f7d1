using System.Collections.Immutable;
using System.Reflection;
using OrleansPbft.Client;
using OrleansPbft.Core;
using OrleansPbft.Gateway;
using OrleansPbft.Server.Tests.Support;
using OrleansPbft.Tests;

namespace OrleansPbft.Server.Tests;

/// <summary>
/// Tests how an Orleans client fails over to another silo. After each failover, it sends all pending requests to all
/// replicas.
/// </summary>
public sealed class GatewayTransportTests
{
    [Theory]
    [InlineData(true, new[] { 220, 440, 880 })]
    [InlineData(false, new[] { 22, 44, 88 })]
    public async Task A_client_leaves_silent_or_refusing_silos_with_a_growing_backoff(bool isSilent, int[] waits)
    {
        var (time, receiver) = (new ManualTime(), new Receiver());
        var grains = DispatchProxy.Create<IGrainFactory, BadSilos>();
        ((BadSilos)grains).IsSilent = isSilent;

        using var attached = new GatewayTransport(grains, ReplicaSet.FirstN(4), time).Attach(new(1), receiver);

        for (var i = 0; i < waits.Length; i++)
        {
            await TestSilo.Eventually(() => Task.FromResult(time.Armed == 1 && receiver.Resends == i));
            time.Advance(TimeSpan.FromMilliseconds(waits[i] - 1));
            Assert.Equal((1, i), (time.Armed, receiver.Resends));
            time.Advance(TimeSpan.FromMilliseconds(1));
        }
    }

    [Theory]
    [InlineData(1, 1)]
    [InlineData(2, 0)]
    public async Task A_client_leaves_a_silo_that_relays_the_replies_of_too_few_replicas(int answering, int failovers)
    {
        var (time, receiver) = (new ManualTime(), new Receiver());
        var grains = DispatchProxy.Create<IGrainFactory, BadSilos>();
        var (silos, ended) = (
            (BadSilos)grains,
            new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously)
        );
        var polls = 0;
        silos.IsSilent = true;
        silos.Answer = () =>
        {
            if (++polls > 30)
            {
                ended.SetResult();
                return null;
            }

            time.Advance(TimeSpan.FromMilliseconds(100));
            var header = new byte[EnvelopeEncoding.HeaderBytes(MessageKind.ReadReply)];
            var writer = new WireWriter(header);
            EnvelopeEncoding.WriteHeader(
                ref writer,
                MessageKind.ReadReply,
                default,
                new ReplicaId(polls % answering),
                0
            );
            return header;
        };

        using var attached = new GatewayTransport(grains, ReplicaSet.FirstN(4), time).Attach(new(1), receiver);

        await ended.Task.InTime();
        Assert.Equal(failovers, receiver.Resends);
    }

    /// <summary>Stands for the grain factory, and for every gateway grain.</summary>
    [System.Diagnostics.CodeAnalysis.SuppressMessage(
        "Performance",
        "CA1852",
        Justification = "DispatchProxy derives from it."
    )]
    internal class BadSilos : DispatchProxy, IGatewayGrain
    {
        public bool IsSilent { get; set; }

        /// <summary>Makes the reply for a poll; null to fail the poll.</summary>
        public Func<byte[]?>? Answer { get; set; }

        public Task<string> Describe() => throw new NotSupportedException();

        public Task<byte[]> GetEpochs(long from) => Task.FromResult("[]"u8.ToArray());

        public Task Send(ulong to, ReadOnlyMemory<byte> envelope, string? traceParent, Guid listener) =>
            Task.CompletedTask;

        public Task<ImmutableArray<ReadOnlyMemory<byte>>> Receive(UInt128 client, Guid listener) =>
            Answer?.Invoke() is { } reply ? Task.FromResult<ImmutableArray<ReadOnlyMemory<byte>>>([reply])
            : IsSilent ? new TaskCompletionSource<ImmutableArray<ReadOnlyMemory<byte>>>().Task
            : throw new GatewayTooBusyException();

        protected override object Invoke(MethodInfo? targetMethod, object?[]? args) => this;
    }

    private sealed class Receiver : IEnvelopeReceiver
    {
        private int _resends;

        public int Resends => Volatile.Read(ref _resends);

        public bool IsWaiting => true;

        public void OnConnected(ReplicaSet replicas) => Interlocked.Increment(ref _resends);

        public void OnEnvelope(ReadOnlyMemory<byte> envelope) { }

        public void OnNotListed() => throw new NotSupportedException();

        public void OnClosed() => throw new NotSupportedException();
    }
}
