using System.Text;

namespace OrleansPbft.ReplicatedGrains.Tests.Indexes;

public sealed class KeyLayoutTests
{
    private static readonly string[] Signs = ["", "\0", "\u0001", "a", "\uD7FF", "\uFFFF", "😀", "\U0010FFFF"];
    private static readonly string[] Texts = [.. Signs.SelectMany(static _ => Signs, string.Concat).Distinct()];

    public readonly record struct Name(string Text);

    [Fact]
    public void A_range_selects_exactly_the_matching_keys_at_any_depth()
    {
        Check(static text => text);
        Check(static text => (text, 1));
        Check(static text => ("\0", text), "\0");
        Check(static text => ((1, new Name("\0")), (new Name(text), 2)), 1, new Name("\0"));
        Check(static text => (1, 2, 3, 4, 5, 6, 7, text), 1, 2, 3, 4, 5, 6, 7);
    }

    [Fact]
    public void Each_supported_type_survives_its_conversion_to_text()
    {
        var key = (
            true,
            ulong.MaxValue,
            -1m / 3,
            Guid.AllBitsSet,
            DateTime.UnixEpoch,
            DateTimeOffset.MaxValue,
            DateOnly.MinValue,
            TimeOnly.MaxValue,
            TimeSpan.MinValue,
            new ClientId(7),
            DayOfWeek.Friday,
            (DayOfWeek)99,
            new NodaTime.LocalDate(2030, 1, 2)
        );

        Assert.Equal(OrderedKey.Encode(key), Resolve(key.GetType(), ValueRange.Of(key)).From);
    }

    [Fact]
    public void An_unknown_name_of_an_enum_is_refused_with_the_known_names() =>
        Assert.Equal(
            "Part 1 of the range is 'Solar', but DateTimeKind has only: Unspecified, Utc, Local.",
            Assert
                .Throws<OperationRejectedException>(static () => Resolve(typeof(DateTimeKind), ValueRange.Of("Solar")))
                .Message
        );

    private static ValueRange RangeOf(object[] parts) => new(new([.. parts.SelectMany(KeyLayout.Format)]));

    private static void Check<TKey>(Func<string, TKey> keyOf, params object[] leading)
    {
        var head = RangeOf(leading);
        foreach (var bound in Texts)
        {
            Expect(RangeOf([.. leading, bound]), text => text == bound);
            Expect(head.StartingWith(bound), text => text.StartsWith(bound, StringComparison.Ordinal));
            Expect(head.From(bound), text => !IsBefore(text, bound));
            Expect(head.Before(bound), text => IsBefore(text, bound));
        }

        void Expect(ValueRange range, Func<string, bool> matches)
        {
            var (from, to, _) = Resolve(typeof(TKey), range);
            var selected = Texts.Where(text =>
                OrderedKey.Encode(keyOf(text)) is var key && !IsBefore(key, from) && (to is null || IsBefore(key, to))
            );
            Assert.Equal(Texts.Where(matches), selected, StringComparer.Ordinal);
        }
    }

    private static KeyBounds Resolve(Type key, ValueRange range) =>
        KeyLayout.OfCollection(key, Codecs.For(typeof(Name).Assembly)).Resolve(range.Query, new(References: null));

    private static bool IsBefore(string left, string right) =>
        Encoding.UTF8.GetBytes(left).AsSpan().SequenceCompareTo(Encoding.UTF8.GetBytes(right)) < 0;
}
