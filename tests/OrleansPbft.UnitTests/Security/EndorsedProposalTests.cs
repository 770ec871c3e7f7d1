using OrleansPbft.Core;
using static OrleansPbft.Security.Tests.TestKeys;

namespace OrleansPbft.Security.Tests;

/// <summary>What the verifier requires of drafts, and of the endorsements in a proposal of two requests.</summary>
public sealed class EndorsedProposalTests : IDisposable
{
    private readonly TestKeys _cluster = new();
    private readonly Batch _draft;

    public EndorsedProposalTests() => _draft = Proposal(_cluster.Request(1, "a"), _cluster.Request(2, "b")).Batch;

    private Batch Proven => PeerMessages.Endorsed(_cluster, _draft, "ab", failsNext: false, "ab ab");

    /// <summary>Each letter is the outcome of a request, and each word is one replica's endorsement.</summary>
    [Theory]
    [InlineData("ab", false, "ab ab", true)]
    [InlineData("a", false, "ab ac", true)]
    [InlineData("a", true, "ab ac a", true)]
    [InlineData("-", true, "- - ab", true)]
    [InlineData("ab", false, "ab", false)]
    [InlineData("ab", false, "ab a", false)]
    [InlineData("ab", false, "ab xb", false)]
    [InlineData("ax", false, "ab ab", false)]
    [InlineData("-", true, "- ab", false)]
    [InlineData("-", true, "- ab ab", false)]
    [InlineData("a", true, "ab a xy", false)]
    public void A_proposal_must_prove_its_outcome(string accepted, bool failsNext, string endorsed, bool isProven) =>
        Assert.Equal(
            isProven ? RejectReason.None : RejectReason.UnprovenOutcome,
            Propose(PeerMessages.Endorsed(_cluster, _draft, accepted, failsNext, endorsed))
        );

    [Fact]
    public void An_endorsement_counts_once_and_only_for_its_signer_slot_draft_state_and_epoch()
    {
        var (first, second) = (Proven.Outcome!.Endorsements[0], PeerMessages.Endorsement(_draft, "ab", sender: 1));
        var signer = _cluster.Signer(R1);
        ReadOnlyMemory<byte>[] invalid =
        [
            first,
            _cluster.Signer(R1, key: 0).Sign(second),
            signer.Sign(second with { Sequence = new(6) }),
            signer.Sign(second with { Draft = PeerMessages.StateDigest }),
            signer.Sign(second with { Base = PeerMessages.StateDigest }),
            new ReplicaSigner(new(42), R1, _cluster.Keys[1]).Sign(second),
            signer.Sign(new OfOtherKind(second)),
            default,
        ];

        Assert.Equal(RejectReason.None, ProposeWith(signer.Sign(second)));
        Assert.All(invalid, envelope => Assert.Equal(RejectReason.UnprovenOutcome, ProposeWith(envelope)));

        RejectReason ProposeWith(ReadOnlyMemory<byte> envelope) =>
            Propose(
                BatchEncoding.Encode(_draft, new(Digest.Zero, PeerMessages.Outcomes("ab"), false, [first, envelope]))
            );
    }

    [Theory]
    [InlineData("abc", false)]
    [InlineData("ab", true)]
    public void A_proposal_cannot_settle_more_calls_than_it_has(string accepted, bool failsNext) =>
        Assert.Equal(
            RejectReason.UnprovenOutcome,
            Propose(PeerMessages.Endorsed(_cluster, _draft, accepted, failsNext, $"{accepted} {accepted} {accepted}"))
        );

    [Fact]
    public void An_outcome_has_one_encoding()
    {
        var bytes = Proven.Encoding[_draft.Encoding.Length..].ToArray();

        Assert.NotNull(BatchOutcome.TryRead(bytes, maxCalls: 4));
        Assert.All(Enumerable.Range(0, bytes.Length), length =>
            Assert.Null(BatchOutcome.TryRead(bytes.AsMemory(0, length), maxCalls: 4))
        );
        Assert.Null(BatchOutcome.TryRead((byte[])[.. bytes, 0], maxCalls: 4));
        bytes[Digest.Bytes] = 2; // the flag for a failure
        Assert.Null(BatchOutcome.TryRead(bytes, maxCalls: 4));
    }

