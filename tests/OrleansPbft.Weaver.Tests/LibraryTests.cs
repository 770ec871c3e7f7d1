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

    [Theory]
    [Trait("Category", "Long")]
    [InlineData("new Order(text, number).Tax", null)]
    [InlineData("Helper.Level(number)", "'Helper.Level' is recursive")]
    [InlineData("Helper.Sum(number)", "has a loop")]
    [InlineData("Helper.Twice(text)", "calls String.Concat")]
    [InlineData("new Ticket()", "calls Guid.NewGuid")]
    [InlineData("new Chain(1, null)", "Chain")]
    [InlineData("Helper.Ticks()", "'DateTime.Now' reads the machine's clock")]
    public void Code_that_is_not_woven_must_have_nothing_to_count(string use, string? reason)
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
