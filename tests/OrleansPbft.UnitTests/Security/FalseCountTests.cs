using OrleansPbft.Core;
using OrleansPbft.Services;

namespace OrleansPbft.Security.Tests;

/// <summary>
/// A short message that claims to contain many items is rejected before memory is allocated for them.
/// </summary>
public sealed class FalseCountTests : IDisposable
{
    private readonly MacCluster _cluster = new();

    [Theory]
    [InlineData(MessageKind.Pack)]
    [InlineData(MessageKind.FetchChunks)]
    [InlineData(MessageKind.Chunks)]
    internal void A_message_allocates_nothing_for_items_that_it_lacks(MessageKind kind)
    {
        byte[] body =
            kind == MessageKind.Pack
                ? BitConverter.GetBytes((ushort)EnvelopeEncoding.MaxPackMessages)
                : [.. new byte[sizeof(long)], .. BitConverter.GetBytes(FetchChunks.MaxIds)];
        var signed = Forge.Frame(Forge.ByReplica(_cluster.Keys, kind, body)).Signed.ToArray();
        var tag = new byte[EnvelopeEncoding.MacTagBytes];
        Assert.True(_cluster.Replicas[0].Sessions.TryWriteTag(_cluster.Replicas[1].Party, generation: 0, signed, tag));
        byte[] envelope = [.. signed, .. tag];

        AssertRefusedCheaply(() => _cluster.Replicas[1].Receive(envelope) == RejectReason.Malformed);
    }

    [Fact]
    public void A_range_with_a_false_count_allocates_nothing_for_the_missing_items()
    {
        byte[] range = [(byte)KeyValueStatus.Range, .. BitConverter.GetBytes(KeyValueStore.MaxRangeItems)];

        AssertRefusedCheaply(() => !KeyValueResult.TryRead(range, out _));
    }

    public void Dispose() => _cluster.Dispose();

    private static void AssertRefusedCheaply(Func<bool> isRefused)
    {
        Assert.True(isRefused()); // warms up, so that one-time allocations are not measured
        var before = GC.GetAllocatedBytesForCurrentThread();
        isRefused();
        Assert.InRange(GC.GetAllocatedBytesForCurrentThread() - before, 0, 4096);
    }
}
