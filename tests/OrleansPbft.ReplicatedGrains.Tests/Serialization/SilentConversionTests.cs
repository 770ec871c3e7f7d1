using System.Collections.Frozen;
using System.Collections.ObjectModel;
using System.Reflection;

namespace OrleansPbft.ReplicatedGrains.Tests;

/// <summary>No value changes its meaning on the way.</summary>
public sealed class SilentConversionTests
{
    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void A_view_is_refused_if_the_collection_behind_it_has_a_comparer(bool ignoresCase)
    {
        var comparer = ignoresCase ? StringComparer.OrdinalIgnoreCase : StringComparer.Ordinal;
        var rates = new Dictionary<string, int>(ignoresCase ? comparer : null) { ["EUR"] = 1 };

        string?[] refusals =
        [
            Send<IReadOnlyDictionary<string, int>>(rates.AsReadOnly()),
            Send<IReadOnlyDictionary<string, int>>(rates.AsReadOnly().AsReadOnly()),
            Send<IReadOnlyDictionary<string, int>>(new SortedDictionary<string, int>(rates, comparer).AsReadOnly()),
            Send<IReadOnlyDictionary<string, int>>(rates.ToFrozenDictionary(rates.Comparer).AsReadOnly()),
            Send<IReadOnlySet<string>>(new ReadOnlySet<string>(rates.Keys.ToHashSet(rates.Comparer))),
            Send<IReadOnlyCollection<string>>(rates.Keys),
            Send<IReadOnlyCollection<string>>(rates.AsReadOnly().Keys),
            Send<IEnumerable<string>>(new SortedList<string, int>(rates, comparer).Keys),
            Send<IEnumerable<string>>(new SortedDictionary<string, int>(rates, comparer).Keys),
        ];

        Assert.All(refusals, refusal =>
            Assert.Equal(ignoresCase, refusal?.Contains("has a comparer", StringComparison.Ordinal) == true)
        );
        Assert.All(refusals, refusal => Assert.Equal(ignoresCase, refusal is not null));
        Assert.Null(Send<IEnumerable<int>>(rates.AsReadOnly().Values));
        Assert.Null(Send<IEnumerable<KeyValuePair<string, int>>>(rates.AsReadOnly()));
        Assert.Null(Send<IReadOnlyList<string>>(rates.Keys.ToList().AsReadOnly()));
    }

    [Fact]
    public void A_view_of_an_applications_dictionary_is_refused() =>
        Assert.Contains("is a view of a OwnRates", Send<IReadOnlyDictionary<string, int>>(new OwnRates().AsReadOnly()));

    /// <summary>C# converts a char to a long, unless an overload takes the char.</summary>
    [Fact]
    public void Each_public_member_that_takes_a_number_as_a_key_refuses_a_char_at_the_build()
    {
        var members = (
            from type in typeof(GrainKey).Assembly.GetExportedTypes()
            from member in type.GetMembers().OfType<MethodBase>()
            from parameter in member.GetParameters()
            where parameter.Name == "key"
            select (
                Name: $"{type.Name}.{member.Name}",
                parameter.ParameterType,
                IsError: member.GetCustomAttribute<ObsoleteAttribute>()?.IsError == true
            )
        ).ToArray();

        string[] numeric =
        [
            .. members.Where(static one => one.ParameterType == typeof(long)).Select(static one => one.Name),
        ];

        Assert.Contains("GrainKey.op_Implicit", numeric);
        Assert.All(numeric, name => Assert.Contains((name, typeof(char), true), members));
    }

    private static string? Send<T>(T value)
    {
        try
        {
            ValueWriter.ToJson(Codecs.For(typeof(SilentConversionTests).Assembly).Of<T>(), value, "The result");
            return null;
        }
        catch (OperationRejectedException refusal)
        {
            return refusal.Message;
        }
    }

    private sealed class OwnRates : Dictionary<string, int>;
}
