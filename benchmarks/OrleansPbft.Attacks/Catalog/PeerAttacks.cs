using System.Buffers;
using System.Collections.Immutable;
using OrleansPbft.Core;

namespace OrleansPbft.Attacks;

/// <summary>An attack for each kind of message that a replica can send.</summary>
internal static class PeerAttacks
{
    private const int FullPack = EnvelopeEncoding.MaxPackMessages;

    public static PeerAttack[] All { get; } =
    [
        new("Message/Request/forwarded", "one large request, again and again", static peer =>
            Repeat(
                peer,
                peer.CreateClient()
                    .SignRequest(FaultyClient.NewSession(), 1, [.. Enumerable.Repeat(new byte[240], 1024)])
                    .Envelope
            )
        ),
        new(
            "Message/PrePrepare",
            "512 requests whose signatures are wrong, and so never cached, also as the primary",
            static peer =>
                Repeat(
                    peer,
                    peer.Signer.Sign(new PrePrepare(new(peer.Id.Index), peer.LastExecuted, FullBatch(peer), peer.Id))
                )
        )
        {
            IsAlsoPrimary = true,
        },
        new("Message/Draft", "512 valid requests, again and again", static peer =>
            Repeat(
                peer,
                peer.Signer.Sign(
                    new Draft(
                        peer.View,
                        peer.LastExecuted,
                        BatchEncoding.Encode(default, [.. FullRequests(peer, operations: 50)]),
                        peer.Id
                    )
                )
            )
        ),
        new("Message/Endorsement", "512 wrong digests for the next slot, signed anew", static peer =>
        {
            var digest = RandomDigest();
            ImmutableArray<Digest> chain = [.. Enumerable.Repeat(digest, peer.Cluster.Options.MaxBatchSize)];
            return () => peer.Send(new Endorsement(peer.LastExecuted.Next, digest, digest, chain, peer.Id));
        }),
        new("Message/FetchOutcomes", "the outcomes of the newest trial, 16 times", static peer => () =>
            {
                if (peer.Host.Inspect(static replica => ((IReplicaState)replica).LastTrial?.Endorsement) is { } own)
                    peer.Send(new FetchOutcomes(own.Sequence, own.Draft, peer.Id), copies: 16);
            }),
        new("Message/Outcomes", "the largest outcome, which nobody has asked for", static peer =>
            Repeat(
                peer,
                peer.Signer.Sign(
                    new FetchedOutcomes(peer.LastExecuted, [new byte[peer.Cluster.Options.MaxOutcomeBytes]], peer.Id)
                )
            )
        ),
        new("Message/NullRequest", "asks for a whole window of empty batches", static peer =>
            () => peer.Send(new NullRequest(peer.LastExecuted.Plus(peer.Cluster.Options.LogWindow), peer.Id), FullPack)
        ),
        new("Message/Prepare", "contradicting votes for the whole window", static peer =>
            () => SendVotes(peer, VotePhase.Prepare)
        ),
        new("Message/Commit", "contradicting votes for the whole window", static peer =>
            () => SendVotes(peer, VotePhase.Commit)
        ),
        new("Message/Checkpoint", "contradicting digests", static peer =>
            () => peer.Send(new Checkpoint(peer.Stable.Plus(peer.Cluster.Options.LogWindow), RandomDigest(), peer.Id))
        ),
        new("Message/StableCheckpoint", "a certificate, signed anew", static peer =>
            SignAgain(peer, new StableCheckpoint(peer.Host.Inspect(static replica => replica.Stable), peer.Id))
        ),
        new("Message/Status", "claims to lack the whole log", static peer =>
            () => peer.Send(new Status(peer.View, IsActive: true, default, default, peer.Id), FullPack)
        ),
        new("Message/Health", "full packs", static peer =>
            () => peer.Send(new HealthMessage(peer.View, peer.LastExecuted, peer.Id), FullPack)
        ),
        new("Message/Position", "full packs with new runs, and forged positions", static peer => () =>
            {
                var forged = new SignedPosition(new(1, Random.Shared.NextInt64(), 1), new byte[64]);
                peer.Send(new PositionMessage(forged, forged, peer.Id), FullPack / 4);
            }),
        new("Message/Suspect", "suspects every view", static peer =>
            () =>
                peer.Send(
                    new Suspect(peer.View, peer.Id) { At = new(DateTimeOffset.UtcNow.ToUnixTimeMilliseconds() * 1000) }
                )
        ),
        new("Message/ViewChange", "a full log, signed anew", static peer => SignAgain(peer, FullViewChange(peer))),
        new("Message/NewView", "a full log, signed anew", static peer => SignAgain(peer, FullNewView(peer))),
        new("Message/FetchBatch", "the newest batch, 16 times", static peer =>
            () => peer.Send(new FetchBatch(peer.LastExecuted, FetchBatch.AnyProposal, peer.Id), copies: 16)
        ),
        new("Message/Batch", "a full batch that nobody has asked for", static peer =>
            Repeat(peer, peer.Signer.Sign(new FetchedBatch(peer.LastExecuted, FullBatch(peer), peer.Id)))
        ),
        new("Message/FetchChunks", "random ranges of the state", static peer => () => peer.Send(FetchRanges(peer))),
        new("Message/Chunks", "256 KiB that nobody has asked for", static peer =>
            Repeat(
                peer,
                peer.Signer.Sign(new Chunks(peer.Stable, [new(ChunkId.Index, new byte[Chunks.MaxBytes])], peer.Id))
            )
        ),
        new("Message/Pack", "1,024 fetches of ranges", static peer => () =>
            {
                for (var i = 0; i < FullPack; i++)
                    peer.Send(FetchRanges(peer));
            }) { Evidence = nameof(MessageKind.FetchChunks) },
        new("Message/Reply", "the largest reply, sent to replicas", static peer =>
            Repeat(
                peer,
                peer.Signer.SignReplies([
                    new(
                        peer.View,
                        new(new(1), FaultyClient.NewSession(), 1),
                        peer.LastExecuted,
                        ReplyStatus.Executed,
                        LargestResults(peer),
                        peer.Id
                    ),
                ])[0]
            )
        ),
        new("Message/ReadReply", "the largest reply, sent to replicas", static peer =>
            Repeat(
                peer,
                peer.Signer.SignReplies(
                    [],
                    [
                        new(
                            peer.View,
                            new(1),
                            1,
                            peer.Stable,
                            peer.Stable,
                            ReadStatus.Answered,
                            LargestResults(peer),
                            peer.Id
                        ),
                    ]
                )[0]
            )
        ),
        new("Message/Commit/forged", "wrong signatures", static peer =>
            Repeat(
                peer,
                PortAttacks.BreakSignature(
                    peer.Signer.Sign(new Vote(VotePhase.Commit, peer.View, peer.LastExecuted, RandomDigest(), peer.Id))
                )
            )
        )
        {
            Evidence = "pbft.envelopes.rejected",
        },
    ];

