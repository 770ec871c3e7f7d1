using System.Collections.Immutable;
using OrleansPbft.Core;
using static OrleansPbft.Security.Tests.TestKeys;

namespace OrleansPbft.Security.Tests;

/// <summary>
/// The limits are wide enough for the largest message that a correct replica may send, and no wider where that is
/// known.
/// </summary>
public sealed class LargestEnvelopeTests : IDisposable
{
    private readonly TestKeys _cluster = new();

    [Theory]
    [InlineData(128, 256)]
    [InlineData(1, 16)]
    [InlineData(100, 2047)] // the largest NEW-VIEW is larger than all other messages
    public void The_largest_view_change_and_new_view_are_accepted(int checkpointInterval, int logWindow)
    {
        var options = Options with { CheckpointInterval = checkpointInterval, LogWindow = logWindow };
        var limits = new WireLimits(options);
        Assert.Empty(options.Problems());

        var viewChanges = _cluster
            .Keys.Select((_, i) => PeerMessages.Signed(_cluster, Largest(options, new(i))))
            .ToImmutableArray();
        var reproposals = Enumerable.Repeat(Digest.Of("d"u8), logWindow).ToImmutableArray();
        var newView = _cluster
            .Signer(R1)
            .Sign(
                new NewView(
                    new(9),
                    viewChanges,
                    new(new(viewChanges[0].StableCheckpoint, PeerMessages.StateDigest), reproposals),
                    R1
                )
            );

        var viewChange = Open(options, viewChanges[3].Envelope.ToArray());
        Assert.True(viewChange.ViewChange.HasSameContent(viewChanges[3]));
        Assert.Equal(limits.MaxViewChangeBodyBytes, viewChange.ViewChange.BodyBytes);
        var opened = Open(options, newView);
        Assert.Equal(limits.MaxNewViewBodyBytes, opened.NewView.BodyBytes);
        Assert.Equal(logWindow, opened.NewView.Decision.Reproposals.Length);
    }

    [Fact]
    public void The_largest_chunks_are_accepted()
    {
        var chunks = Enumerable
            .Range(0, FetchChunks.MaxIds)
            .Select(static i => new Chunk(ChunkId.Range(i), new byte[Chunks.MaxBytes / FetchChunks.MaxIds]));
        var message = new Chunks(new(128), [.. chunks], R1);

        var opened = Open(Options, _cluster.Signer(R1).Sign(message)).Chunks;

        Assert.Equal(FetchChunks.MaxIds, opened.Items.Length);
        Assert.Equal(Chunks.MaxBytes, opened.Items.Sum(static item => item.Bytes.Length));
        Assert.Equal(ChunkEncoding.MaxChunksBytes, opened.BodyBytes);
    }

    [Fact]
    public void The_largest_proposal_batch_and_reply_are_accepted()
    {
        var room = Options.MaxRequestBytes - (int)MessageEncoding.RequestEnvelopeBytes(1, 0);
        var batch = BatchEncoding.Encode(
            new(WireLimits.MaxTimestamp),
            [
                .. Enumerable
                    .Range(1, Options.MaxBatchBytes / Options.MaxRequestBytes)
                    .Select(i => _cluster.Client.SignRequest(OpenSession, i, [new byte[room]])),
            ]
        );
        var reply = _cluster.Reply(results: Limits.MaxResultsBytes, sender: R1);

        Assert.Equal(Options.MaxBatchBytes, batch.Requests.Sum(static request => request.Envelope.Length));
        Assert.Equal(
            batch.Digest,
            Open(Options, _cluster.Signer(R1).Sign(new PrePrepare(new(1), new(5), batch, R1))).PrePrepare.Digest
        );
        Assert.Equal(
            batch.Digest,
            Open(Options, _cluster.Signer(R1).Sign(new FetchedBatch(new(5), batch, R1))).Batch.Batch.Digest
        );
        Assert.Equal(
            reply.Results.Length,
            Open(Options, _cluster.Signer(R1).SignReplies([reply, reply])[0]).Reply.Results.Length
        );
    }

    [Fact]
    public void The_default_size_limits_match_the_documentation()
    {
        var limits = new WireLimits(new() { Cluster = new(4) });

        Assert.Equal(403, limits.MaxCertificateBytes);
        Assert.Equal(
            (61_859, 256_056, 266_508, 1_415_857),
            (
                limits.MaxViewChangeBodyBytes,
                limits.MaxNewViewBodyBytes,
                ChunkEncoding.MaxChunksBytes,
                limits.MaxEnvelopeBytes
            )
        );
    }

    public void Dispose() => _cluster.Dispose();

    /// <summary>
    /// Makes the largest VIEW-CHANGE: a certificate, and for each sequence number of the window a prepared entry and
    /// the maximum number of pre-prepared entries.
    /// </summary>
    private ViewChange Largest(ProtocolOptions options, ReplicaId sender)
    {
        var (interval, window) = (options.CheckpointInterval, options.LogWindow);
        var stable = interval * 1000L;
        Digest[] digests = [.. "abcd".Select(static c => Digest.Of([(byte)c])).Order()];
        var places = Enumerable.Range(1, window).Select(i => new SequenceNumber(stable + i)).ToArray();
        return new(
            new(9),
            PeerMessages.Certificate(_cluster, stable),
            [.. places.Select(n => new LogEntry(n, digests[0], new(8)))],
            [.. places.SelectMany(n => digests.Select(digest => new LogEntry(n, digest, new(8))))],
            sender
        );
    }

    private Input Open(ProtocolOptions options, byte[] envelope)
    {
        var verifier = new EnvelopeVerifier(_cluster.Membership, options, new SignatureVerifier(new()));
        Assert.Equal(RejectReason.None, verifier.TryVerify(envelope, out var input));
        Assert.InRange(envelope.Length, 1, verifier.Limits.MaxEnvelopeBytes);
        return input;
    }
}
