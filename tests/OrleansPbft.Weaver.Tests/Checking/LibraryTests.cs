namespace OrleansPbft.Weaver.Tests;

/// <summary>The check follows calls into other projects.</summary>
public sealed class LibraryTests : IDisposable
{
    private const string Library = """
        public record Order(string Item, long Cents) { public long Tax => Cents / 5; }
        public record Chain(int Value, Chain Next);
        public class Ticket { public Guid Id { get; } = Guid.NewGuid(); }
        public static class Helper
        {
            public static int Level(int depth) => depth == 0 ? 0 : 1 + Level(depth - 1);
            public static int Sum(int count) { var sum = 0; while (count > 0) sum += count--; return sum; }
            public static string Twice(string text) => text + text;
            public static long Ticks() => DateTime.Now.Ticks;
        }
        """;

    private readonly TestProject _project = new();

    public void Dispose() => _project.Dispose();

    [Fact]
    public void A_library_without_symbols_is_woven_beside_those_of_an_earlier_build()
    {
        using var project = new TestProject { HasSymbols = false };

        project.AddLibrary(Library, isWoven: true);

        Assert.Empty(project.Check(TestProject.Grain("_ = Helper.Sum(number);")));
    }

    [Theory]
    [Trait("Category", "Long")]
    [InlineData("new Order(text, number).Tax", null)]
    [InlineData("Helper.Level(number)", "'Helper.Level' is recursive")]
    [InlineData("Helper.Sum(number)", "has a loop")]
    [InlineData("Helper.Twice(text)", "calls String.Concat")]
    [InlineData("new Ticket()", "calls Guid.NewGuid")]
    [InlineData("new Chain(1, null)", "Chain")]
    [InlineData("Helper.Ticks()", "'DateTime.Now' reads the machine's clock")]
    public void Unwoven_code_is_accepted_only_if_it_has_no_steps_to_count(string use, string? reason)
    {
        _project.AddLibrary(Library, isWoven: false);

        var errors = _project.Check(TestProject.Grain($"_ = {use}; {(reason is null ? "" : "// PBFT012")}"));

        Assert.All(errors, error => Assert.Contains(reason!, error.Message));
    }

    [Fact]
    [Trait("Category", "Long")]
    public void A_library_gives_one_error_whose_remedy_works()
    {
        const string Remedy = """[assembly: TrustedAssembly("Library")]""";
        const string Uses = "_ = Helper.Level(number);{0}\n_ = (Helper.Sum(number), new Ticket(), Helper.Ticks());";
        _project.AddLibrary(Library, isWoven: false);

        var error = Assert.Single(
            _project.Check(TestProject.Grain(Uses.Replace("{0}", " // PBFT012", StringComparison.Ordinal)))
        );

        Assert.StartsWith($"Add {Remedy} to this project", error.Message);
        _project.Check(Remedy + TestProject.Grain(Uses.Replace("{0}", "", StringComparison.Ordinal)));
    }

    [Theory]
    [InlineData("System.IO.Hashing", "System.IO.Hashing.XxHash64.HashToUInt64(new byte[1])", "PBFT004")] // a package
    [InlineData("System.Formats.Cbor", "new System.Formats.Cbor.CborReader(new byte[1]).ReadInt32()", "PBFT011")]
    [InlineData("System.Runtime", "System.IO.Path.DirectorySeparatorChar", "PBFT005")]
    public void An_assembly_of_dotnet_can_be_trusted_but_listed_types_keep_their_rules(
        string assembly,
        string use,
        string rule
    )
    {
        _project.Check(TestProject.Grain($"_ = {use}; // {rule}"));

        _project.Check(
            $"""[assembly: TrustedAssembly("{assembly}")]"""
                + TestProject.Grain($"_ = {use};\n_ = DateTime.Now; // PBFT001")
        );
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void The_rules_are_the_same_in_a_woven_library_and_beside_the_grain(bool isInLibrary)
    {
        const string Contracts = """
            public class Invoice
            {
                static readonly FrozenDictionary<string, int> Fees = new Dictionary<string, int>().ToFrozenDictionary();
                static readonly FrozenSet<string> Codes = ["a"];
                public DateTimeOffset Due;
                public TimeSpan Left => Due - DateTimeOffset.Now;
                public string ToJson() => JsonSerializer.Serialize(this);
                public static object Harmless(string key) => (Fees.GetValueOrDefault(key), Codes.Order());
                public static bool Matches(string pattern) => Regex.IsMatch("a", pattern);
                public static double Grown(double rate) => Math.Pow(rate, 2);
            }
            """;
        var grain = TestProject.Grain(
            "_ = (new Invoice().ToJson(), Invoice.Harmless(text), Invoice.Matches(text), Invoice.Grown(1));"
        );
        if (isInLibrary)
            _project.AddLibrary(Contracts, isWoven: true);

        var found = AssemblyWeaver.Run(_project.Compile("Grains", isInLibrary ? grain : grain + Contracts));

        Assert.Equal(["PBFT001", "PBFT006", "PBFT012"], found.Select(static diagnostic => diagnostic.Rule).Order());
    }

    [Fact]
    public void The_constructor_of_a_service_is_checked_also_behind_a_trusted_interface()
    {
        _project.AddLibrary(
            """
            public interface IValidator<T> { bool IsValid(T value); }
            public abstract class Validator<T> : IValidator<T> { protected Func<T, bool> Rule; public bool IsValid(T value) => Rule(value); }
            """,
            isWoven: false
        );

        _project.Check(
            """
            [assembly: TrustedAssembly("Library")]
            public record Bid(DateTime At);
            public record Form(DateTime At);
            class Local : Validator<Bid> { public Local() => Rule = bid => bid.At > DateTime.Now; } // PBFT010
            class Agreed : Validator<Bid> { public Agreed() => Rule = bid => bid.At > DateTime.UtcNow; }
            class Started : Validator<Bid> { readonly DateTime _at = DateTime.UtcNow; } // PBFT010
            class OfHost : Validator<Form> { public OfHost() => Rule = form => form.At > DateTime.Now; }
            public class Rates { public IReadOnlyDictionary<int, int> All { get; } = new[] { 1 }.ToImmutableDictionary(key => key); } // PBFT016
            public class Sample(IValidator<Bid> validator, Rates rates) : ReplicatedGrain
            {
                object Run(Bid bid) => (validator.IsValid(bid), rates.All.First());
            }
            """
        );
    }

    [Fact]
    public void Woven_code_is_checked_too()
    {
        _project.AddLibrary(Library, isWoven: true);

        _project.Check(
            TestProject.Grain(
                """
                _ = (Helper.Level(number), Helper.Sum(number), Helper.Twice(text), new Ticket(), new Chain(1, null));
                _ = Helper.Ticks(); // PBFT001
                """
            )
        );
    }

    [Fact]
    [Trait("Category", "Long")]
    public void Recursion_in_a_woven_library_ends_at_the_limit()
    {
        _project.AddLibrary(Library, isWoven: true);
        _project.Check(TestProject.Grain("", "public static object Deep() => Helper.Level(300);"));

        Assert.Throws<OperationRejectedException>(() => Metered.Run(_project.Load("Deep")));
    }
}
