using OrleansPbft.ClientConsole.Backups;
using OrleansPbft.ClientConsole.Tests.Support;
using OrleansPbft.Receipts.Tests;
using OrleansPbft.Services;
using OrleansPbft.Tests;

namespace OrleansPbft.ClientConsole.Tests;

/// <summary>An export names the work that an import would refuse.</summary>
public sealed class ExportReportTests : IDisposable
{
    private readonly string _folder = Directory.CreateTempSubdirectory("orleanspbft-export-").FullName;

    public void Dispose() => Directory.Delete(_folder, recursive: true);

    /// <summary>The backup also has a reminder and a migration, and one of its requests has a callback.</summary>
    [Fact]
    public async Task Calls_items_and_requests_are_counted_once_and_named()
    {
        var backup = Path.Combine(Repository.HarboursUnderTest.First(), "backup.pbft");

        await ConsoleRun
            .OfAsync("backup", "export", backup, "--out", Path.Combine(_folder, "text"))
            .Says(
                "An import refuses this file",
                "one-way calls (5 in all)\n    Vessel/stuck Inspect",
                "stream items (4 in all)",
                "lists and ends (3 in all)"
            );
        var json = await ConsoleRun
            .OfAsync("backup", "export", backup, "--out", Path.Combine(_folder, "json"), "--json")
            .Json();
        Assert.Equal(5 + 4 + 3, json.GetProperty("waitingWork").GetInt32());
    }

    [Fact]
    public void Failed_work_is_named_with_its_grain()
    {
        var report = new ExportReport();

        report.Add(
            ExportedEntry.Parse(
                """{"service":"ReplicatedGrains/5","key":"~failed/1","json":{"work":{"$type":"call","grain":"Vessel","key":"anna","name":"Inspect"}}}"""
            )
        );

        Assert.Equal(0, report.WaitingWork);
        Assert.Contains(report.Describe(), static line =>
            line.StartsWith("An import carries failed work", StringComparison.Ordinal)
        );
        Assert.Contains("    Vessel/anna Inspect", report.Describe());
    }
}
