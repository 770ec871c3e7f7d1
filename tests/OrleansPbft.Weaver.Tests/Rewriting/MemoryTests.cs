using System.Collections;
using System.Collections.Immutable;
using System.Numerics;
using System.Runtime.CompilerServices;
using System.Text;
using OrleansPbft.GrainStore;
using OrleansPbft.ReplicatedGrains;

namespace OrleansPbft.Weaver.Tests;

/// <summary>Whatever way code takes memory, it is charged about what .NET really allocates, or more.</summary>
public sealed class MemoryTests
{
    private const int Many = 1000;

    private static readonly List<Row> Rows = [.. Enumerable.Range(0, Many).Select(static i => new Row(i))];
    private static readonly Row[] RowArray = [.. Rows];
    private static readonly ImmutableArray<Row> Frozen = [.. Rows];
    private static readonly ImmutableList<int> Tree = [.. Enumerable.Range(0, Many)];
    private static readonly BigInteger Huge = BigInteger.One << 100_000;
    private static readonly string Text = string.Concat(Enumerable.Repeat("a,", Many));

#pragma warning disable IDE0028, IDE0305, IDE0306, CA1859 // the tests need exactly these calls
    private static readonly Dictionary<string, Func<object>> Cases = new()
    {
        ["array"] = static () => new Row[Many],
        ["inline array"] = static () => new Page[10],
        ["two dimensions"] = static () => new Row[100, 10],
        ["object"] = static () => new Holder(),
        ["new T()"] = static () => Create<Holder>(),
        ["with"] = static () => new Holder() with { },
        ["box"] = static () => default(Page),
        ["closure"] = static () => Capture(default),
        ["task"] = static () => ReturnAsync(),
        ["tuple"] = static () => Tuple.Create(default(Page)),
        ["random"] = static () => new Random(1),
        ["number"] = static () => long.MaxValue.ToString(),
        ["digits of a double"] = static () => $"{1e300:F}",
        ["builder"] = static () => Fill(new StringBuilder(), static (text, _) => text.Append(long.MaxValue)),
        ["own ToString"] = static () => new StringBuilder().Append(new Named()),
        ["Split"] = static () => Text.Split(','),
        ["bytes"] = static () => Encoding.UTF8.GetBytes(Text),
        ["BigInteger"] = static () => Huge + 1,
        ["capacity"] = static () => new List<Row>(Many) { default },
        ["List"] = static () => Fill(new List<Row>(), static (all, i) => all.Add(new(i))),
        ["ICollection"] = static () => Fill<ICollection<Row>>(new List<Row>(), static (all, i) => all.Add(new(i))),
        ["Queue"] = static () => Fill(new Queue<Row>(), static (all, i) => all.Enqueue(new(i))),
        ["LinkedList"] = static () => Fill(new LinkedList<int>(), static (all, i) => all.AddLast(i)),
        ["HashSet"] = static () => Fill(new HashSet<int>(), static (all, i) => all.Add(i)),
        ["Dictionary"] = static () => Fill(new Dictionary<int, Row>(), static (all, i) => all[i] = default),
        ["SortedDictionary"] = static () => Fill(new SortedDictionary<int, Row>(), static (all, i) => all[i] = default),
        ["ImmutableArray"] = static () => Frozen.Add(default),
        ["ImmutableList"] = static () => Tree.SetItem(Many - 1, 0),
        ["collection expression"] = static () => (List<Row>)[.. Rows, .. RowArray],
        ["Clone"] = static () => RowArray.Clone(),
        ["slice"] = static () => RowArray[1..],
        ["span"] = static () => RowArray.AsSpan().ToArray(),
        ["ToList, then Add"] = static () => Fill(RowArray.ToList(), static (all, _) => all.Add(default), times: 1),
        ["query"] = static () => Rows.Where(static _ => true).ToArray(),
        ["ToDictionary"] = static () => Rows.ToDictionary(static row => row.Id),
        ["OrderBy"] = static () => Rows.OrderBy(static row => row.Id).ElementAt(1),
        ["ThenBy"] = static () => Tree.Order().ThenBy(static _ => default(Page), new Unordered()).ElementAt(1),
        ["GroupBy"] = static () => Tree.GroupBy(static number => number).First(),
        ["Reverse"] = static () => Rows.AsEnumerable().Reverse().First(),
        ["Chunk"] = static () => Rows.Chunk(Many).First(),
        ["Cast"] = static () => ((IEnumerable)Rows).Cast<object>().ToList(),
    };
#pragma warning restore IDE0028, IDE0305, IDE0306, CA1859

    public static TheoryData<string> Names => [.. Cases.Keys];

    /// <summary>The measured allocation includes the arrays that a growing collection has discarded.</summary>
    [Theory]
    [MemberData(nameof(Names))]
    public void Memory_is_charged(string name)
    {
        var (work, count) = (Cases[name], new CallBudget());
        var first = Metered.Run(work).Count.Bytes;

        GrainMeter.Use(count);
        var before = GC.GetAllocatedBytesForCurrentThread();
        work();
        var real = GC.GetAllocatedBytesForCurrentThread() - before;
        GrainMeter.Use(null);

        Assert.Equal(first, count.Bytes);
        Assert.InRange(count.Bytes, real / 2, real * 10);
    }

    [Fact]
    public void Sizes_come_from_declarations_alone() =>
        Assert.Equal(
            [1, 8, 16, 104, 112, 112, 1040, 1056],
            [
                MemorySize.OfValue(typeof(byte)),
                MemorySize.OfValue(typeof(string)),
                MemorySize.OfValue(typeof(Guid)),
                MemorySize.OfValue(typeof(Row)),
                MemorySize.OfValue(typeof(Row?)),
                MemorySize.OfValue(typeof((int, Row))),
                MemorySize.OfValue(typeof(Page)),
                MemorySize.OfObject(typeof(Holder)),
            ]
        );

    /// <summary>
    /// A query's size is unknown until it is enumerated, and a check after copying could come when memory is already
    /// exhausted.
    /// </summary>
    [Fact]
    public void A_query_is_stopped_while_it_is_copied()
    {
        var query = Enumerable.Range(0, 1_000_000).Select(static _ => default(Page));

        var refusal = Assert.Throws<OperationRejectedException>(() => Metered.Run(() => query.ToList()));

        Assert.Contains("bytes of memory", refusal.Message, StringComparison.Ordinal);
    }

    private static T Create<T>()
        where T : new() => new();

    private static Func<object> Capture(Page page) => () => page;

    private static async Task<Page> ReturnAsync()
    {
        await Task.CompletedTask;
        return default;
    }

    private static T Fill<T>(T collection, Action<T, int> add, int times = Many)
    {
        for (var i = 0; i < times; i++)
            add(collection, i);
        return collection;
    }

    private readonly record struct Row(
        int Id,
        decimal A = 0,
        decimal B = 0,
        decimal C = 0,
        decimal D = 0,
        decimal E = 0,
        decimal F = 0
    );

    [InlineArray(10)]
    private struct Page
    {
        private Row _first;
    }

    private sealed record Holder
    {
        public Page Page { get; init; }
    }

    private sealed class Named
    {
        public override string ToString() => Text;
    }

    private sealed class Unordered : IComparer<Page>
    {
        public int Compare(Page x, Page y) => 0;
    }
}
