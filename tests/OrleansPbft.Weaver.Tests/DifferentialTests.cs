using System.Collections;
using System.Globalization;
using Microsoft.CodeAnalysis;
using OrleansPbft.Tests;

namespace OrleansPbft.Weaver.Tests;

/// <summary>
/// Runs the same code as compiled and as woven, and compares results and exceptions. Agreement cannot catch a mistake
/// of the weaver, because all replicas share it. <see cref="EqualResultTests"/> has the intended differences.
/// </summary>
public sealed class DifferentialTests : IDisposable
{
    private static readonly string Folder = Path.Combine(
        Repository.Root,
        "tests",
        "OrleansPbft.Weaver.Tests",
        "Everyday"
    );

    private readonly TestProject _project = new()
    {
        NoWarn = [Rules.GrainClass, Rules.ForgottenRule, Rules.Backtracking],
    };

    public void Dispose() => _project.Dispose();

    [Theory]
    [Trait("Category", "Long")]
    [InlineData(OptimizationLevel.Debug)]
    [InlineData(OptimizationLevel.Release)]
    public void Everyday_code_passes_the_check_and_computes_the_same(OptimizationLevel level)
    {
        _project.Optimization = level;
        var expressions = File.ReadLines(Path.Combine(Folder, "Expressions.txt"))
            .Where(static line => line is [not '/', ..]);

        Compare([.. expressions], "ReplicatedGrain", File.ReadAllText(Path.Combine(Folder, "Members.txt")));
    }

    [Fact]
    [Trait("Category", "Nightly")]
    public void Each_rewritten_overload_computes_the_same()
    {
        var calls = SampleCalls.Create();

        Assert.InRange(calls.Count, 1000, int.MaxValue);
        Compare(calls, "object", members: "");
    }

    private void Compare(List<string> bodies, string baseClass, string members)
    {
        CultureInfo.CurrentCulture = CultureInfo.InvariantCulture;
        var lambdas = string.Join(",\n", bodies.Select(static body => $"() => {body}"));
        var source =
            $"public class Sample : {baseClass} {{ public static object Cases() => new Func<object>[] {{\n{lambdas} }};\n{members} }}";
        var options = _project.Compile("Grains", source) with { IsGrainLibrary = true };
        var plain = (Func<object>[])_project.Load("Cases")();
        Assert.All(AssemblyWeaver.Run(options), static found => Assert.Fail($"{found}"));
        var woven = (Func<object>[])_project.Load("Cases")();

        List<string> differences = [];
        foreach (var (index, body) in bodies.Index())
        {
            var expected = Outcome(plain[index]);
            var cold = Metered.Run(() => Outcome(woven[index]));
            var warm = Metered.Run(() => Outcome(woven[index]));
            string[] outcomes = [cold.Result, warm.Result, Outcome(woven[index])];
            differences.AddRange(
                outcomes.Except([expected]).Select(actual => $"{body}\n  plain: {expected}\n  woven: {actual}")
            );
            if (cold.Count.Steps != warm.Count.Steps)
                differences.Add($"{body}\n  takes {cold.Count.Steps} steps, and then {warm.Count.Steps}");
        }

        Assert.True(
            differences.Count == 0,
            $"Of {bodies.Count} cases, these differ:\n{string.Join('\n', differences)}"
        );
    }

    private static string Outcome(Func<object> work)
    {
        try
        {
            return Describe(work());
        }
        catch (ArgumentOutOfRangeException problem)
        {
            return problem.GetType().Name; // the weaver may call another overload, which words this error differently
        }
        catch (Exception problem)
        {
            // .NET's overloads for spans and for sequences differ in the full stop of "Sequence contains no elements".
            return $"{problem.GetType().Name}: {problem.Message.ReplaceLineEndings("\n").TrimEnd('.')}";
        }
    }

    private static string Describe(object? value)
    {
        if (value is string or not IEnumerable)
            return value?.ToString() ?? "null";
        List<string> elements = [];
        foreach (var element in (IEnumerable)value)
            elements.Add(Describe(element));
        return $"[{string.Join(", ", elements)}]";
    }
}
