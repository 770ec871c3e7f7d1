using OrleansPbft.Core;

namespace OrleansPbft.Tests;

/// <summary>Turns drafts into batches as a primary does, but without messages and signatures.</summary>
internal static class Drafts
{
    public static EndorsedTrial Try(ReplicatedState state, Batch draft, ReplicaId replica, ICallMonitor? monitor = null)
    {
        var trial = state.Trials.TryCreate(draft)!;
        trial.Run(monitor);
        return trial.Endorse(replica);
    }

    /// <param name="trials">Those of three of the four replicas, or of one replica that stands for all.</param>
    public static Batch Decide(params EndorsedTrial[] trials)
    {
        var draft = trials[0].Draft;
        Endorsement[] endorsements =
        [
            .. Enumerable.Range(0, 3).Select(i => trials[i % trials.Length].Endorsement with { Sender = new(i) }),
        ];
        var verdict = Verdict.Decide(
            new(4),
            endorsements,
            draft.Requests.Sum(static request => request.Operations.Length)
        )!;
        var winner = trials[verdict.Proof[0].Sender.Index % trials.Length];
        return BatchEncoding.Encode(
            draft,
            new(
                winner.Endorsement.Base,
                winner.Outcomes[..verdict.Accepted],
                verdict.FailsNext,
                [.. verdict.Proof.Select(Encode)]
            )
        );
    }

    private static ReadOnlyMemory<byte> Encode(Endorsement endorsement)
    {
        var envelope = new byte[EnvelopeEncoding.SignedBytes(endorsement.Kind) + endorsement.BodyBytes];
        var writer = new WireWriter(envelope);
        EnvelopeEncoding.WriteHeader(ref writer, endorsement.Kind, default, endorsement.Sender, endorsement.BodyBytes);
        endorsement.WriteBody(ref writer);
        writer.WriteByte((byte)TagType.Signature);
        return envelope;
    }
}