    private static Action Repeat(FaultyPeer peer, ReadOnlyMemory<byte> envelope) => () => peer.Send(envelope);

    /// <summary>Each signature is different, so the receiver's cache does not help.</summary>
    private static Action SignAgain(FaultyPeer peer, IPeerMessage message) =>
        () => peer.Send(peer.Signer.Sign(message));

    private static Digest RandomDigest() => Digest.Of(Guid.NewGuid().ToByteArray());

    private static void SendVotes(FaultyPeer peer, VotePhase phase)
    {
        var vote = new Vote(phase, peer.View, peer.LastExecuted.Next, RandomDigest(), peer.Id);
        for (var i = 0; i < FullPack; i++)
            peer.Outgoing.Send(
                peer.Targets,
                vote with
                {
                    Sequence = vote.Sequence.Plus(i % peer.Cluster.Options.LogWindow),
                }
            );
    }

    /// <summary>The donor reads two whole ranges. The offset keeps the first out of the answer, which leaves room for the second.</summary>
    private static FetchChunks FetchRanges(FaultyPeer peer)
    {
        var first = Random.Shared.Next(16);
        return new(peer.Stable, [ChunkId.Range(first), ChunkId.Range(first + 1)], peer.Id) { Offset = int.MaxValue };
    }

    private static IEnumerable<Request> FullRequests(FaultyPeer peer, int operations)
    {
        var client = peer.CreateClient();
        return Enumerable
            .Range(1, peer.Cluster.Options.MaxBatchSize)
            .Select(number =>
                client.SignRequest(FaultyClient.NewSession(), number, [.. Enumerable.Repeat(new byte[1], operations)])
            );
    }

    private static Batch FullBatch(FaultyPeer peer)
    {
        var requests = FullRequests(peer, operations: 350)
            .Select(static request => new Request(
                request.Id,
                request.Operations,
                PortAttacks.BreakSignature(request.Envelope)
            ));
        return BatchEncoding.Encode(default, [.. requests]);
    }

    /// <summary>It is for the peer's last own view. A later view would make it a silent replica for all further attacks.</summary>
    private static ViewChange FullViewChange(FaultyPeer peer)
    {
        var stable = peer.Host.Inspect(static replica => replica.Stable);
        var digests = Enumerable
            .Range(0, ViewChange.MaxPrePrepared)
            .Select(static _ => RandomDigest())
            .Order()
            .ToArray();
        var view = new View(peer.View.Number - ((peer.View.Number + 1) % AttackedFederation.Replicas));
        return new(view, stable, Entries(digests[..1]), Entries(digests), peer.Id);

        ImmutableArray<LogEntry> Entries(Digest[] ofEachSlot) =>
            [
                .. Enumerable
                    .Range(1, peer.Cluster.Options.LogWindow)
                    .SelectMany(
                        _ => ofEachSlot,
                        (slot, digest) => new LogEntry(stable.Sequence.Plus(slot), digest, View.Initial)
                    ),
            ];
    }

    private static NewView FullNewView(FaultyPeer peer)
    {
        var own = FullViewChange(peer);
        return new(
            own.View,
            [own],
            new(own.Certificate.Id, [.. own.Prepared.Select(static entry => entry.Digest)]),
            peer.Id
        );
    }

    private static byte[] LargestResults(FaultyPeer peer)
    {
        var results = new OperationResultsBuilder(peer.Cluster.Options);
        results.Start(1);
        results.StartResult();
        results.Write(new byte[results.Remaining]);
        results.EndResult(ExecutionStatus.Done);
        return results.ToArray();
    }
}
