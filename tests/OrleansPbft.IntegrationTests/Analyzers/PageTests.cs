using System.Text.RegularExpressions;

namespace OrleansPbft.Analyzers.Tests;

public sealed partial class PageTests
{
    [Fact]
    public async Task The_page_has_an_example_for_each_rule()
    {
        var rows = Row()
            .Matches(
                await File.ReadAllTextAsync(
                    Source.InRepository("docs/guides/determinism.md"),
                    TestContext.Current.CancellationToken
                )
            );
        Assert.Equal(
            new DeterminismAnalyzer().SupportedDiagnostics.Select(static rule => rule.Id).Order(),
            rows.Select(static row => row.Groups["rule"].Value)
        );
        var wrong = await Source.WarningsAsync([Service("wrong")]);
        Assert.Equal(
            rows.Select(static row => row.Groups["rule"].Value),
            wrong.OrderBy(static warning => warning.Location.SourceSpan.Start).Select(static warning => warning.Id)
        );
        Assert.Empty(await Source.WarningsAsync([Service("right")]));

        string Service(string column) =>
            $$"""
                {{Source.Usings}}
                record Command(double Fee, string Name);
                class Service : StateMachine<Command, int>
                {
                    public static int Total;
                    private int _total;
                    public void Change() => _total++;
                    public override string Name => "Service/1";
                    protected override int Apply(Command command, ServiceState state, in OperationContext context)
                    {
                        var (price, name, text, numbers, names) = (command.Fee, command.Name, new StringBuilder(), new[] { 1 }, new[] { command.Name });
                        {{string.Join('\n', rows.Select(row => $"Use({row.Groups[column]});"))}}
                        return 0;
                    }

                    private static void Use(object value) { }
                }
                """;
    }

    [GeneratedRegex(
        @"^\| (?<rule>PBFT\d+) \| [^|]+ \| `(?<wrong>[^`]+)` \| `(?<right>[^`]+)` \|$",
        RegexOptions.Multiline
    )]
    private static partial Regex Row();
}
