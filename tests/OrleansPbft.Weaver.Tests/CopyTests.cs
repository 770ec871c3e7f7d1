using System.Collections.Immutable;
using OrleansPbft.Core;
using OrleansPbft.ReplicatedGrains;

namespace OrleansPbft.Weaver.Tests;

/// <summary>
/// Copies that .NET makes count as memory. Otherwise a loop that keeps them would exhaust all replicas.
/// </summary>
public sealed class CopyTests
{
    private const int Many = 1000;

    private static readonly List<int> Numbers = [.. Enumerable.Range(0, Many)];
    private static readonly int[] Array = [.. Numbers];
    private static readonly string[] Empty = [.. Numbers.Select(static _ => "")];
    private static readonly string Text = new('x', Many);
    private static readonly Dictionary<int, int> Table = Numbers.ToDictionary(static one => one);
    private static readonly ImmutableArray<int> Frozen = [.. Numbers];
    private static readonly ImmutableList<int> Shared = [.. Numbers];

#pragma warning disable IDE0028, IDE0305, IDE0306 // each of these calls is meant
    private static readonly Dictionary<string, (int Elements, Action Work)> Cases = new()
    {
        ["ToArray"] = (Many, static () => _ = Numbers.ToArray()),
        ["ToList"] = (Many, static () => _ = Array.ToList()),
        ["ToDictionary"] = (Many, static () => _ = Table.ToDictionary()),
        ["GetRange"] = (Many, static () => Numbers.GetRange(0, Many)),
        ["new List"] = (Many, static () => _ = new List<int>(Numbers)),
        ["new HashSet"] = (Many, static () => _ = new HashSet<int>(Numbers, EqualityComparer<int>.Default)),
        ["new Dictionary"] = (Many, static () => _ = new Dictionary<int, int>(Table)),
        ["Clone"] = (Many, static () => Array.Clone()),
        ["slice"] = (Many - 1, static () => _ = Array[1..]),
        ["span"] = (Many, static () => _ = Array.AsSpan().ToArray()),
        ["generic"] = (Many, static () => Copy(Empty)),
        ["bytes"] = (Many, static () => System.Text.Encoding.UTF8.GetBytes(Text)),
        ["Split"] = (Many, static () => Text.Split(',')),
        ["AddRange"] = (Many, static () => new List<string>().AddRange(Empty)),
        ["ImmutableArray"] = (Many, static () => _ = Frozen.Add(1)),
        ["ImmutableList"] = (0, static () => _ = Shared.Add(1)),
        ["views"] = (0, static () =>
            _ = (Table.Keys, Numbers.AsReadOnly(), Numbers.GetEnumerator(), new KeyValuePair<int, int>(1, 2))
        ),
    };
#pragma warning restore IDE0028, IDE0305, IDE0306

    public static TheoryData<string> Names => [.. Cases.Keys];

    [Theory]
    [MemberData(nameof(Names))]
    public void A_copy_counts_each_element_once(string name)
    {
        var (elements, work) = Cases[name];

        Assert.Equal(elements, GrainMeter.MaxElements - Metered.Count(work).ElementsLeft);
    }

    /// <summary>Its size is not known before, and afterwards the memory may be gone.</summary>
    [Fact]
    public void A_query_is_stopped_while_it_is_copied()
    {
        IEnumerable<int> query = Numbers;
        for (var i = 0; i < 13; i++)
            query = query.Concat(query);

        Assert.Throws<OperationRejectedException>(() => Metered.Count(() => Copy(query)));
        Assert.Throws<OperationRejectedException>(() => Metered.Count(() => new List<int>().AddRange(query)));
    }

    private static T[] Copy<T>(IEnumerable<T> all) => all.ToArray();
}
