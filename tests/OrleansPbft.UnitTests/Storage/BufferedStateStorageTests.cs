using OrleansPbft.Core;
using OrleansPbft.Simulator.Storage;

namespace OrleansPbft.Storage.Tests;

/// <summary>A replica's writes only fill a queue, and a full disk loses none of them.</summary>
public sealed class BufferedStateStorageTests
{
    private readonly SimulatedStorage _disk = new();

    [Fact]
    public void A_full_disk_loses_no_write_or_deletion()
    {
        using var storage = new BufferedStateStorage(_disk.CreateEngine());
        _disk.MaxBytes = 1000;
        storage.Write(
            new WriteBatch(0, [.. Enumerable.Range(1, 4).Select(static i => new Row([(byte)i], i, new byte[10_000]))])
        );
        Assert.Throws<StorageFullException>(storage.WriteOut);
        storage.Write(new WriteBatch(0, [new([2], 20, []), Row.Removal([4])], new([1], [3])));
        Assert.Throws<StorageFullException>(storage.WriteOut);
        Assert.Equal([20, 3], Versions(storage.Current));

        _disk.MaxBytes = long.MaxValue;
        storage.WriteOut();
        storage.Flush();

        Assert.True(storage.IsEmpty);
        Assert.Equal([20, 3], Versions(_disk.AfterCrash(new(1), CrashOutcome.Lost).CreateEngine().TakeSnapshot()));
    }

    [Fact]
    public void A_reader_keeps_its_snapshot_until_it_is_no_longer_retained()
    {
        using var storage = new BufferedStateStorage(_disk.CreateEngine());
        List<IRowReader> readers = [];
        for (var version = 1; version <= 3; version++)
        {
            storage.Write(new WriteBatch(0, [new([1], version, [])]));
            readers.Add(storage.Current);
        }

        storage.WriteOut();
        Assert.Equal([1, 2, 3], readers.SelectMany(Versions));
        storage.Retain([new RowOverlay([], readers[0])]);

        Assert.Equal([1, 3], Versions(readers[0]).Concat(Versions(readers[2])));
        Assert.Throws<DamagedStateException>(() => Versions(readers[1]));
        Assert.Equal((2, 0), (_disk.Engine!.Snapshots, storage.Damage));
    }

    [Fact]
    public void A_flush_does_not_write_rows_that_await_their_certificate()
    {
        using var storage = new BufferedStateStorage(_disk.CreateEngine());
        storage.Write(new WriteBatch(0, [new([1], 1, [])]));

        storage.Flush();
        storage.Discard();

        Assert.Empty(Versions(storage.Current));
    }

    [Fact]
    public void Rows_that_are_computed_later_cost_nothing_until_they_are_written_out()
    {
        using var storage = new BufferedStateStorage(_disk.CreateEngine());
        var computations = 0;
        storage.Write(new WriteBatch(0, () => [new([1], ++computations, [])]));
        Assert.Null(storage.Current.Get(1, [1]));
        Assert.Empty(storage.Current.Scan(1, KeyRange.All));
        Assert.Equal(0, computations);

        storage.WriteOut();

        Assert.Equal([1], Versions(storage.Current));
    }

    private static long[] Versions(IRowReader rows) =>
        [.. rows.Scan(0, KeyRange.All).Select(static row => row.Version)];
}
