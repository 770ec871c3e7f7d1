using System.Text;
using OrleansPbft.Simulator.Storage;

namespace OrleansPbft.Simulator.Tests.Durable;

/// <summary>A simulated disk keeps what file systems promise to keep. A test decides about the rest.</summary>
public sealed class CrashOutcomeTests
{
    [Theory]
    [InlineData(CrashOutcome.Lost, "old", "durable")]
    [InlineData(CrashOutcome.Kept, "new", "durable and not")]
    [InlineData(CrashOutcome.NamesOnly, "new", "durable")]
    [InlineData(CrashOutcome.Killed, "new", "durable and not")]
    internal void The_crash_outcome_decides_what_remains_of_unflushed_data(
        CrashOutcome outcome,
        string name,
        string contents
    )
    {
        var storage = Written();
        var found = storage.AfterCrash(new(1), outcome);

        Assert.Equal([name], found.List());
        Assert.Equal(contents, Encoding.UTF8.GetString(found.Contents(name)));
        Assert.Throws<SimulatedCrashException>(() => storage.List());
    }

    /// <summary>The writes of a killed process remain, but a power failure can still lose them.</summary>
    [Fact]
    public void Data_left_by_a_killed_process_is_not_durable_yet()
    {
        var found = Written().AfterCrash(new(1), CrashOutcome.Killed).AfterCrash(new(1), CrashOutcome.Lost);

        Assert.Equal(["old"], found.List());
        Assert.Equal("durable", Encoding.UTF8.GetString(found.Contents("old")));
    }

    [Fact]
    public void A_torn_crash_may_keep_any_part_of_unflushed_data()
    {
        var found = Enumerable
            .Range(0, 200)
            .Select(static i => Written().AfterCrash(new((ulong)i)))
            .Select(static storage =>
                $"{storage.List()[0]} {Encoding.UTF8.GetString(storage.Contents(storage.List()[0]))}"
            )
            .ToHashSet();

        Assert.Contains("old durable", found);
        Assert.Contains("new durable and not", found);
        Assert.Contains("new durable", found);
        Assert.Contains(found, static content =>
            content.StartsWith("old durable a", StringComparison.Ordinal) && content != "old durable and not"
        );
    }

    [Theory]
    [InlineData(false, "")]
    [InlineData(true, "a")]
    public void A_crash_comes_before_an_operation_or_after_it(bool isAfter, string contents)
    {
        var storage = new SimulatedStorage();
        var file = storage.Create("file");
        (storage.CrashAt, storage.CrashesAfter) = (storage.Operations, isAfter);

        Assert.Throws<SimulatedCrashException>(() => file.Write(0, "a"u8));
        Assert.Throws<SimulatedCrashException>(() => file.Write(1, "b"u8));
        Assert.Equal(contents, Encoding.UTF8.GetString(storage.AfterCrash(new(1), CrashOutcome.Kept).Contents("file")));
    }

    private static SimulatedStorage Written()
    {
        var storage = new SimulatedStorage();
        var file = storage.Create("old");
        file.Write(0, "durable"u8);
        file.Flush();
        storage.FlushDirectory();
        file.Write(7, " and not"u8);
        storage.Rename("old", "new");
        return storage;
    }
}
