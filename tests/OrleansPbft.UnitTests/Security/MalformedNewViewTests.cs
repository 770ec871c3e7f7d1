using OrleansPbft.Core;
using OrleansPbft.Tests;
using static OrleansPbft.Security.Tests.TestKeys;

namespace OrleansPbft.Security.Tests;

/// <summary>
/// A NEW-VIEW is proved by its VIEW-CHANGEs, each of which must be valid by itself. There are four replicas, the
/// checkpoint interval is 128, and the log window is 256.
/// </summary>
public sealed class MalformedNewViewTests : IDisposable
{
    private const long TooHigh = WireLimits.MaxNumber + 1;

    private readonly TestKeys _cluster = new();
    private readonly TestKeys _other = new(firstSecret: 11);

    [Theory]
    [InlineData(2, 128, RejectReason.None)]
    [InlineData(2, 0, RejectReason.None)]
    [InlineData(0, 128, RejectReason.Malformed)]
    [InlineData(-1, 128, RejectReason.Malformed)]
    [InlineData(TooHigh, 128, RejectReason.Malformed)]
    [InlineData(2, -128, RejectReason.Malformed)]
    [InlineData(2, 127, RejectReason.Malformed)]
    [InlineData(2, 192, RejectReason.Malformed)]
    [InlineData(2, TooHigh, RejectReason.Malformed)]
    [InlineData(2, long.MinValue, RejectReason.Malformed)]
    internal void A_new_view_with_an_impossible_view_or_starting_checkpoint_is_refused(
        long view,
        long sequence,
        RejectReason expected
    ) => Expect(expected, Body(view, sequence, sequence == 0 ? Digest.Zero : PeerMessages.StateDigest, reproposals: 0));

    [Fact]
    public void A_starting_checkpoint_at_sequence_0_must_not_have_a_digest() =>
        Expect(RejectReason.Malformed, Body(2, 0, PeerMessages.StateDigest, reproposals: 0));

    [Fact]
    public void A_new_view_with_more_reproposals_than_a_window_is_refused()
    {
        Expect(RejectReason.None, Body(2, 128, PeerMessages.StateDigest, reproposals: 256));
        Expect(RejectReason.TooLarge, Body(2, 128, PeerMessages.StateDigest, reproposals: 257));
    }

    [Fact]
    public void A_new_view_with_more_view_changes_than_replicas_is_refused()
    {
        Expect(RejectReason.None, Of(Signed(0), Signed(1), Signed(2), Signed(3)));
        Expect(RejectReason.TooLarge, Of(Signed(0), Signed(1), Signed(2), Signed(3), Signed(3)));
    }

    [Fact]
    public void A_new_view_with_too_few_view_changes_is_still_well_formed()
    {
        Expect(RejectReason.None, Of());
        Expect(RejectReason.None, Of(Signed(2)));
    }

    [Fact]
    public void View_changes_must_be_in_the_order_of_their_senders_without_duplicates()
    {
        ExpectBad(Signed(0), Signed(0), Signed(1));
        ExpectBad(Signed(0), Signed(1), Signed(1));
        ExpectBad(Signed(0), Signed(1), Signed(0));
        ExpectBad(Signed(1), Signed(0), Signed(2));
        ExpectBad(Signed(0), Signed(2), Signed(1));
    }

    [Fact]
    public void Each_view_change_is_for_the_new_view()
    {
        ExpectBad(Signed(0), Signed(1), Signed(2, view: 3));
        ExpectBad(Signed(0, view: 3), Signed(1), Signed(2));
        ExpectBad(Signed(0), Signed(1, view: 4), Signed(2));
    }

    [Fact]
    public void Each_view_change_is_signed_by_its_sender()
    {
        var body = BodyOf(2);

        ExpectBad(
            Signed(0),
            Signed(1),
            Forge.ByReplica(_cluster, MessageKind.ViewChange, body, new(2), _cluster.Keys[1])
        );
        ExpectBad(
            Forge.ByReplica(_cluster, MessageKind.ViewChange, body, new(0), _other.Keys[0]),
            Signed(1),
            Signed(2)
        );
        ExpectBad(Signed(0), Signed(1), Forge.WithTag(Signed(2), (byte)TagType.None));
        ExpectBad(Signed(0), Signed(1), Forge.WithTag(Signed(2), 3));
        ExpectBad(
            Signed(0),
            Signed(1),
            Forge.WithTag(Signed(2), [(byte)TagType.BatchSignature, 0, 0, 2, 0, .. new byte[96]])
        );
        ExpectBad(
            Signed(0),
            Signed(1),
            Forge.ByReplica(_cluster, MessageKind.ViewChange, body, new(4), _cluster.Keys[2])
        );
        ExpectBad(Signed(0), Signed(1), Forge.ByClient(_cluster, body, kind: MessageKind.ViewChange));
    }

    [Fact]
    [Trait("Category", "Long")]
    public void A_new_view_with_an_altered_view_change_is_refused()
    {
        var (first, envelope) = (Signed(0), Signed(2));

        foreach (var i in PropertyCheck.Cases(Enumerable.Range(0, envelope.Length)))
        {
            envelope[i] ^= 0x10;
            ExpectBad(first, envelope);
            envelope[i] ^= 0x10;
        }
    }

