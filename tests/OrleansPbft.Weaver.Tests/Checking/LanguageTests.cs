using Microsoft.CodeAnalysis;

namespace OrleansPbft.Weaver.Tests;

/// <summary>The check knows how the compiler lowers C# 15, and the members that .NET 11 has added.</summary>
[Trait("Category", "Long")]
public sealed class LanguageTests
{
    [Fact]
    public void The_check_sees_through_unions_and_closed_hierarchies()
    {
        using var project = new TestProject();

        project.Check(
            """
            using System.Runtime.CompilerServices;
            using System.Text.Json.Serialization;
            public class Stamp { public string Zone => TimeZoneInfo.Local.Id; } // PBFT005
            public class Wrapped { public int Day => DateTime.Now.Day; } // PBFT001
            public class Supplied { public int Day => DateTime.Now.Day; } // PBFT001
            public class Loaded { public int Day = DateTime.Now.Day; } // PBFT001
            public class Unused { public int Day => DateTime.Now.Day; }
            public union Document(Stamp, int, Document[]);
            public union Option<T>(T, string);
            public union Kept(Loaded, int);
            public closed record Result<T>;
            public record Late<T> : Result<T> { public int Day => DateTime.Now.Day; } // PBFT001
            [Union] public struct Made : Made.IUnionMembers
            {
                object _value;
                public interface IUnionMembers { static Made Create(Supplied value) => new() { _value = value }; object Value { get; } }
                object IUnionMembers.Value => _value;
            }
            public record Plan(string Name);
            public class Counter { public int Count; }
            public union Fixed(Plan, int);
            public union Changing(Counter, int);
            public union Listed(ImmutableList<int>, int);
            public class Sample : ReplicatedGrain
            {
                static readonly Fixed Gold = new Plan("gold");
                static readonly Changing Shared = new Counter();
                static readonly Listed Empty = 0;
                Kept _kept;
                Listed _listed;
                public string Print(Document document) => JsonSerializer.Serialize(document);
                public string Print(Option<Wrapped> option) => JsonSerializer.Serialize(option);
                public string Print(Made made) => JsonSerializer.Serialize(made);
                public string Print(Result<int> result) => JsonSerializer.Serialize(result, new JsonSerializerOptions { InferClosedTypePolymorphism = true });
                public object Constant() => ((IUnion)Gold).Value;
                public object Variable() => Shared.Value; // PBFT010
                public bool Compare() => _listed.Equals(Empty); // PBFT015
            }
            """
        );
    }

    [Fact]
    public void A_naming_policy_that_an_attribute_hides_is_checked()
    {
        using var project = new TestProject();

        project.Check(
            """
            using System.Text.Json.Serialization;
            public class Dated : JsonNamingPolicy { public override string ConvertName(string name) => name + DateTime.Now.Day; } // PBFT001
            public class DatedAttribute() : JsonNamingPolicyAttribute(new Dated()); // PBFT012
            [Dated] public record Note(string Text);
            public class Sample : ReplicatedGrain
            {
                public string Print(Note note) => JsonSerializer.Serialize(note);
            }
            """
        );
    }

    [Fact]
    public void Trusted_covers_exactly_the_extension_property_that_has_it()
    {
        using var project = new TestProject();

        project.Check(
            """
            public static class Texts
            {
                extension(string text)
                {
                    [Trusted] public string Composed => text.Normalize();
                    [Trusted] public static string Blank => "".Normalize();
                    public string Decomposed => text.Normalize(NormalizationForm.FormD); // PBFT008
                }
                extension(int number)
                {
                    public string Composed => $"{number}".Normalize(); // PBFT008
                }
                extension<T>(List<T> items)
                {
                    [Trusted] public string Composed { get => $"{items[0]}".Normalize(); set => value.Normalize(); }
                }
            }
            public class Sample : ReplicatedGrain
            {
                public string Run(List<int> all) => all.Composed = "".Composed + string.Blank + "".Decomposed + 1.Composed + all.Composed;
            }
            """
        );
    }

    [Fact]
    public void Runtime_async_is_refused_in_one_error()
    {
        using var project = new TestProject { IsRuntimeAsync = true };
        var source = TestProject.Grain(
            "await Task.CompletedTask; await Other();",
            "async Task Other() => await Task.CompletedTask;"
        );

        var error = Assert.Single(AssemblyWeaver.Run(project.Compile("Grains", source)));

        Assert.Contains("error PBFT012: Remove runtime-async=on", $"{error}", StringComparison.Ordinal);
    }

    [Fact]
    public void New_members_are_allowed_and_ignore_the_culture()
    {
        using var project = new TestProject();

        project.Check(
            """
            public class Sample : ReplicatedGrain
            {
                public static object Run() => string.Join(
                    ' ',
                    "ba".EndsWith('a', StringComparison.Ordinal),
                    "a\u00AD".EndsWith('a', StringComparison.InvariantCulture),
                    "aba".LastIndexOf('A', StringComparison.OrdinalIgnoreCase),
                    "a".ToUpperOrdinal(),
                    "a b".AsSpan().IndexOfAnyWhiteSpace(),
                    new Random(1).NextInteger(1L),
                    HMACSHA256.Verify(new byte[1], new byte[1], new byte[32]),
                    JsonSerializer.Serialize(new { a = 1 }, new JsonSerializerOptions { PropertyNamingPolicy = JsonNamingPolicy.PascalCase }));
            }
            """
        );

        Assert.Equal("""True False 2 A 1 0 False {"A":1}""", Metered.Run(project.Load("Run")).Result);
    }

    [Theory, InlineData(OptimizationLevel.Debug), InlineData(OptimizationLevel.Release)]
    public void Rounding_is_charged_by_its_digits_and_a_small_constant_leaves_the_code_as_it_was(
        OptimizationLevel level
    )
    {
        using var project = new TestProject { Optimization = level };
        project.Check(
            """
            public class Sample : ReplicatedGrain
            {
                static double To(int digits) => Math.Round(1e-310, digits);
                static T Generic<T>(T value) where T : IFloatingPoint<T> => T.Round(value, 323);
                public static object Few() => To(15);
                public static object Many() => To(323) + double.Round(1e-310, 323) + Generic(1e-310);
                public static double Usual(double x, bool up) =>
                    Math.Round(x, up ? 2 : 15, up ? MidpointRounding.AwayFromZero : MidpointRounding.ToEven) + Math.Round(x);
            }
            """
        );

        Assert.InRange(Metered.Run(project.Load("Few")).Count.Steps, 1, 99);
        Assert.InRange(Metered.Run(project.Load("Many")).Count.Steps, 300, 399);
        using var woven = Mono.Cecil.ModuleDefinition.ReadModule(project.Woven);
        Assert.DoesNotContain(
            woven.GetType("Sample").Methods.Single(static method => method.Name == "Usual").Body.Instructions,
            static instruction => $"{instruction.Operand}".Contains("Costs::", StringComparison.Ordinal)
        );
    }
}
