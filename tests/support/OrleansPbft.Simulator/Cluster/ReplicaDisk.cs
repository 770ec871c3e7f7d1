using OrleansPbft.Core;
using OrleansPbft.Storage;

namespace OrleansPbft.Simulator.Cluster;

/// <summary>The part of a replica that survives its crash.</summary>
internal abstract class ReplicaDisk
{
    /// <summary>Opens the disk for a replica that starts.</summary>
    /// <param name="records">What was made durable before, for <see cref="Replica.Recover"/>.</param>
    /// <returns>The journal for the records of this start.</returns>
    public abstract IReplicaJournal Open(out IEnumerable<JournalRecord> records);

    /// <summary>
    /// Opens the storage for the rows of the state. The default is an empty storage in memory, into which recovery
    /// copies the saved state.
    /// </summary>
    public virtual IStateStorage OpenState() => new MemoryStateStorage();

    /// <summary>Ends the use of the disk by a crash. What was not durable may be lost.</summary>
    public abstract void Crash();

    /// <summary>Replaces the disk by an empty one. The replica must be down.</summary>
    public abstract void Lose();

    /// <summary>Makes another disk with the same contents.</summary>
    public abstract ReplicaDisk Copy();

    /// <summary>Reads what a start after a crash would recover. Changes nothing.</summary>
    public DiskContents ReadAfterCrash()
    {
        var copy = Copy();
        copy.Crash();
        copy.Open(out var records);
        return new(records, copy.OpenState());
    }

    /// <summary>True while a fetched state is being written.</summary>
    public virtual bool IsWriting => false;

    /// <summary>A hash of everything on the disk. Equal runs have equal hashes.</summary>
    public virtual ulong Hash => 0;
}

/// <summary>The journal records and the stored state from which a replica recovers.</summary>
internal sealed record DiskContents(IEnumerable<JournalRecord> Records, IStateStorage Storage);