    [Fact]
    public void Each_view_change_is_of_this_cluster()
    {
        ExpectBad(Signed(0), Signed(1), _other.Signer(new(2)).Sign(PeerMessages.ViewChange(_other, new(2))));
        ExpectBad(
            Signed(0),
            Signed(1),
            Forge.ByReplica(_cluster, MessageKind.ViewChange, BodyOf(2), new(2), id: _other.Membership.Id)
        );
    }

    [Fact]
    public void A_new_view_that_contains_another_kind_of_message_is_refused()
    {
        var two = new ReplicaId(2);

        ExpectBad(Signed(0), Signed(1), _cluster.Signer(two).Sign(new Suspect(new(2), two)));
        ExpectBad(Signed(0), Signed(1), _cluster.Signer(two).Sign(PeerMessages.NewView(_cluster, two)));
        // Signed as a NEW-VIEW, but readable as a VIEW-CHANGE.
        ExpectBad(Signed(0), Signed(1), Forge.ByReplica(_cluster, MessageKind.NewView, BodyOf(2), two));
        ExpectBad(Signed(0), Signed(1), Forge.ByReplica(_cluster, MessageKind.Chunks, BodyOf(2), two));
        ExpectBad(Signed(0), Signed(1), _cluster.Request().Envelope.ToArray());
        ExpectBad(Signed(0), Signed(1), []);
    }

    [Fact]
    public void Each_view_change_is_well_formed()
    {
        ExpectBad(Signed(0), Signed(1), Signed(2)[..^1]);
        ExpectBad(Signed(0), Signed(1), [.. Signed(2), 0]);
        ExpectBad(Signed(0), Signed(1), Forge.ByReplica(_cluster, MessageKind.ViewChange, BodyOf(2)[..^1], new(2)));
        ExpectBad(Signed(0), Signed(1), Forge.ByReplica(_cluster, MessageKind.ViewChange, [.. BodyOf(2), 0], new(2)));
        ExpectBad(
            Signed(0),
            Signed(1),
            Forge.ByReplica(_cluster, MessageKind.ViewChange, new byte[Limits.MaxViewChangeBodyBytes + 1], new(2))
        );
    }

    [Fact]
    public void The_counts_and_lengths_must_fill_the_body_exactly()
    {
        var envelope = Signed(2);
        var body = Body(2, 128, PeerMessages.StateDigest, reproposals: 1, envelope);
        const int Reproposals = 8 + 8 + 32;
        const int Count = Reproposals + 4 + 32;

        Expect(RejectReason.None, body);
        Expect(RejectReason.Malformed, [.. body, 0]);
        foreach (var length in PropertyCheck.Cases(Enumerable.Range(0, body.Length)))
        {
            Expect(length < Count + 4 ? RejectReason.Malformed : RejectReason.BadViewChangeInNewView, body[..length]);
        }

        Expect(RejectReason.TooLarge, With(Reproposals, 0xFFFFFFFF));
        Expect(RejectReason.Malformed, With(Reproposals, 100));
        Expect(RejectReason.TooLarge, With(Count, 0xFFFFFFFF));
        Expect(RejectReason.Malformed, With(Count, 0));
        Expect(RejectReason.BadViewChangeInNewView, With(Count, 2));
        Expect(RejectReason.BadViewChangeInNewView, With(Count + 4, 0xFFFFFFFF));
        Expect(RejectReason.BadViewChangeInNewView, With(Count + 4, (uint)envelope.Length + 1));
        Expect(RejectReason.BadViewChangeInNewView, With(Count + 4, (uint)envelope.Length - 1));

        byte[] With(int at, uint value) => [.. body[..at], .. BitConverter.GetBytes(value), .. body[(at + 4)..]];
    }

    public void Dispose()
    {
        _cluster.Dispose();
        _other.Dispose();
    }

    private byte[] BodyOf(int sender) => Forge.Body(PeerMessages.ViewChange(_cluster, new(sender)).WriteBody);

    private static byte[] Of(params byte[][] envelopes) =>
        Body(2, 128, PeerMessages.StateDigest, reproposals: 2, envelopes);

    private static byte[] Body(long view, long sequence, Digest digest, int reproposals, params byte[][] envelopes) =>
        Forge.Body(
            (ref WireWriter writer) =>
            {
                writer.WriteInt64(view);
                writer.WriteInt64(sequence);
                writer.WriteDigest(digest);
                writer.WriteLength(reproposals);
                for (var i = 0; i < reproposals; i++)
                    writer.WriteDigest(BatchEncoding.Null.Digest);
                writer.WriteLength(envelopes.Length);
                foreach (var envelope in envelopes)
                {
                    writer.WriteLength(envelope.Length);
                    writer.WriteBytes(envelope);
                }
            }
        );

    private byte[] Signed(int sender, long view = 2) =>
        _cluster.Signer(new(sender)).Sign(PeerMessages.ViewChange(_cluster, new(sender), view));

    private void ExpectBad(params byte[][] envelopes) => Expect(RejectReason.BadViewChangeInNewView, Of(envelopes));

    private void Expect(RejectReason expected, byte[] body)
    {
        Assert.Equal(
            expected,
            _cluster.Verifier().TryVerify(Forge.ByReplica(_cluster, MessageKind.NewView, body), out var input)
        );
        Assert.Equal(expected == RejectReason.None, input.Kind == InputKind.NewView);
    }
}
