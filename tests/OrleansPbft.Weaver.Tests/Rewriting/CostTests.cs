using System.Globalization;
using System.Numerics;
using System.Text;

namespace OrleansPbft.Weaver.Tests;

/// <summary>
/// A call into .NET whose cost depends on an argument is charged before it runs. Each test case is just beyond a limit,
/// so it is harmless even if the limit fails.
/// </summary>
public sealed class CostTests
{
    private const int TooMany = 17_000_000;

    private static readonly string Text = new('x', 1_000_000);
    private static readonly List<int> Numbers = [.. Enumerable.Range(0, 1_000_000)];

    private static readonly Dictionary<string, Func<object>> Cases = new()
    {
        ["random string"] = static () => new Random(1).GetHexString(TooMany),
        ["capacity"] = static () => new List<short>(TooMany),
        ["two dimensions"] = static () => new int[5000, 5000],
        ["an empty dimension"] = static () => new byte[int.MaxValue, int.MaxValue, 0],
        ["precision"] = static () => 1.ToString($"D{TooMany}"),
        ["interpolated precision"] = static () => $"{1:D17000000}",
        ["interpolated width"] = static () => Repeat(600, static () => $"{1, -30_000}"),
        ["composite precision"] = static () => string.Format(null, "{0}{1:D17000000}", 1, 2),
        ["repeated hole"] = static () => string.Format(string.Concat(Enumerable.Repeat("{0}", 17)), Text),
        ["joined query"] = static () => string.Join(',', Enumerable.Repeat(Text, 17)),
        ["builder"] = static () => new StringBuilder().Append('x', TooMany),
        ["tuple"] = static () => Repeat(9, static () => (Text, Text).ToString()),
        ["pair"] = static () => Repeat(21, static () => $"{KeyValuePair.Create(1, Text)}"),
        ["memory"] = static () => Repeat(21, static () => new StringBuilder().Append(Text.AsMemory())),
        ["formattable"] = static () => RepeatInvariant($"{Text}"),
        ["power"] = static () => BigInteger.Pow(3, 400_000),
        ["digits"] = static () => (BigInteger.One << 320_000).ToString(),
        ["sum"] = static () => Repeat(6, static () => Numbers.Sum(static _ => 0L) + Numbers.Max()),
        ["sort"] = static () => Repeat(2, static () => Numbers.Order().First() + Sorted()),
        ["long key"] = static () => Repeat(21, static () => new HashSet<string>().Add(Text)),
        ["through an interface"] = static () => Repeat(21, static () => ((ICollection<int>)Numbers).Contains(-1)),
        ["method group"] = static () => Enumerable.Repeat(TooMany, 1).Select("".PadLeft).ToList(),
        ["generic method group"] = static () => Finder<int>.FindAll(Numbers, new int[21]),
    };

    public static TheoryData<string> Names => [.. Cases.Keys];

    [Theory]
    [Trait("Category", "Long")]
    [MemberData(nameof(Names))]
    public void Expensive_code_is_stopped_at_a_limit(string name) =>
        Assert.EndsWith(
            "so it was stopped.",
            Assert.Throws<OperationRejectedException>(() => Metered.Run(Cases[name])).Message
        );

    [Fact]
    public void A_big_integer_is_parsed_only_without_an_exponent()
    {
        Metered.Run(static () => BigInteger.Parse("0ff", NumberStyles.HexNumber, null));

        var refusal = Assert.Throws<OperationRejectedException>(() =>
            Metered.Run(static () => BigInteger.Parse("1e3", NumberStyles.Any, null))
        );

        Assert.Contains("AllowExponent", refusal.Message);
    }

    [Fact]
    public void Queries_that_do_not_enumerate_a_collection_are_cheap()
    {
        var table = Numbers.Take(10_000).ToDictionary(static number => number);
        IEnumerable<int> keys = table.Keys;

        var count = Metered.Count(() =>
            _ = (Numbers.Count(), Numbers.Last(), Numbers.Skip(999_990).Sum(), keys.Contains(5))
        );

        Assert.InRange(count.Steps, 1, 50);
    }

    [Fact]
    public void Outside_of_a_call_there_is_no_limit() =>
        Assert.Equal(TooMany, ((List<short>)Cases["capacity"]()).Capacity);

    private static int Sorted()
    {
        Numbers.Sort();
        return 0;
    }

    private static int RepeatInvariant(FormattableString text) => Repeat(21, () => FormattableString.Invariant(text));

    private static int Repeat(int times, Func<object> work)
    {
        for (var i = 0; i < times; i++)
            work();
        return times;
    }

    private static class Finder<T>
    {
        public static bool FindAll(ICollection<T> all, T[] wanted) => wanted.All(all.Contains);
    }
}
