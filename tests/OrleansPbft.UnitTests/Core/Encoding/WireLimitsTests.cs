namespace OrleansPbft.Core.Tests;

/// <summary>
/// The limits of the wire format follow from the options, and allow everything that a correct replica may send.
/// </summary>
public sealed class WireLimitsTests
{
    [Fact]
    public void Limits_do_not_overflow_with_the_largest_options()
    {
        var options = new ProtocolOptions
        {
            Cluster = new(64),
            CheckpointInterval = 1,
            LogWindow = 16_384,
            MaxBatchSize = 65_535,
            MaxBatchBytes = 128 << 20,
            MaxRequestBytes = 64 << 20,
            MaxOperationsPerRequest = 65_535,
            MaxResultBytes = 64 << 20,
            MaxSessionReplyBytes = 256 << 20,
            MaxPendingBytes = 64 << 20,
        };
        var limits = new WireLimits(options);

        Assert.Empty(options.Problems());
        Assert.True(limits.MaxBatchEncodingBytes > options.MaxBatchBytes);
        Assert.True(limits.MaxEnvelopeBytes > limits.MaxBatchEncodingBytes);
        Assert.True(limits.MaxEnvelopeBytes > limits.MaxResultsBytes);
        Assert.True(limits.MaxEnvelopeBytes > ChunkEncoding.MaxChunksBytes);
        Assert.True(
            limits.MaxEnvelopeBytes > limits.MaxNewViewBodyBytes
                && limits.MaxNewViewBodyBytes > 64L * limits.MaxViewChangeBodyBytes
        );
        Assert.True(limits.MaxViewChangeBodyBytes > 5L * options.LogWindow * Digest.Bytes);
    }

    [Fact]
    public void A_request_with_the_most_operations_allowed_can_always_be_answered()
    {
        var options = new ProtocolOptions
        {
            Cluster = new(4),
            MaxOperationsPerRequest = 65_535,
            MaxResultBytes = OperationResults.MinBytes(65_535),
        };

        Assert.Empty(options.Problems());

        Assert.True(
            new WireLimits(options).MaxResultsBytes >= OperationResults.MinBytes(options.MaxOperationsPerRequest)
        );
    }

    [Theory]
    [InlineData(1, 0)]
    [InlineData(2, 1)]
    [InlineData(3, 2)]
    [InlineData(512, 9)]
    [InlineData(65_535, 16)]
    public void No_path_is_longer_than_the_logarithm_of_its_leaves(int count, int longest)
    {
        Assert.Equal(longest, Enumerable.Range(0, count).Max(index => EnvelopeEncoding.PathLength(index, count)));
        Assert.True(longest * Digest.Bytes <= EnvelopeEncoding.MaxBatchTagBytes);
    }
}
