using System.Collections.Immutable;
using System.Reflection;
using OrleansPbft.Client;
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
    public async Task Silos_that_are_silent_or_refuse_are_left_soon_and_then_less_and_less_often(
        bool isSilent,
        int[] waits
    )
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

    /// <summary>Stands for the grain factory, and for every gateway grain.</summary>
    [System.Diagnostics.CodeAnalysis.SuppressMessage(
        "Performance",
        "CA1852",
        Justification = "DispatchProxy derives from it."
    )]
    internal class BadSilos : DispatchProxy, IGatewayGrain
    {
        public bool IsSilent { get; set; }

        public Task<string> Describe() => throw new NotSupportedException();

        public Task<byte[]> GetEpochs(long from) => Task.FromResult("[]"u8.ToArray());

        public Task Send(ulong to, ReadOnlyMemory<byte> envelope, string? traceParent, Guid listener) =>
            Task.CompletedTask;

        public Task<ImmutableArray<ReadOnlyMemory<byte>>> Receive(UInt128 client, Guid listener) =>
            IsSilent
                ? new TaskCompletionSource<ImmutableArray<ReadOnlyMemory<byte>>>().Task
                : throw new GatewayTooBusyException();

        protected override object Invoke(MethodInfo? targetMethod, object?[]? args) => this;
    }

    private sealed class Receiver : IEnvelopeReceiver
    {
        private int _resends;

        public int Resends => Volatile.Read(ref _resends);

        public bool IsWaiting => true;

        public void OnConnected(ReplicaSet replicas) => Interlocked.Increment(ref _resends);

        public void OnEnvelope(ReadOnlyMemory<byte> envelope) => throw new NotSupportedException();

        public void OnNotListed() => throw new NotSupportedException();

        public void OnClosed() => throw new NotSupportedException();
    }
}
