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
    [Trait("Category", "Long")]
    public void Code_that_is_not_woven_must_have_nothing_to_count()
    {
        _project.AddLibrary(Library, isWoven: false);

        var errors = _project.Check(
            TestProject.Grain(
                """
                _ = new Order(text, number).Tax;
                _ = Helper.Level(number); // PBFT012
                _ = Helper.Sum(number); // PBFT012
                _ = Helper.Twice(text); // PBFT012
                _ = new Ticket(); // PBFT012
                _ = new Chain(1, null); // PBFT012
                _ = Helper.Ticks(); // PBFT001
                """
            )
        );

        Assert.Contains("'Helper.Level' is recursive, but the build of Library has not woven it.", errors[0].Message);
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
