using System.Collections.Immutable;
using OrleansPbft.Core;
using OrleansPbft.Tests;
using static OrleansPbft.Security.Tests.TestKeys;

namespace OrleansPbft.Security.Tests;

/// <summary>
/// A faulty replica can sign any VIEW-CHANGE, so those that no correct replica could send are rejected. The checkpoint
/// interval is 128, and the log window is 256.
/// </summary>
public sealed class MalformedViewChangeTests : IDisposable
{
    private const long TooHigh = WireLimits.MaxNumber + 1;

    private static readonly ImmutableArray<Digest> Digests =
    [
        .. "abcdef".Select(static c => Digest.Of([(byte)c])).Order(),
    ];

    private readonly TestKeys _cluster = new();

    [Theory]
    [InlineData(1, 0, RejectReason.None)]
    [InlineData(WireLimits.MaxNumber, 128, RejectReason.None)]
    [InlineData(1, WireLimits.MaxNumber - 127, RejectReason.None)]
    [InlineData(0, 0, RejectReason.Malformed)] // no replica changes to view 0
    [InlineData(-1, 0, RejectReason.Malformed)]
    [InlineData(TooHigh, 0, RejectReason.Malformed)]
    [InlineData(1, -128, RejectReason.BadCertificate)]
    [InlineData(1, 64, RejectReason.BadCertificate)]
    [InlineData(1, 129, RejectReason.BadCertificate)]
    [InlineData(1, TooHigh, RejectReason.BadCertificate)]
    [InlineData(1, long.MinValue, RejectReason.BadCertificate)]
    internal void A_view_change_with_an_impossible_view_or_checkpoint_is_refused(
        long view,
        long stable,
        RejectReason expected
    ) => Expect(expected, Make(view, stable));

    [Fact]
    public void Entries_of_P_and_Q_must_be_in_the_window_and_from_earlier_views()
    {
        foreach (var q in new[] { false, true })
        {
            ExpectEntries(RejectReason.None, q, (129, 0, 0), (384, 0, 1));
            ExpectEntries(RejectReason.Malformed, q, (128, 0, 0));
            ExpectEntries(RejectReason.Malformed, q, (1, 0, 0));
            ExpectEntries(RejectReason.Malformed, q, (0, 0, 0));
            ExpectEntries(RejectReason.Malformed, q, (-1, 0, 0));
            ExpectEntries(RejectReason.Malformed, q, (385, 0, 0));
            ExpectEntries(RejectReason.Malformed, q, (long.MaxValue, 0, 0));
            ExpectEntries(RejectReason.Malformed, q, (long.MinValue, 0, 0));
            ExpectEntries(RejectReason.Malformed, q, (129, 0, 2)); // the new view itself
            ExpectEntries(RejectReason.Malformed, q, (129, 0, 3));
            ExpectEntries(RejectReason.Malformed, q, (129, 0, -1));
            ExpectEntries(RejectReason.Malformed, q, (129, 0, long.MaxValue));
            ExpectEntries(RejectReason.Malformed, q, (130, 0, 0), (129, 0, 0));
            ExpectEntries(RejectReason.Malformed, q, (129, 0, 0), (131, 0, 0), (130, 0, 0));
            ExpectEntries(RejectReason.Malformed, q, (129, 0, 0), (129, 0, 0));
            ExpectEntries(RejectReason.Malformed, q, (129, 0, 0), (129, 0, 1));
            ExpectEntries(RejectReason.Malformed, q, (129, 1, 0), (129, 0, 0));
            ImmutableArray<(long, Digest, long)> beyond = [(TooHigh, Digests[0], 0)];
            Expect(RejectReason.Malformed, Make(2, TooHigh - 128, q ? [] : beyond, q ? beyond : []));
        }
    }

    [Fact]
    public void P_has_one_digest_for_each_sequence_number_and_Q_at_most_four()
    {
        ExpectEntries(RejectReason.Malformed, inQ: false, (129, 0, 0), (129, 1, 1));
        ExpectEntries(RejectReason.None, inQ: true, (129, 0, 0), (129, 1, 1), (129, 2, 0), (129, 3, 1));
        ExpectEntries(
            RejectReason.None,
            inQ: true,
            (129, 0, 0),
            (129, 1, 1),
            (129, 2, 0),
            (129, 3, 1),
            (130, 0, 0),
            (130, 1, 0),
            (130, 2, 0),
            (130, 3, 0)
        );
        ExpectEntries(
            RejectReason.Malformed,
            inQ: true,
            (129, 0, 0),
            (129, 1, 1),
            (129, 2, 0),
            (129, 3, 1),
            (129, 4, 0)
        );
        ExpectEntries(
            RejectReason.Malformed,
            inQ: true,
            (128 + 255, 0, 0),
            (384, 0, 0),
            (384, 1, 1),
            (384, 2, 0),
            (384, 3, 1),
            (384, 4, 0)
        );
    }

    [Fact]
    [Trait("Category", "Long")]
    public void The_counts_must_fill_the_body_exactly()
    {
        var body = Make(2, 128, [(129, Digests[0], 0)], [(129, Digests[0], 0)]);
        var entries = sizeof(long) + Limits.MaxCertificateBytes;
        int[] counts = [entries, entries + 4 + 48];

        Expect(RejectReason.None, body);
        Expect(RejectReason.Malformed, [.. body, 0]);
        foreach (var length in PropertyCheck.Cases(Enumerable.Range(0, body.Length)))
        {
            Expect(
                length >= sizeof(long) && length < entries ? RejectReason.BadCertificate : RejectReason.Malformed,
                body[..length]
            );
        }

        foreach (var at in counts)
        {
            foreach (
                var count in new byte[][] { [0, 0, 0, 0], [2, 0, 0, 0], [0xFF, 0xFF, 0xFF, 0xFF], [0, 0, 0, 0x80] }
            )
            {
                Expect(RejectReason.Malformed, [.. body[..at], .. count, .. body[(at + 4)..]]);
            }
        }
    }

    public void Dispose() => _cluster.Dispose();

    private byte[] Make(
        long view,
        long stable,
        ImmutableArray<(long Sequence, Digest Digest, long View)> p = default,
        ImmutableArray<(long Sequence, Digest Digest, long View)> q = default
    )
    {
        var viewChange = new ViewChange(
            new(view),
            PeerMessages.Certificate(_cluster, stable),
            Entries(p),
            Entries(q),
            R0
        );
        return Forge.Body(viewChange.WriteBody);
    }

    private static ImmutableArray<LogEntry> Entries(
        ImmutableArray<(long Sequence, Digest Digest, long View)> entries
    ) => entries.IsDefault ? [] : [.. entries.Select(static e => new LogEntry(new(e.Sequence), e.Digest, new(e.View)))];

    /// <summary>
    /// Checks a VIEW-CHANGE for view 2 with these entries and the stable checkpoint 128. The digests are numbered in
    /// ascending order.
    /// </summary>
    private void ExpectEntries(RejectReason expected, bool inQ, params (long Sequence, int Digest, long View)[] entries)
    {
        ImmutableArray<(long, Digest, long)> list =
        [
            .. entries.Select(static e => (e.Sequence, Digests[e.Digest], e.View)),
        ];
        Expect(expected, Make(2, 128, inQ ? [] : list, inQ ? list : []));
    }

    private void Expect(RejectReason expected, byte[] body) =>
        Assert.Equal(
            expected,
            _cluster.Verifier().TryVerify(Forge.ByReplica(_cluster, MessageKind.ViewChange, body), out _)
        );
}
