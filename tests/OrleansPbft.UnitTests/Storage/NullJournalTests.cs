using System.Runtime.CompilerServices;
using OrleansPbft.Core;

namespace OrleansPbft.Storage.Tests;

/// <summary>The journal of a local cluster without a journal directory.</summary>
public sealed class NullJournalTests
{
    private readonly NullJournal _journal = new();

    /// <summary>
    /// A replica that fetched a state waits for the report that it is saved. With this journal there is nothing to wait
    /// for.
    /// </summary>
    [Fact]
    public void A_state_counts_as_saved_at_once()
    {
        var kept = new List<SequenceNumber>();
        _journal.OnStateSaved = kept.Add;
        var solo = new JournalingCluster(replicas: 1, checkpointInterval: 1, logWindow: 4).Start();
        solo.Submit(Make.Ping());

        foreach (var record in solo.Records[0])
            _journal.Append(record);

        Assert.Equal([new(1)], kept);
    }

    [Fact]
    public void A_null_journal_keeps_no_reference_to_appended_records()
    {
        var proposal = AppendProposal();

        GC.Collect();
        GC.WaitForPendingFinalizers();
        GC.Collect();

        Assert.False(proposal.IsAlive);
    }

    [Fact]
    public void An_empty_record_is_refused() => Assert.Throws<ArgumentException>(() => _journal.Append(default));

    // Not inlined, because the caller's frame must not keep the proposal alive.
    [MethodImpl(MethodImplOptions.NoInlining)]
    private WeakReference AppendProposal()
    {
        var proposal = new PrePrepare(View.Initial, new(1), BatchEncoding.Encode(new(1), []), new(0));
        _journal.Append(new(JournalRecordKind.PrePrepared, View.Initial, new(1), proposal.Digest, proposal));
        return new(proposal);
    }
}