    [Fact]
    public void The_largest_proposal_with_outcomes_is_accepted()
    {
        var count = Options.MaxBatchSize;
        var (calls, callsPerRequest) = (Options.MaxDraftCalls, Options.MaxDraftCalls / count);
        var room = (Options.MaxDraftBytes / count) - (int)MessageEncoding.RequestEnvelopeBytes(callsPerRequest, 0);
        var draft = Proposal([
            .. Enumerable
                .Range(1, count)
                .Select(number =>
                    _cluster.Request(number, [new string('x', room), .. Enumerable.Repeat("", callsPerRequest - 1)])
                ),
        ]).Batch;
        ReadOnlyMemory<byte>[] outcomes =
        [
            new byte[Options.MaxBatchOutcomeBytes],
            .. new ReadOnlyMemory<byte>[calls - 1],
        ];
        var chain = Enumerable.Repeat(BatchOutcome.ChainOf(Digest.Zero, outcomes), calls);
        var proof = Enumerable
            .Range(0, 3)
            .Select(sender =>
                _cluster
                    .Signer(new(sender))
                    .Sign(new Endorsement(new(5), draft.Digest, Digest.Zero, [.. chain], new(sender)))
            );

        var batch = BatchEncoding.Encode(draft, new(Digest.Zero, [.. outcomes], false, [.. proof]));

        Assert.Equal(Limits.MaxBatchEncodingBytes, batch.Encoding.Length);
        Assert.Equal(RejectReason.None, Propose(batch));
    }

    [Fact]
    public void A_draft_has_only_authentic_requests_and_no_outcome()
    {
        var request = _cluster.Request();
        var forged = request.Envelope.ToArray();
        forged[^1] ^= 1;

        Assert.Equal(RejectReason.None, SendDraft(_draft));
        Assert.Equal(RejectReason.Malformed, SendDraft(Proven));
        Assert.Equal(
            RejectReason.BadRequestInBatch,
            SendDraft(Proposal(new Request(request.Id, request.Operations, forged)).Batch)
        );
    }

    [Fact]
    public void A_client_cannot_spoil_a_draft_with_wrong_macs()
    {
        using var macs = new MacCluster();
        var request = macs.Client.Client.SignRequest(OpenSession, 1, [Bytes("call")]);
        var spoiled = request.Envelope.ToArray();
        spoiled.AsSpan()[^(3 * EnvelopeEncoding.MacBytes)..].Fill(1); // only the primary's MAC stays valid
        var draft = new Draft(new(0), new(5), Proposal(new Request(request.Id, request.Operations, spoiled)).Batch, R0);
        var backup = new EnvelopeVerifier(
            macs.Membership,
            MacCluster.Options,
            new(new()),
            sessions: macs.Replicas[1].Sessions
        );

        Assert.Equal(RejectReason.None, backup.TryVerify(macs.Sign(from: 0, to: 1, draft), out _));
    }

    [Fact]
    public void Comparing_an_outcome_with_arbitrary_bytes_is_safe()
    {
        var ours = PeerMessages.RealOutcome;
        byte[][] insertions =
        [
            [],
            [0],
            [0x7F],
            [0xFF, 0xFF, 0xFF, 0xFF, 0x0F],
            [.. Enumerable.Repeat((byte)0xFF, 9), 1],
        ];

        Assert.Single(CallOutcome.Read(ours).Writes);
        for (var at = 0; at < ours.Length; at++)
        {
            foreach (var insertion in insertions)
                Assert.NotEmpty(
                    new OutcomeComparer(new(default, ours, []), static _ => null).Describe(
                        (byte[])[.. ours[..at], .. insertion, .. ours[(at + 1)..]]
                    )
                );
        }
    }

    public void Dispose() => _cluster.Dispose();

    private RejectReason SendDraft(Batch batch) => Verify(new Draft(new(0), new(5), batch, R0));

    private RejectReason Propose(Batch batch) => Verify(new PrePrepare(new(0), new(5), batch, R0));

    private RejectReason Verify(IPeerMessage message) =>
        _cluster.Verifier().TryVerify(_cluster.Signer(R0).Sign(message), out _);

    /// <summary>A message of another kind whose body happens to be that of an endorsement.</summary>
    private sealed class OfOtherKind(Endorsement body) : IPeerMessage
    {
        public MessageKind Kind => MessageKind.Chunks;

        public ReplicaId Sender => body.Sender;

        public int BodyBytes => body.BodyBytes;

        public Input AsInput() => Input.Of(body);

        public void WriteBody(ref WireWriter writer) => body.WriteBody(ref writer);
    }
}
