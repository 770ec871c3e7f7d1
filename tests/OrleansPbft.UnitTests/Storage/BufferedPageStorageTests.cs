using OrleansPbft.Core;
using OrleansPbft.Simulator.Storage;

namespace OrleansPbft.Storage.Tests;

/// <summary>A replica's writes only fill a buffer, and a full disk loses none of them.</summary>
public sealed class BufferedPageStorageTests
{
    private static readonly byte[] Large = new byte[1 << 20];

    private readonly SimulatedStorage _disk = new();

    [Fact]
    [Trait("Category", "Long")]
    public void A_full_disk_makes_a_backlog_and_loses_no_write_or_deletion()
    {
        using var pages = new BufferedPageStorage(_disk.CreateEngine()) { HasWriter = true };
        _disk.MaxBytes = 1000;
        for (var n = 1; n <= 16; n++)
        {
            Assert.False(pages.IsBacklogged);
            pages.Write(Id(n), Large);
        }

        Assert.Throws<StorageFullException>(pages.WriteOut);
        pages.Delete(Id(1));
        pages.Write(Id(2), [2]);
        Assert.Throws<StorageFullException>(pages.WriteOut);

        Assert.True(pages.IsBacklogged);
        RequireContent(pages.Read);

        _disk.MaxBytes = long.MaxValue;
        pages.Flush();

        Assert.Equal((false, true), (pages.IsBacklogged, pages.IsEmpty));
        RequireContent(_disk.AfterCrash(new(1), CrashOutcome.Lost).CreateEngine().Read);

        static void RequireContent(Func<PageId, byte[]?> read) =>
            Assert.Equal([null, 1, Large.Length], Enumerable.Range(1, 3).Select(n => read(Id(n))?.Length));
    }

    /// <summary>As in a replay or an import, where no journal flushes.</summary>
    [Fact]
    public void Without_a_writer_the_buffer_empties_itself()
    {
        using var pages = new BufferedPageStorage(_disk.CreateEngine());

        for (var n = 1; n <= 17; n++)
            pages.Write(Id(n), Large);

        Assert.False(pages.IsBacklogged);
        Assert.Equal(Large, _disk.CreateEngine().Read(Id(1)));
    }

    private static PageId Id(long sequence) => new(new(sequence), default);
}
