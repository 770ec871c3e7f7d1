using System.Text;
using OrleansPbft.Simulator.Generals;

namespace OrleansPbft.Simulator.Tests;

/// <summary>Attack or retreat: what is guaranteed to loyal generals, and what more than f traitors can do.</summary>
public sealed class GeneralsTests
{
    [Theory]
    [InlineData(4, 1)]
    [InlineData(5, 1)]
    [InlineData(7, 2)]
    [InlineData(10, 3)]
    [InlineData(16, 5)]
    public void Loyal_generals_agree_despite_up_to_f_traitors(int generals, int traitors)
    {
        var orders = Orders(generals);
        var lies = 0L;
        for (var seed = 1UL; seed <= 10; seed++)
        {
            var report = GeneralsRun.Execute(orders, traitors, seed);

            Assert.Equal(generals - traitors, report.Loyal.Count);
            Assert.All(report.Loyal, static general => Assert.NotNull(general.Decision));
            var decision = Assert.Single(
                report.Loyal.Select(static general => Encoding.UTF8.GetString(general.Decision!.Value.Span)).Distinct()
            );
            Assert.Contains(decision, orders.Take(generals - traitors));
            Assert.True(report.HaveOneState);
            lies += report.Lies;
        }

        Assert.True(lies > 0, "no traitor lied: this shows nothing");
    }

    [Fact]
    public void More_than_f_traitors_can_prevent_an_agreement()
    {
        var agreed = Enumerable
            .Range(1, 10)
            .Select(static seed => GeneralsRun.Execute(Orders(4), 2, (ulong)seed))
            .Count(static report =>
                report
                    .Loyal.Select(static general =>
                        general.Decision is { } decision ? Encoding.UTF8.GetString(decision.Value.Span) : "nothing"
                    )
                    .Distinct()
                    .ToArray()
                    is ["attack" or "retreat"]
            );

        Assert.True(agreed < 10);
    }

    [Fact]
    public void The_same_seed_gives_the_same_run()
    {
        Assert.Equal(Describe(3), Describe(3));
        Assert.NotEqual(Describe(3), Describe(4));

        static string Describe(ulong seed)
        {
            var report = GeneralsRun.Execute(Orders(7), 2, seed);
            return $"{report.Elapsed} {report.Lies} {string.Join(';', report.Loyal.SelectMany(static general => general.Heard))}";
        }
    }

    [Theory]
    [InlineData(3, 0)]
    [InlineData(65, 0)]
    [InlineData(4, 4)]
    [InlineData(4, -1)]
    public void Impossible_numbers_of_generals_or_traitors_are_refused(int generals, int traitors) =>
        Assert.Throws<ArgumentException>(() => GeneralsRun.Execute(Orders(generals), traitors, 1));

    private static string[] Orders(int generals) =>
        [.. Enumerable.Range(0, generals).Select(static general => general % 2 == 0 ? "attack" : "retreat")];
}
