using OrleansPbft.Core;
using OrleansPbft.Services;

namespace OrleansPbft.Storage.Tests;

/// <summary>One replica with its leader and all its records.</summary>
internal sealed class TestMember
{
    public TestMember(
        int self,
        ProtocolOptions options,
        IEnumerable<JournalRecord>? records,
        EffectBuffer output,
        Instant now,
        IStateStorage? storage = null
    )
    {
        State = new(
            options,
            Make.Cluster,
            storage ?? new MemoryStateStorage(),
            ReplicatedState.DefaultCacheBytes,
            new KeyValueStore()
        );
        Replica = new(new(self), options, State);
        Leader = new(new(self), options);
        if (records is not null)
            Replica.Recover(records);
        Replica.Start(now, output);
    }

    public ReplicatedState State { get; }

    public Replica Replica { get; }

    public Leader Leader { get; }

    /// <summary>Starts a replica from records, to inspect it.</summary>
    public static TestMember From(
        int self,
        ProtocolOptions options,
        IEnumerable<JournalRecord> records,
        IStateStorage? storage = null
    ) => new(self, options, records, new(), Make.Noon, storage);
}
