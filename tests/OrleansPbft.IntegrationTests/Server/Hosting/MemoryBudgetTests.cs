using System.Globalization;
using System.Text.RegularExpressions;
using OrleansPbft.Core;
using OrleansPbft.Server.Tests.Transport;
using OrleansPbft.Tests;

namespace OrleansPbft.Server.Tests;

public sealed class MemoryBudgetTests
{
    private static readonly ProtocolOptions Defaults = new() { Cluster = new(4) };
    private static readonly MemoryBudget Budget = new(Defaults, new(), (long)new PbftOptions().StateCacheMiB << 20);

    [Theory]
    [InlineData("deploy/compose/compose.yaml", @"mem_limit: (\d+)g")]
    [InlineData("deploy/kubernetes/base/statefulset.yaml", @"limits: \{ memory: (\d+)Gi")]
    [InlineData("deploy/kubernetes/base/statefulset.yaml", @"requests: .* memory: (\d+)Gi")]
    [InlineData("deploy/systemd/pbft.service", @"\nMemoryMax=(\d+)G")]
    [InlineData("docs/guides/storage.md", @"Give a silo (\d+) GiB")]
    [InlineData("docs/guides/sizing.md", @"Give a silo \[(\d+) GiB")]
    public void The_shipped_limit_is_the_next_whole_GiB_above_the_sum_of_the_parts(string file, string pattern)
    {
        var match = Assert.Single(Regex.Matches(Read(file), pattern));
        var limit = long.Parse(match.Groups[1].Value, CultureInfo.InvariantCulture) << 30;

        Assert.InRange(Budget.LimitBytes, limit - (1 << 30), limit - 1);
    }

    [Fact]
    public void The_guide_gives_the_memory_for_distant_members()
    {
        var options = Defaults with
        {
            MaxBatchBytes = ProtocolOptions.DistantBatchBytes,
            MaxBatchSize = ProtocolOptions.DistantBatchSize,
        };
        var budget = new MemoryBudget(options, new(), (long)new PbftOptions().StateCacheMiB << 20);

        Assert.Contains(
            $"{(budget.LimitBytes >> 30) + 1} GiB of memory",
            Read("docs/guides/sizing.md"),
            StringComparison.Ordinal
        );
    }

    [Fact]
    public void The_reference_lists_every_part()
    {
        var rows = Budget
            .Parts.Append(new("**together**", Budget.HeapBytes, Budget.NativeBytes))
            .Select(static part =>
                FormattableString.Invariant($"| {part.Name} | {part.Heap >> 20:N0} | {part.Native >> 20:N0} |")
            );
        var table = string.Join('\n', rows);

        Assert.True(
            Read("docs/guides/storage.md").Contains(table, StringComparison.Ordinal),
            $"The table should be:\n{table}"
        );
    }

    [Fact]
    public void A_silo_warns_until_it_has_the_memory_that_the_warning_advises()
    {
        using var log = new CapturedLog();
        var logger = log.CreateLogger(typeof(MemoryBudget).FullName!);
        var advisedMiB = (Budget.LimitBytes >> 20) + 1;

        Budget.WarnIfAbove((advisedMiB << 20) * 3 / 4, logger);
        Assert.Equal(0, log.CountOf("Give the silo"));

        Budget.WarnIfAbove(Budget.HeapBytes - 1, logger);
        Assert.Equal(1, log.CountOf($"Give the silo {advisedMiB} MiB"));
    }

    [Fact]
    [Trait("Category", "Long")]
    public void A_session_keeps_its_replies_only_in_its_rows()
    {
        const int Sessions = 10_000;
        var written = new SessionTable(Defaults);
        for (var client = 1u; client <= Sessions; client++)
        {
            var session = written.TryOpen(new(new(client), new(1), 1))!;
            written.Record(session, new(Defaults.SessionWindow - 1, new(1), default, new byte[1000]));
        }

        var restored = SessionTable.From(written.State, Defaults)!;
        var bytes = ObjectGraph.BytesOf(restored, except: written.State);

        Assert.Equal(written.Count, restored.Count);
        Assert.InRange(bytes / Sessions, MemoryBudget.SessionBytes / 2, MemoryBudget.SessionBytes);
    }

    private static string Read(string file) =>
        File.ReadAllText(Path.Combine(Repository.Root, file)).ReplaceLineEndings("\n");
}
