using OrleansPbft.Core;
using OrleansPbft.Storage;

namespace OrleansPbft.Node.Tests.EventLoop.Support;

/// <summary>A journal whose flushes fail when a test says so.</summary>
internal sealed class ScriptedJournal : IReplicaJournal
{
    public Action<SequenceNumber> OnStateSaved { get; set; } = static _ => { };

    public Exception? Failure { get; set; }

    public int Appended { get; private set; }

    public int Flushes { get; private set; }

    public void Append(in JournalRecord record) => Appended++;

    public void Flush()
    {
        Flushes++;
        if (Failure is not null)
            throw Failure;
    }
}
