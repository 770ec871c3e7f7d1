using System.Globalization;

namespace OrleansPbft.Weaver.Tests;

/// <summary>It makes no difference whether the host or a call is the first to use a class.</summary>
public sealed class StaticConstructorTests : IDisposable
{
    private readonly TestProject _project = new();

    public StaticConstructorTests() =>
        _project.Check(
            """
            static class Rates { public static readonly decimal Rate = decimal.Parse("1.5"); }
            static class Slow { public static readonly long Sum; static Slow() { for (var i = 0; i < 6_000_000; i++) Sum += i; } }
            static class HostOnly { public static readonly byte[] Buffer = new byte[17_000_000]; }
            public class Sample : ReplicatedGrain
            {
                public static object Rate() => Rates.Rate;
                public static object Sum() => Slow.Sum;
                [Trusted] public static object Host() => HostOnly.Buffer.Length;
            }
            """
        );

    public void Dispose() => _project.Dispose();

    [Fact]
    [Trait("Category", "Long")]
    public void The_culture_of_the_host_does_not_matter()
    {
        var (old, fresh) = (_project.Load("Rate"), _project.Load("Rate"));
        var german = new CultureInfo("")
        {
            NumberFormat = { NumberDecimalSeparator = ",", NumberGroupSeparator = "." },
        };
        CultureInfo.CurrentCulture = german;
        old();
        Assert.Same(german, CultureInfo.CurrentCulture);

        var (first, second) = (Metered.Run(old), Metered.Run(fresh));

        Assert.Equal((1.5m, 1.5m, first.Count.Steps), (first.Result, second.Result, second.Count.Steps));
    }

    [Fact]
    [Trait("Category", "Nightly")]
    public void The_limits_hold_in_the_host_too()
    {
        Assert.Throws<TypeInitializationException>(_project.Load("Sum"));
        Assert.Throws<TypeInitializationException>(() => Metered.Run(_project.Load("Sum")));
    }

    [Fact]
    public void Classes_that_only_the_host_uses_have_no_limits() => Assert.Equal(17_000_000, _project.Load("Host")());
}
