using OrleansPbft.Core;
using OrleansPbft.Security;
using OrleansPbft.Services;
using OrleansPbft.Tests;

namespace OrleansPbft.Storage.Tests;

/// <summary>A recovery from members' real directories, none of which has all ranges of the state.</summary>
public sealed class DamagedRecoveryTests : IDisposable
{
    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("orleanspbft-recovery-");
    private readonly ClusterFile _cluster = TestMembers.Found();
    private readonly byte[][] _values = [.. Enumerable.Range(0, 20).Select(MakeValue)];
    private readonly StateSnapshot _state;

    public DamagedRecoveryTests()
    {
        var (options, store) = (_cluster.Current.Options with { RangeBytes = 20_000 }, new KeyValueStore());
        var state = new ReplicatedState(options, _cluster.Id, store, new ConfigurationService(_cluster.Current, null));
        foreach (var (i, value) in _values.Index())
            store.Apply(
                KeyValueOperation.Put($"{i}", value, null),
                default,
                new System.Buffers.ArrayBufferWriter<byte>()
            );
        while (state.LastExecuted.Value < options.CheckpointInterval)
            state.Execute(state.LastExecuted.Next, BatchEncoding.Null, View.Initial, default, new());
        _state = state.TakeSnapshot();
    }

    public void Dispose() => _directory.Delete(recursive: true);

    [Fact]
    public void Journals_that_are_damaged_in_different_ranges_give_the_whole_state()
    {
        var recovered = Recover(MakeMember(0, damagedValue: 3), MakeMember(1, damagedValue: 12));

        Assert.Equal(_state.ReadAll().Select(static chunk => chunk.Id), recovered);
    }

    [Fact]
    public void Recovery_reads_the_original_databases_if_salvages_have_copied_nothing()
    {
        string[] journals = [MakeMember(0, damagedValue: 3), MakeMember(1, damagedValue: 12)];
        foreach (var journal in journals)
        {
            Directory.Move(
                Path.Combine(journal, RocksEngine.DirectoryName),
                Path.Combine(journal, RocksEngine.OriginalName)
            );
            using var empty = new RocksEngine(journal, isReadOnly: false);
            empty.Flush();
        }

        Assert.Equal(_state.ReadAll().Select(static chunk => chunk.Id), Recover(journals));
    }

    [Fact]
    public void A_range_that_is_damaged_in_all_journals_stops_the_recovery()
    {
        string[] journals = [MakeMember(0, damagedValue: 3), MakeMember(1, damagedValue: 3)];

        var refusal = Assert.Throws<InvalidDataException>(() => Recover(journals));

        Assert.Contains("damaged in all of these sources", refusal.Message, StringComparison.Ordinal);
    }

    /// <summary>Makes a value that is larger than a RocksDB block.</summary>
    private static byte[] MakeValue(int seed)
    {
        var value = new byte[5000];
        new Random(seed).NextBytes(value);
        return value;
    }

    /// <summary>Returns the chunks of the recovered state, which it has verified.</summary>
    private static ChunkId[] Recover(params string[] journals)
    {
        using var rows = new RecoveryStorage();
        var state = new StateRecovery(new(null, journals, [], null), rows).Run(static _ => []);
        return [.. state.ReadAll().Select(static chunk => chunk.Id)];
    }

    private string MakeMember(int replica, int damagedValue)
    {
        var storage = new DirectoryStorage(Path.Combine(_directory.FullName, $"{replica}"));
        storage.WriteText(ConfigFolder.Cluster, _cluster.ToJson());
        using (var rows = new BufferedStateStorage(storage.CreateEngine()))
        {
            var journal = MemberDirectory.JournalOf(storage, epoch: 0);
            JournalDirectory.Create(journal, _cluster.Current.Membership.Id, new(replica), _state, new(), rows);
        }

        var file = Assert.Single(Directory.GetFiles(Path.Combine(storage.Name, RocksEngine.DirectoryName), "*.sst"));
        var bytes = File.ReadAllBytes(file);
        bytes[bytes.AsSpan().IndexOf(_values[damagedValue])] ^= 1;
        File.WriteAllBytes(file, bytes);
        return storage.Name;
    }
}
